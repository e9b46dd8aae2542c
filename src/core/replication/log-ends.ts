import {
  NO_LEADER_EPOCH,
  type NodeId,
  type Offset,
  type TopicPartition,
} from '../../base/model/ids.ts';
import type { LogEnd, MarkedEnd } from './divergence.ts';

/** Asks a replica where its log ends, and whether it continues a log with this end. */
export interface LogEndRequest extends TopicPartition {
  readonly end?: ComparedEnd | undefined;
}

interface ComparedEnd extends LogEnd {
  readonly topicId: string;
  /** The partition's leader epoch, as the asking replica knows it. */
  readonly leaderEpoch: number;
}

export interface ReplicaEnd extends MarkedEnd {
  readonly logStartOffset: Offset;
  /** Some of its records cannot be read. */
  readonly damaged: boolean;
  /** See `TailReport`; false if the request has no end. */
  readonly continues: boolean;
  /** The replica may lack safe records. If it is elected, it does not lead yet. */
  readonly unchecked: boolean;
}

/** Returns fewer ends than requests if the broker does not respond. */
export type AskLogEnds = (
  nodeId: NodeId,
  requests: readonly LogEndRequest[],
) => Promise<readonly ReplicaEnd[]>;

/** The response for a log that is missing or unreadable. It ranks below an empty log. */
export const NO_LOG: ReplicaEnd = {
  nextOffset: -1 as Offset,
  lastEpoch: NO_LEADER_EPOCH,
  logStartOffset: 0 as Offset,
  damaged: true,
  continues: false,
  unchecked: false,
};
