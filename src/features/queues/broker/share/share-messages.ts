import type { TopicId } from '../../../../base/model/ids.ts';
import type { Refusal } from '../../../../base/model/refusal.ts';
import type { PartitionRefusal } from '../../../../core/replication/partition-lookup.ts';

/** The epochs with which a request begins and ends a share session. */
export const OPEN_EPOCH = 0;
export const CLOSE_EPOCH = -1;

/**
 * What a member says of a record, by Kafka's numbers. `gap` means that it has found no record at
 * the offset.
 */
export const ShareOutcome = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const;

export interface SharePartition {
  readonly topicId: TopicId;
  readonly partition: number;
}

export interface AcknowledgedRange {
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** One `ShareOutcome` for all offsets, or one for each. */
  readonly acknowledgeTypes: readonly number[];
}

export interface AcknowledgedPartition extends SharePartition {
  readonly ranges: readonly AcknowledgedRange[];
}

export interface FetchLimits {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  /** The last record may exceed it. */
  readonly maxBytes: number;
  readonly maxRecords: number;
}

/** One step of a share session: it acknowledges records, and may then fetch more. */
export interface ShareRequest {
  readonly groupId: string;
  readonly memberId: string;
  readonly epoch: number;
  /** Only a request that says so may renew locks. */
  readonly isRenewal: boolean;
  readonly partitions: readonly AcknowledgedPartition[];
  /** A fetch adds `partitions` to those that the session reads, and takes `forgotten` away. */
  readonly fetch?: FetchLimits & { readonly forgotten: readonly SharePartition[] };
}

export interface AcquiredRange {
  readonly firstOffset: number;
  lastOffset: number;
  readonly deliveryCount: number;
}

/** Records that a member now holds the locks of. */
export interface AcquiredRecords {
  readonly batches: readonly Uint8Array[];
  readonly ranges: readonly AcquiredRange[];
}

/** Undefined fields mean that nothing went wrong, or that there are no records. */
export interface SharePartitionResponse extends SharePartition {
  fetchRefusal?: Refusal | PartitionRefusal;
  acknowledgeRefusal?: Refusal | PartitionRefusal | undefined;
  acquired?: AcquiredRecords;
}

export interface ShareResponse {
  readonly lockMs: number;
  readonly partitions: readonly SharePartitionResponse[];
}
