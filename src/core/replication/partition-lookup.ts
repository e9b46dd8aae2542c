import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type NodeId,
  type TopicId,
} from '../../base/model/ids.ts';
import { type Advice, adviceText } from '../../base/model/problems.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import { liveTopic, type MetadataImage, topicByName, topicState } from '../metadata/image.ts';
import type { Partition } from './partition.ts';

/** Why a request for a partition is refused, and which broker to ask instead. */
export interface PartitionRefusal extends Refusal {
  /** The node that leads the partition; -1 if not known. */
  readonly leaderId: NodeId | -1;
  /** The current leader epoch; -1 if not known. */
  readonly leaderEpoch: LeaderEpoch;
}

/**
 * The topic id and leader epoch that a client may name, so that it never mixes up two topics or two
 * leaders.
 */
export interface PartitionClaim {
  readonly topic: string;
  readonly partition: number;
  /** 16 bytes; empty accepts any topic of that name. */
  readonly topicId: Uint8Array;
  /** -1 accepts any epoch. */
  readonly leaderEpoch: number;
  /** Set only to measure replicas, and by imports and standbys, which read their closed topics. */
  readonly mayBeClosed?: boolean;
  /** Set only for the marker of a transaction, which must end also in a deleted topic. */
  readonly mayBeDeleted?: boolean;
  /** Set only by a reader that can also fetch from a follower. */
  readonly nearby?: NearbyClaim | undefined;
}

/** The rack and position of a reader that wants the closest replica. */
export interface NearbyClaim {
  /** The reader's rack, not empty. */
  readonly rack: string;
  /** The offset from which it reads. */
  readonly offset: number;
  /** Whether the reader knows the address of a node; missing if it knows all. */
  readonly canReach?: (node: NodeId) => boolean;
}

/** A partition that this broker serves, or why it does not. */
export type FoundPartition =
  | {
      readonly partition: Partition;
      /**
       * A follower in the reader's rack that has the offset. The reader should fetch from there.
       */
      readonly nearbyId?: NodeId | undefined;
    }
  | { readonly refusal: PartitionRefusal };

/**
 * Finds the partitions that this broker leads; for readers that want to be served nearby, also
 * those it follows.
 */
export type PartitionLookup = (claim: PartitionClaim) => FoundPartition;

/**
 * The error that a fetch gets, as from Kafka's brokers. They give LEADER_NOT_AVAILABLE only in
 * metadata, and Kafka's Java consumer fails if it gets it elsewhere.
 */
export const readerError = (error: ProtocolError): ProtocolError =>
  error === Errors.LEADER_NOT_AVAILABLE ? Errors.NOT_LEADER_OR_FOLLOWER : error;

/** The state that a look-up needs. */
export interface LookupState {
  readonly nodeId: NodeId;
  /** The metadata that this broker has applied. */
  readonly image: MetadataImage;
  /** Why no partition at all is served; null while they are. */
  readonly outOfService: ProtocolError | null;
  partition(topic: string, index: number): Partition | undefined;
  /** Why a topic is out of service on this broker; undefined if it is not. */
  whyUnusable(topic: string): Advice<string> | undefined;
  /** The follower to which the leader redirects a reader; undefined if the reader stays here. */
  nearbyReplica(partition: Partition, reader: NearbyClaim): NodeId | undefined;
}

