import type { CompressionName } from '../../base/codec/compression.ts';
import type { ProducerRecord, RecordMetadata } from './records.ts';
import type { InputOf, Serialization } from './serialization.ts';

/**
 * Picks the partition of a record that names none itself: a whole number from 0 to below
 * `partitionCount`. `key` is as it will be stored.
 */
export type Partitioner = (topic: string, key: Uint8Array | null, partitionCount: number) => number;

/**
 * Puts each key where another client does: `'librdkafka'` as its default, `consistent_random`, and
 * `'kafkajs-legacy'` as kafkajs 1 and its `LegacyPartitioner`. Records without a key stay sticky.
 */
export type PartitionerName = 'librdkafka' | 'kafkajs-legacy';

/** Options of `Client.producer`. */
export interface ProducerOptions<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> {
  /** How keys are written; `bytes` if not given. */
  readonly key?: K;
  /** How values are written; `bytes` if not given. */
  readonly value?: V;
  /**
   * How long a batch that is not full may wait for more records, in ms; 5 by default. It applies
   * while the broker has one request in flight. With none, the batch is sent at once. With two, it
   * waits until one of them is answered.
   */
  readonly lingerMs?: number;
  /**
   * True waits for `lingerMs` even if the broker has no request in flight. Fewer, larger requests
   * cost the nodes less CPU and fewer disk writes. A loop that awaits each send gets that slow.
   */
  readonly alwaysLinger?: boolean;
  /**
   * A batch is full at this size, before compression; 256 KiB by default. While its partition is at
   * the in-flight limit, it may grow to four times that, but not beyond 1 MiB.
   */
  readonly batchBytes?: number;
  /** `none` by default. A topic's `compression.type` overrides it. */
  readonly compression?: CompressionName;
  /**
   * `all` (the default): a record counts as stored when every in-sync replica has it; `leader`:
   * when the leader has it, and then the loss of that one broker can lose it.
   */
  readonly acks?: 'all' | 'leader';
  /**
   * True (the default): a record that is sent again after a lost response is not stored twice. When
   * that cannot be known, `send` fails with OUTCOME_UNKNOWN. Without it, records may repeat and
   * swap.
   */
  readonly idempotent?: boolean;
  /** This long after its call a record is given up, in ms; 120,000 by default. */
  readonly deliveryTimeoutMs?: number;
  /** How long a broker may take for one request, in ms; the client's by default. */
  readonly requestTimeoutMs?: number;
  /**
   * Bytes of records that are not yet stored above which `send` waits; 32 MiB by default. Partitions
   * that hold little of that may use a quarter more.
   */
  readonly bufferBytes?: number;
  /** Unanswered requests to one broker; 5 by default, and at most that if idempotent. */
  readonly maxInFlight?: number;
  /** Picks partitions instead of the built-in way: murmur2 of the key, sticky without one. */
  readonly partitioner?: Partitioner | PartitionerName;
}

/** Options of a producer's calls. */
export interface SendOptions {
  /**
   * Gives up waiting. A record that still waits for its topic or for buffer space is not sent then;
   * one that is in a batch may be stored nonetheless.
   */
  readonly signal?: AbortSignal;
}

/**
 * A record to schedule, with either `delayMs` or `at`. Its timestamp will be the time of its
 * arrival.
 */
export type ScheduledRecord<K, V> = Omit<
  ProducerRecord<K, V>,
  'timestampMs' | 'deduplicationId'
> & {
  /**
   * Names the record within its topic, to replace or cancel it: at most 256 bytes, and unique by
   * default.
   */
  readonly id?: string;
} & (
    | {
        /** How long the record waits once it is stored, up to 366 days. */
        readonly delayMs: number;
        readonly at?: undefined;
      }
    | {
        /** When the record is due: a date, or ms since 1970. A time in the past means now. */
        readonly at: Date | number;
        readonly delayMs?: undefined;
      }
  );

/** When a record repeats: by a cron expression, or at an interval. */
export type RepeatRule = {
  /**
   * Which ticks a queue runs if several wait, as after its workers were down. The default is `'all'`.
   * `'latest'` runs only the newest.
   */
  readonly missed?: 'all' | 'latest' | undefined;
} & (
  | {
      /** Five fields such as `30 2 * * *`, or six of which the first is the second. */
      readonly cron: string;
      /** An IANA name such as `Europe/Berlin`. The default is UTC. */
      readonly timeZone?: string | undefined;
      readonly everyMs?: undefined;
    }
  | {
      /** The time until the first tick, and between two ticks: from a second to 366 days. */
      readonly everyMs: number;
      readonly cron?: undefined;
      readonly timeZone?: undefined;
    }
);

/**
 * A record that arrives at each tick of its rule, with the headers `varve-schedule-id` and
 * `varve-tick-ms`. Without a `value` it has the value null.
 */
export type RepeatingRecord<K, V> = Omit<
  ProducerRecord<K, V>,
  'timestampMs' | 'value' | 'deduplicationId'
> &
  Partial<Pick<ProducerRecord<K, V>, 'value'>> & {
    /** Names the record within its topic, to replace or cancel it: at most 256 bytes. */
    readonly id: string;
    readonly delayMs?: undefined;
    readonly at?: undefined;
  } & RepeatRule;

/** Names a scheduled record. `schedule` returns it, and `cancel` takes it. */
export interface Scheduled {
  /** The name of the topic. */
  readonly topic: string;
  /** The `id` that `schedule` was given, or has made. */
  readonly id: string;
}

/**
 * Sends records, in batches. Calls to one partition are stored in the order in which they were
 * made.
 */
export interface Producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  extends AsyncDisposable {
  /**
   * Sends one record; the promise tells where it was stored. Waits while the buffer is full. Fails
   * with a `VarveError`, of which only OUTCOME_UNKNOWN leaves open whether the record is stored, or
   * with the reason of the signal.
   */
  send(
    record: ProducerRecord<InputOf<K>, InputOf<V>>,
    options?: SendOptions,
  ): Promise<RecordMetadata>;

  /**
   * Sends records and waits for all. It is faster than `send` for each, as the records share one
   * promise. Fails with the first error; the others are sent nonetheless.
   */
  sendBatch(
    records: readonly ProducerRecord<InputOf<K>, InputOf<V>>[],
    options?: SendOptions,
  ): Promise<RecordMetadata[]>;

  /**
   * Stores a record that the cluster appends to its topic when it is due: once, and never early. It
   * replaces a waiting record of that topic with the same `id`. Resolves when the record is
   * durable, and fails like `send`.
   *
   * With `cron` or `everyMs` the record repeats until it is cancelled. A call with the same `id` and
   * rule leaves the next tick as it is, so every instance of a service may make it at each start.
   */
  schedule(
    record: ScheduledRecord<InputOf<K>, InputOf<V>> | RepeatingRecord<InputOf<K>, InputOf<V>>,
    options?: SendOptions,
  ): Promise<Scheduled>;

  /**
   * Removes the scheduled record with this id, if it still waits or repeats. Resolves when that is durable.
   */
  cancel(scheduled: Scheduled, options?: SendOptions): Promise<void>;

  /** Resolves when every record sent before is stored or has failed; nothing lingers meanwhile. */
  flush(options?: SendOptions): Promise<void>;

  /**
   * Takes no more records, waits for those that are under way (or the signal), and ends the
   * streams. What has no response by then fails.
   */
  close(options?: SendOptions): Promise<void>;
}
