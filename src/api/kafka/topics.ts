import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { TopicId } from '../../base/model/ids.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import type { PartitionView, TopicView } from '../../core/broker/use-cases/topics.ts';
import { checkTopicName } from '../../core/controller/topics/topic-name.ts';
import type { AssignedTopic } from '../../core/group/share-members.ts';
import type { UseCases } from '../broker-api.ts';
import { orRefusal } from './kafka-errors.ts';
import type { RequestContext } from './request-context.ts';

/** A topic id as the metadata has it: base64url text. */
export const idText = (bytes: Uint8Array): TopicId =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64url') as TopicId;

/** A topic id as messages carry it: 16 bytes. */
export const idBytes = (id: TopicId): Uint8Array => new Uint8Array(Buffer.from(id, 'base64url'));

/** A topic, why the client may not know whether there is one, or undefined if there is none. */
export type FoundTopic = TopicView | Refusal | undefined;

export const topicNamed = (broker: UseCases, name: string): FoundTopic =>
  orRefusal(() => broker.findTopic(name));

export const topicWithId = (broker: UseCases, id: TopicId): FoundTopic =>
  orRefusal(() => broker.findTopicById(id));

export const isTopic = (found: FoundTopic): found is TopicView =>
  found !== undefined && !('error' in found);

export const refusalIn = (found: FoundTopic): Refusal | undefined =>
  isTopic(found) ? undefined : found;

/** All zeros for a topic that does not exist, or that the client may not see. */
export const idBytesOf = (found: FoundTopic): Uint8Array =>
  isTopic(found) ? idBytes(found.topicId) : new Uint8Array(16);

/** Whether a message names a topic by its id. An id of all zeros means that it does not. */
export const isTopicId = (bytes: Uint8Array): boolean => bytes.some((byte) => byte !== 0);

/** The error for a topic that does not exist: its name may be invalid too. */
export const unknownTopicError = (name: string): ProtocolError =>
  checkTopicName(name)?.error ?? Errors.UNKNOWN_TOPIC_OR_PARTITION;

/** The fields that messages use to describe a partition. */
export interface PartitionDescription {
  readonly errorCode: number;
  readonly partitionIndex: number;
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly replicaNodes: readonly number[];
  readonly isrNodes: readonly number[];
  readonly offlineReplicas: readonly number[];
}

/**
 * @param reachable the brokers that the client knows; a leader outside of them is not named
 * @param unreachableError the error for a leader without a listener of the client's listener name
 */
export function describePartition(
  { leader, leaderEpoch, replicas, isr }: PartitionView,
  partitionIndex: number,
  reachable: ReadonlySet<number>,
  unreachableError: ProtocolError = Errors.LEADER_NOT_AVAILABLE,
): PartitionDescription {
  const isReachable = leader !== null && reachable.has(leader);
  const absentError = leader === null ? Errors.LEADER_NOT_AVAILABLE : unreachableError;
  return {
    errorCode: (isReachable ? Errors.NONE : absentError).code,
    partitionIndex,
    leaderId: isReachable ? leader : -1,
    leaderEpoch,
    replicaNodes: replicas,
    isrNodes: isr.filter((node) => reachable.has(node)),
    offlineReplicas: replicas.filter((node) => !reachable.has(node)),
  };
}

/** The ids of the brokers that the client can reach. */
export const reachableNodes = ({ endpoints }: RequestContext): ReadonlySet<number> =>
  new Set(endpoints().map(({ nodeId }) => nodeId));

/** The assignment of a member of a share group, as messages list it. */
export const assignedPartitions = (
  assignment: readonly AssignedTopic[],
): { topicPartitions: { topicId: Uint8Array; topicName: string; partitions: number[] }[] } => ({
  topicPartitions: assignment.map(({ topicId, name, partitionCount }) => ({
    topicId: idBytes(topicId),
    topicName: name,
    partitions: Array.from({ length: partitionCount }, (_, index) => index),
  })),
});