export function findPartition(state: LookupState, claim: PartitionClaim): FoundPartition {
  const isLetIn =
    claim.mayBeClosed && topicState(topicByName(state.image, claim.topic)) === 'restoring';
  const unusable = isLetIn ? undefined : state.whyUnusable(claim.topic);
  if (unusable !== undefined)
    return { refusal: refusal(Errors.KAFKA_STORAGE_ERROR, adviceText(unusable)) };
  const partition = state.partition(claim.topic, claim.partition);
  if (partition?.isDeleted && !claim.mayBeDeleted) return { refusal: notLed(state, claim) };
  const { nearby } = claim;
  const name = `${claim.topic}-${claim.partition}`;
  if (partition?.refusal === Errors.KAFKA_STORAGE_ERROR) {
    return {
      refusal: refusal(partition.refusal, `${name} is damaged; the log of the broker says where`),
    };
  }
  const isServed = partition?.isLed || (nearby !== undefined && partition?.readableEpoch != null);
  if (partition === undefined || !isServed) return { refusal: notLed(state, claim) };
  if (claim.topicId.length > 0 && Buffer.compare(claim.topicId, partition.topicIdBytes) !== 0) {
    const detail = `topic ${claim.topic} was deleted and made anew; ask for its id again`;
    return { refusal: refusal(Errors.INCONSISTENT_TOPIC_ID, detail) };
  }
  const leaderEpoch = partition.readableEpoch!;
  if (claim.leaderEpoch !== NO_LEADER_EPOCH && claim.leaderEpoch !== leaderEpoch) {
    const error =
      claim.leaderEpoch < leaderEpoch ? Errors.FENCED_LEADER_EPOCH : Errors.UNKNOWN_LEADER_EPOCH;
    const detail = `leader epoch ${claim.leaderEpoch} of ${name} was asked for; it is ${leaderEpoch}`;
    const leaderId = partition.isLed ? state.nodeId : -1;
    return { refusal: { ...refusal(error, detail), leaderId, leaderEpoch } };
  }
  if (nearby === undefined || !partition.isLed) return { partition };
  return { partition, nearbyId: state.nearbyReplica(partition, nearby) };
}

/**
 * As `findPartition`, for requests that name a topic by its id. The name may be empty. An unknown
 * id gets another error than the id of a different topic.
 */
export function findPartitionById(state: LookupState, claim: PartitionClaim): FoundPartition {
  const found = findPartition(state, claim);
  // A broker that is not registered knows no topics.
  const isById = claim.topicId.length > 0 && state.outOfService === null;
  if (!isById || 'partition' in found) return found;
  const id = Buffer.from(claim.topicId).toString('base64url') as TopicId;
  const topic = liveTopic(state.image, id);
  if (topic === undefined) {
    return { refusal: refusal(Errors.UNKNOWN_TOPIC_ID, `there is no topic of id ${id}`) };
  }
  return claim.topic === '' ? findPartition(state, { ...claim, topic: topic.name }) : found;
}

/** Why this broker does not lead a partition. */
function notLed(
  { nodeId, image, outOfService }: LookupState,
  { topic, partition, topicId }: PartitionClaim,
): PartitionRefusal {
  if (outOfService !== null) return refusal(outOfService, outOfService.message);
  const known = topicByName(image, topic);
  const state = known?.partitions[partition];
  if (state === undefined) {
    const detail =
      known === undefined
        ? `there is no topic '${topic}'`
        : `topic '${topic}' has ${known.partitions.length} partitions; there is no partition ${partition}`;
    return refusal(Errors.UNKNOWN_TOPIC_OR_PARTITION, detail);
  }
  const name = `${topic}-${partition}`;
  if (topicId.length > 0 && Buffer.from(topicId).toString('base64url') !== known!.topicId) {
    // The response names no leader: the leader epochs of another topic with that name mean
    // something else.
    const detail = `this node knows another topic of the name ${topic}`;
    return refusal(Errors.NOT_LEADER_OR_FOLLOWER, detail);
  }
  const { leader, leaderEpoch } = state;
  if (leader === null) return refusal(Errors.LEADER_NOT_AVAILABLE, `${name} has no leader`);
  // This broker is elected, but first compares its log with those of the other replicas.
  if (leader === nodeId)
    return refusal(
      Errors.LEADER_NOT_AVAILABLE,
      `${name} waits until node ${nodeId} has compared its log with other replicas; see varve cluster health`,
    );
  const detail = `node ${leader} leads ${name}, not node ${nodeId}`;
  return { ...refusal(Errors.NOT_LEADER_OR_FOLLOWER, detail), leaderId: leader, leaderEpoch };
}

const refusal = (error: PartitionRefusal['error'], detail: string): PartitionRefusal => ({
  error,
  detail,
  leaderId: -1,
  leaderEpoch: NO_LEADER_EPOCH,
});
