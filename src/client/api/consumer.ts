import type { TopicPartition } from '../../base/model/ids.ts';
import type { VarveError } from '../errors.ts';
import type { Running } from './calls.ts';
import type { ConsumedBatch, ConsumerRecord } from './records.ts';
import type { OutputOf, Serialization } from './serialization.ts';

/**
 * Where to begin: at the first record there is, after the last one, at an offset, or at the first
 * record of a time or later (after the last one if there is none), or this many records before the
 * end.
 */
export type StartPosition =
  | 'earliest'
  | 'latest'
  | { readonly offset: number }
  | { readonly timestampMs: number }
  | { readonly last: number };

/** A topic with all its partitions, also those it will get, or some partitions of it. */
export type TopicChoice =
  | string
  | {
      readonly topic: string;
      readonly partition?: number;
      readonly partitions?: readonly number[];
    };

/**
 * What a reader does with a record whose key or value it cannot decode: end with the error, leave
 * the record out, or call a function. The function gets the record as bytes. The reader goes on
 * when it returns, and ends if it throws.
 */
export type OnUnreadable =
  'fail' | 'skip' | ((record: ConsumerRecord, error: VarveError) => unknown);

/** Options of a consumer without a group. */
export interface ConsumerOptions<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> {
  /** The topics, or single partitions, to read. */
  readonly topics: readonly TopicChoice[];
  /** Where to begin, in every partition; `latest` by default, and `earliest` with `until`. */
  readonly from?: StartPosition;
  /**
   * `end`: stop after the last record that was there at the start, and first wait for the
   * transactions that are open then, for up to `requestTimeoutMs`. Otherwise go on for ever.
   */
  readonly until?: 'end';
  /** How keys are read; `bytes` if not given. */
  readonly key?: K;
  /** How values are read; `bytes` if not given. */
  readonly value?: V;
  /**
   * `true`: the bytes of a value are valid only until the loop asks for more, or the handler has
   * finished. That saves a copy and much garbage collection. After that their memory is freed, so
   * await all I/O that uses them: a pending `write` or `gzip` can read other bytes or crash the
   * process. It changes nothing for values that are strings, JSON or of a schema.
   */
  readonly lendValues?: boolean;
  /**
   * Bytes to fetch ahead of the reader, shared by its partitions; 8 MiB by default. Large batches or
   * hundreds of partitions can take four times as much.
   */
  readonly prefetchBytes?: number;
  /**
   * `read_committed` (the default) leaves out the records of aborted transactions, and waits before
   * those of an open one. `read_uncommitted` gives all records at once.
   */
  readonly isolation?: 'read_uncommitted' | 'read_committed';
  /**
   * Rack or zone that the consumer is in: replicas there serve it in place of the leaders, if the
   * brokers have `replica.selector.class`. Leaders serve it if nothing is given.
   */
  readonly rack?: string;
  /**
   * What to do when the position is not in the partition, because the records there were deleted or
   * never were: fail (the default), or go on at the first or after the last record.
   */
  readonly onOutOfRange?: 'error' | 'earliest' | 'latest';
  /** What to do with a record whose key or value cannot be decoded; `fail` by default. */
  readonly onUnreadable?: OnUnreadable;
  /**
   * How long to retry a record whose `deserialize` returns a rejected promise, before
   * `onUnreadable` applies, in ms; 30,000 by default. 0 turns retries off.
   */
  readonly decodeRetryMs?: number;
  /** Whether the checksum of each batch is computed; true by default. */
  readonly checkCrcs?: boolean;
  /**
   * The most that the records of one compressed batch may take when they are unpacked. By
   * default 128 MiB, which is the most that a broker accepts.
   */
  readonly maxDecompressedBytes?: number;
  /** Time limit for finding topics and offsets at the start, in ms; the client's by default. */
  readonly requestTimeoutMs?: number;
  /** Ends the iteration: it fails with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Where to go on in a partition. */
export type SeekTarget = TopicPartition &
  (
    | { readonly offset: number; readonly timestampMs?: undefined }
    | { readonly timestampMs: number; readonly offset?: undefined }
  );

/**
 * Reads records, in the order of their offsets within a partition:
 *
 *     for await (const record of consumer) …
 *
 * or batch by batch with `batches()`, which costs less. One loop at a time. Leaving a loop ends the
 * fetching; another loop goes on where the last record was handed out.
 */
export interface Consumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  extends AsyncIterable<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
    Running {
  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, undefined>;

  /**
   * Iterates over the records a batch at a time, as producers made them. The position moves past a
   * batch when it is handed out.
   */
  batches(): AsyncIterable<ConsumedBatch<OutputOf<K>, OutputOf<V>>>;

  /**
   * Goes on in a partition at an offset, or at the first record of a time or later. When it has
   * resolved, nothing from before is handed out, not even the rest of a batch that is being read.
   */
  seek(target: SeekTarget): Promise<void>;

  /** Hands out nothing more of these partitions until `resume`; what was fetched is dropped. */
  pause(partitions: readonly TopicPartition[]): void;

  /** Goes on with partitions that were paused. */
  resume(partitions: readonly TopicPartition[]): void;

  /** Offset of the record that is handed out next; `undefined` while that is not known. */
  position(partition: TopicPartition): number | undefined;

  /** Ends a loop that is running, as if there were no more records, and the streams. */
  close(): Promise<void>;
}
