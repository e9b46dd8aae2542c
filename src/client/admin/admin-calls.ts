import type { TopicPartition } from '../../model/ids.ts';
import type { PartitionDescription } from '../../rpc/generated/varve/v1/admin.ts';
import type { VarveError } from '../errors.ts';

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** Time limit of the call with all its retries, in ms; the client's by default. */
  readonly timeoutMs?: number;
}

/** The result of one item of a list. If `error` is set, the other fields have no meaning. */
export type Outcome<T> = T & { readonly error: VarveError | undefined };

export interface ValidateOption {
  /** True to check only, and change nothing. */
  readonly validateOnly?: boolean;
}

export interface PurgeOption {
  /** True to remove the records at once, so that the topic cannot be undeleted. */
  readonly purge?: boolean;
}

export interface HiddenOption {
  /**
   * True to list all that takes room on brokers. That adds the deleted topics, as `NAME~ID`. With
   * Describe on the cluster it also adds the topics that the caller may not describe.
   */
  readonly withHidden?: boolean;
}

export interface TopicDescription {
  readonly name: string;
  readonly topicId: string;
  readonly internal: boolean;
  /** The setting `key.index`, if the topic has set it. */
  readonly keyIndex?: string | undefined;
  /**
   * Set if the topic was restored from a backup. It has the records of each origin before those
   * `ends`, by partition.
   */
  readonly restore?:
    | {
        readonly isRunning: boolean;
        readonly origins: readonly { readonly topicId: string; readonly ends: readonly number[] }[];
      }
    | undefined;
  readonly partitions: readonly PartitionDescription[];
}

/** The offset to look up, given like a consumer's start position. */
export type OffsetSpec = 'earliest' | 'latest' | { readonly timestampMs: number };

export interface OffsetQuery extends TopicPartition {
  readonly at: OffsetSpec;
  /** With `latest`: also count the committed records from this offset on. */
  readonly countFrom?: number | undefined;
}

export interface PartitionOffset extends TopicPartition {
  /** -1 if no record has the time asked for, or a later one. */
  readonly offset: number;
  /** Time of the record at `offset`; -1 for earliest and latest. */
  readonly timestampMs: number;
  readonly leaderEpoch: number;
  /**
   * With `earliest`: compaction has dropped no tombstone from this offset on. 0 if the broker is
   * too old to report it.
   */
  readonly tombstonesFrom: number;
  /**
   * With `earliest`: compaction has left one record for each key before this offset. 0 likewise.
   */
  readonly compactedTo: number;
  /**
   * With `countFrom`: the records up to the last stable offset, without markers and aborted
   * records. In a partition with transactions it is an estimate beyond the first 128 KiB. Missing
   * if the broker is too old.
   */
  readonly recordCount?: number | undefined;
}

/** The topic queries of `Admin` that `GroupAdmin` uses. */
export interface TopicQueries {
  describeTopics(
    names: readonly string[],
    options: CallOptions & HiddenOption,
  ): Promise<Outcome<TopicDescription>[]>;
  listOffsets(
    partitions: readonly OffsetQuery[],
    options: CallOptions,
  ): Promise<Outcome<PartitionOffset>[]>;
}
