import type { TopicPartition } from '../../base/model/ids.ts';
import type { CloseOptions, Running } from './calls.ts';
import type { ConsumerOptions, SeekTarget } from './consumer.ts';
import type { ConsumedBatch, ConsumerRecord, RecordPlace } from './records.ts';
import type { OutputOf, Serialization } from './serialization.ts';

/** Options of a consumer that is a member of a group. */
export interface GroupConsumerOptions<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> extends Omit<ConsumerOptions<K, V>, 'topics' | 'from' | 'until'> {
  /** Id of the group. Its members share the partitions. */
  readonly group: string;
  /**
   * Names of topics, or an expression for them, which also finds topics that are made later. An
   * expression without `^` and `$` has to match the whole name.
   */
  readonly topics: readonly string[] | RegExp;
  /**
   * Where a group without any offset begins; `earliest` by default. Partitions that come later
   * begin at their first record. In the copy of an event store that the group has read, it
   * continues after the copied events, unless you pass `'earliest'`.
   */
  readonly from?: 'earliest' | 'latest';
  /**
   * What to do when the log no longer has the group's offset. By default the member fails if
   * retention has deleted unread records, or compaction unread tombstones, and otherwise goes on at
   * the oldest record. `error` always fails, and the others go on with a warning.
   */
  readonly onOutOfRange?: 'error' | 'earliest' | 'latest';
  /**
   * `auto`: a record counts as processed when its handler returns or the loop asks for the next one
   * (the default). `manual`: when `commit` says so.
   */
  readonly commit?: 'auto' | 'manual';
  /** How often offsets are stored, in ms; 500 by default. */
  readonly commitIntervalMs?: number;
  /** A member that is silent for this long is out of the group, in ms; 10,000 by default. */
  readonly sessionTimeoutMs?: number;
  /**
   * How long the member may take to finish its work on partitions that it gives up, in ms; by
   * default the maximum, 24 days.
   */
  readonly rebalanceTimeoutMs?: number;
  /** How long `close` waits for handlers and for the body of a loop, in ms; 10,000 by default. */
  readonly closeTimeoutMs?: number;
  /**
   * A name that outlives restarts: a member that comes back under it within the session gets its
   * partitions back.
   */
  readonly instanceId?: string;
  /** The application, as tools show it. By default the `clientId` of `connect`, or else `varve`. */
  readonly clientId?: string;
  /** Called before records of new partitions come; they wait until it is done. */
  readonly onAssigned?: (partitions: readonly TopicPartition[]) => void | Promise<void>;
  /**
   * Called when partitions are given up: their records are processed, and their offsets are not
   * stored yet. A rebalance that waits over a second for a handler may call it several times.
   */
  readonly onRevoked?: (partitions: readonly TopicPartition[]) => void | Promise<void>;
}

/** How a member or a pipeline runs its handler. */
export interface RunOptions<R = ConsumerRecord<unknown, unknown>> {
  /** How many records are worked on at a time; 16 by default. */
  readonly concurrency?: number;
  /** Which records run in order: those with the same key (the default), a partition's, or none. */
  readonly order?: 'key' | 'partition' | 'none';
  /**
   * After this long a handler's signal aborts, and its attempt has failed; no limit by default. If
   * the handler has not ended `closeTimeoutMs` later, `run` rejects.
   */
  readonly timeoutMs?: number;
  /**
   * Called when a handler has thrown or timed out; `attempt` counts from 1. Return `'retry'` to run
   * the record again after a backoff, or `'skip'` to pass it. Anything else ends `run` with the error.
   */
  onError?(error: unknown, record: R, context: { readonly attempt: number }): ErrorResult;
}

/** The second argument of a handler. */
export interface HandlerContext {
  /**
   * Aborts when the work no longer counts: the member has lost the partition, `timeoutMs` has
   * passed, or `close` has stopped waiting.
   */
  readonly signal: AbortSignal;
}

/** Works on one record or job. If it returns a promise, the work lasts until that settles. */
export type Handler<R> = (record: R, context: HandlerContext) => unknown;

/**
 * A member of a consumer group. It reads the partitions that the group gives to it, and the group
 * keeps how far:
 *
 *     for await (const record of consumer) …
 *
 * A record counts as processed when the loop asks for the next one. Whatever happens, each record
 * is processed at least once. `batches()` and `run()` are two more ways to read; a member has one
 * loop at a time.
 */
export interface GroupConsumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  extends AsyncIterable<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
    Running {
  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, undefined>;

  /**
   * Iterates over the records a batch at a time. A batch counts as processed when the loop asks for
   * the next one.
   */
  batches(): AsyncIterable<ConsumedBatch<OutputOf<K>, OutputOf<V>>>;

  /**
   * Works on many records at a time. A record counts as processed when its handler has returned.
   * Ends after `stop` or `close`, or rejects with the first error that a handler throws, which gets
   * a property `record`. In each case no further handler begins, and those that run are waited for.
   */
  run(handler: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>): Promise<void>;
  /** Like `run(handler)`, with options such as `concurrency`. */
  run(
    options: RunOptions<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
    handler: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
  ): Promise<void>;

  /** The partitions that this member reads now. */
  readonly assignment: readonly TopicPartition[];

  /**
   * Offset of the record that is read next; `undefined` if this member does not have the partition.
   * `run` reads ahead, so earlier records may still wait for a handler. A partition that was just
   * lost keeps its position for a moment, but `seek` fails there with STALE_MEMBER_EPOCH.
   */
  position(place: TopicPartition): number | undefined;

  /**
   * For each partition of this member, how many records have yet to reach the loop or a handler.
   * Asks the leaders.
   */
  lag(): Promise<(TopicPartition & { readonly lag: number })[]>;

  /**
   * Goes on in a partition of this member at an offset, or at the first record of a time or later.
   * When it has resolved, no record from before begins. The group's offset follows, but with
   * `commit: 'manual'` only backwards.
   */
  seek(target: SeekTarget): Promise<void>;

  /**
   * Begins no record of these partitions until `resume`. The member keeps them, and pauses them
   * also if it gets them later.
   */
  pause(partitions: readonly TopicPartition[]): void;

  /** Goes on with partitions that were paused. */
  resume(partitions: readonly TopicPartition[]): void;

  /**
   * Commits now: up to and including `record`, or without one, everything that is processed. In
   * `run` the offset still waits for earlier records whose handlers have not returned. Rejects if
   * the group has given the partition to another member.
   */
  commit(record?: RecordPlace): Promise<void>;

  /**
   * The work on a record goes on outside the loop: the offset does not pass it until `finish`, and
   * the partition stays.
   */
  begin(record: RecordPlace): void;

  /** A record is processed. The next commit stores that. */
  finish(record: RecordPlace): void;

  /** A record was not processed: it is handed out again, with all that follow it. */
  giveUp(record: RecordPlace): void;

  /**
   * Begins no more records, and ends the loop after those that it works on. `close` then stores the
   * offsets, and leaves.
   */
  stop(): void;

  /**
   * Begins no more records, waits for those that run, stores the offsets, and leaves the group. It
   * waits at most for `closeTimeoutMs` or until the signal aborts, and never for the handler or
   * loop that calls it.
   */
  close(options?: CloseOptions): Promise<void>;
}

/** What `onError` of `run` returns. */
export type ErrorChoice = 'retry' | 'skip' | undefined;

/**
 * An {@link ErrorChoice}, or a promise of one. TypeScript infers `string` for an `async` function
 * that always makes the same choice, so a promised text is checked only when it is returned.
 */
export type ErrorResult = ErrorChoice | Promise<string | undefined>;
