import type { TopicPartition } from '../../base/model/ids.ts';
import type { Running } from './calls.ts';
import type { ConsumerOptions, SeekTarget, StartPosition } from './consumer.ts';
import type { ConsumerRecord } from './records.ts';
import type { Serialization } from './serialization.ts';

/** How far a topic was replayed. Plain JSON; store it with the state built from the records. */
export interface Checkpoint {
  /** The name of the topic. */
  readonly topic: string;
  /** Another topic of that name has other records. */
  readonly topicId: string;
  /** By partition: the offset of the next record. */
  readonly offsets: readonly number[];
  /**
   * By partition: up to where no tombstone was missed. Left out where that is the same as
   * `offsets`.
   */
  readonly tombstonesSeenTo?: readonly number[];
  /** By partition: the time at which the replay has begun, or -1. Older records stay left out. */
  readonly fromTimestampsMs?: readonly number[];
  /** The time of `until`. Later records were passed over, so it goes on only with that time. */
  readonly untilTimestampMs?: number;
  /** The checkpoints of the further topics, if the replay reads several. */
  readonly others?: readonly Checkpoint[];
  /** The `version` of the projection that has made it. */
  readonly version?: number | string;
}

/** Options of `Client.replay`. */
export interface ReplayOptions<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  extends Omit<ConsumerOptions<K, V>, 'topics' | 'from' | 'until'> {
  /**
   * Where to begin: `earliest` by default, an offset, a time, the last records, or where a
   * checkpoint was made. A time leaves out all older records, wherever they are in the log.
   */
  readonly from?: Exclude<StartPosition, 'latest'> | Checkpoint;
  /**
   * Where the loop ends: at the `end` that the topics have at the start, or at a checkpoint. A time
   * also reads to that end, and leaves out the records of that time or later. By default the loop
   * goes on live.
   */
  readonly until?: 'end' | { readonly timestampMs: number } | Checkpoint;
  /**
   * What to do if records or tombstones are gone that the replay never saw: `fail` or `warn`. The
   * default is `fail`, unless `onOutOfRange` skips records.
   */
  readonly onIncomplete?: 'warn' | 'fail';
}

/**
 * Reads a topic again, and then goes on live in the same loop:
 *
 *     for await (const record of replay) state = apply(state, record);
 *
 * `caughtUp` tells when everything was processed that was there at the start.
 */
export interface Replay<K, V> extends AsyncIterable<ConsumerRecord<K, V>>, Running {
  /**
   * Resolves when all that was there at the start is processed: the loop has asked for the next
   * record. Tells where that was. Rejects if the loop fails or the replay is closed before that.
   */
  readonly caughtUp: Promise<Checkpoint>;

  /** True once the replay has caught up. */
  readonly isLive: boolean;

  /** Where to go on after the record that the loop has got last. */
  checkpoint(): Checkpoint;

  /** Whether every partition has a position, so that `checkpoint` works. */
  readonly hasBegun: boolean;

  /**
   * The offset after the record of a partition that the loop has got last. Undefined until the
   * replay has begun.
   */
  position(partition: TopicPartition): number | undefined;

  /**
   * Goes on in a partition at an offset, or at the first record of a time or later. A time in `from`
   * no longer counts there.
   */
  seek(target: SeekTarget): Promise<void>;

  /**
   * Checks now whether tombstones were missed, as the replay does once a minute. False if that ends
   * the loop. It asks the leaders only if the replay has passed removed records.
   */
  checkTombstones(): Promise<boolean>;

  /**
   * Like `checkTombstones`, but asks until the leaders have answered. False if the replay closes
   * first.
   */
  confirmTombstones(): Promise<boolean>;

  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<K, V>, undefined>;

  /** Ends a running loop, as if there were no more records, and the streams. */
  close(): Promise<void>;
}
