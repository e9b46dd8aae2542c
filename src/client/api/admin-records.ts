import type { TopicPartition } from '../../base/model/ids.ts';
import type { CallOptions, Outcome } from './calls.ts';

/** The offset to look up, given like a consumer's start position. */
export type OffsetSpec = 'earliest' | 'latest' | { readonly timestampMs: number };

/** One request of `listOffsets`. */
export interface OffsetQuery extends TopicPartition {
  /** The first offset, the one after the last record, or the first of a time or later. */
  readonly at: OffsetSpec;
  /** With `latest`: also count the committed records from this offset on. */
  readonly countFrom?: number | undefined;
}

/** One response of `listOffsets`. */
export interface PartitionOffset extends TopicPartition {
  /** -1 if no record has the time asked for, or a later one. */
  readonly offset: number;
  /** Time of the record at `offset`; -1 for earliest and latest. */
  readonly timestampMs: number;
  /** The leader epoch that belongs to `offset`; -1 if unknown. */
  readonly leaderEpoch: number;
  /** With `earliest`: compaction has dropped no tombstone from this offset on. */
  readonly tombstonesFrom: number;
  /** With `earliest`: compaction has left one record for each key before this offset. */
  readonly compactedTo: number;
  /**
   * With `earliest`: the offsets from here to `offset` were deleted on purpose, or held only
   * markers. Missing below `metadata.version` 9.
   */
  readonly harmlessFrom?: number | undefined;
  /** With `earliest`: the topic's retention deletes records, by age or by size. */
  readonly expires?: boolean | undefined;
  /** With `earliest`: the topic's `cleanup.policy` is `compact` alone. */
  readonly onlyCompacted?: boolean | undefined;
  /** With a time: records of that time or later are deleted, or the leader cannot rule that out. */
  readonly isIncomplete?: boolean | undefined;
  /**
   * With `countFrom`: the records up to the last stable offset, without markers and aborted
   * records. In a partition with transactions it is an estimate beyond the first 128 KiB.
   */
  readonly recordCount?: number | undefined;
}

/** The methods of `Admin` for the offsets and records of partitions. */
export interface RecordMethods {
  /**
   * Looks up offsets. A partition whose leader does not respond in time gets an error of its own.
   * With `confirmed`, `latest` comes only from a leader that has confirmed that it still leads.
   * With `read_committed` it lies before the first transaction that stays open for half a second
   * more.
   */
  listOffsets(
    partitions: readonly OffsetQuery[],
    options?: CallOptions & {
      readonly isolation?: 'read_uncommitted' | 'read_committed';
      readonly confirmed?: boolean;
    },
  ): Promise<Outcome<PartitionOffset>[]>;

  /**
   * Permanently deletes the records below `beforeOffset`; -1 means all that are readable now.
   * Returns the first remaining offset.
   */
  deleteRecords(
    partitions: readonly (TopicPartition & { readonly beforeOffset: number })[],
    options?: CallOptions,
  ): Promise<Outcome<TopicPartition & { readonly logStartOffset: number }>[]>;
}
