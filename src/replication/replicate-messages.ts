import type { Arrivals } from '../log/arrivals.ts';
import type { BrokerEpoch, LeaderEpoch, NodeId, Offset } from '../model/ids.ts';

/**
 * The messages of the `Replicate` stream: the fields of
 * `proto/varve/internal/v1/replication.proto`, documented there.
 */

/** The protocol that this node speaks. */
export const REPLICATE_VERSION = 1;

export interface ReplicateRequest {
  readonly subscriber?: Subscriber | undefined;
  readonly creditBytes: number;
  readonly positions: readonly ReplicaPosition[];
  readonly progress: readonly ReplicaProgress[];
  readonly round?: number;
}

export interface Subscriber {
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly brokerEpoch: BrokerEpoch;
  readonly leaderId: NodeId;
  readonly servesReaders: boolean;
  readonly incarnationId: string;
  readonly leaderIncarnationId: string;
}

export interface ReplicaPosition {
  readonly session: number;
  readonly topicId: Uint8Array;
  readonly partition: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly nextOffset: Offset;
  /** The leader epoch of the last record; -1 for a replica without records. */
  readonly lastEpoch: LeaderEpoch;
  readonly flushedOffset: Offset;
  readonly logStartOffset: Offset;
  readonly hasMarker: boolean;
  readonly predatesUnclean: boolean;
}

export interface ReplicaProgress {
  readonly session: number;
  readonly flushedOffset: Offset;
  readonly logStartOffset: Offset;
  readonly ended: boolean;
  readonly hasMarker: boolean;
}

export interface ReplicateResponse {
  readonly pushes: readonly ReplicaPush[];
  readonly round?: number;
}

export interface ReplicaPush {
  readonly session: number;
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  /** Consecutive batches. Each piece holds whole ones. */
  readonly records: readonly Uint8Array[];
  readonly errorCode: number;
  readonly divergence?: Divergence | undefined;
  /** The headers of the batches may have other timestamps than their records. */
  readonly hasClaimedTimes: boolean;
  readonly markerOffset: Offset;
  readonly retryHorizon: number;
  readonly harmlessCount: number;
  readonly arrivals?: Arrivals | undefined;
  readonly tombstonesFrom?: number | undefined;
}

/** Where the follower's log diverges from the leader's. */
export interface Divergence {
  /**
   * -1 if the logs have no epoch in common. The follower then empties its log and starts at
   * `endOffset`.
   */
  readonly epoch: LeaderEpoch;
  readonly endOffset: Offset;
}
