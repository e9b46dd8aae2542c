import {
  isActive,
  type MetadataImage,
  type PartitionImage,
  topicByName,
} from '../metadata/image.ts';
import type { PartitionChangeRecord } from '../metadata/metadata-records.ts';
import { allowsUncleanElection } from '../metadata/topic-safety.ts';
import { type NodeId, partitionName } from '../model/ids.ts';
import type { ChangePlan } from './change-plan.ts';
import { changeEach, changePartition, type WantedLeadership } from './partition-changes.ts';
import { type Refusal, refuse } from './refusal.ts';

/** The partitions for which a leader is to be elected. */
export interface ElectionRequest {
  /** An empty list means all partitions that need an election. */
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[];
  /**
   * Allows a replica that may lack records to lead if no other can. Those records are then lost.
   */
  readonly isUnclean: boolean;
}

export interface ElectedLeader {
  readonly topic: string;
  readonly partition: number;
  readonly leader: NodeId | null;
  readonly error?: Refusal;
}

/**
 * Returns partitions to their preferred leaders, if those are in sync and in service. Otherwise a
 * broker that comes back would lead nothing.
 *
 * @param most the most partitions to change. Each is unavailable until its clients have found the
 * new leader.
 */
export function electPreferred(image: MetadataImage, most: number): PartitionChangeRecord[] {
  let left = most;
  return changeEach(image, (_, { replicas, isr, leader }) => {
    const [preferred] = replicas;
    if (preferred === undefined || leader === null || leader === preferred) return undefined;
    if (left === 0 || !isr.includes(preferred) || !isActive(image.brokers.get(preferred))) {
      return undefined;
    }
    left--;
    return { isr, leader: preferred };
  });
}

/** Gives at most `most` partitions a leader that may lack records, where their topics allow it. */
export function electUnclean(image: MetadataImage, most: number): PartitionChangeRecord[] {
  return changeEach(image, (topic, partition) =>
    partition.leader === null && allowsUncleanElection(image, topic)
      ? uncleanLeadership(image, partition)
      : undefined,
  ).slice(0, most);
}

function uncleanLeadership(
  { brokers }: MetadataImage,
  { replicas, isr, adding }: PartitionImage,
): WantedLeadership | undefined {
  // The partition has no leader, so a replica that is in sync and in service must be unreadable.
  const able = replicas.filter((node) => isActive(brokers.get(node)) && !isr.includes(node));
  // New replicas may have no records yet, so they come last.
  const leader = able.find((node) => !adding.includes(node)) ?? able[0];
  return leader === undefined ? undefined : { isr: [leader], leader, lost: new Set(replicas) };
}

/** Elects preferred leaders, or if `isUnclean` a leader for partitions without one. */
export function electLeaders(
  plan: ChangePlan,
  { partitions, isUnclean }: ElectionRequest,
): ElectedLeader[] {
  const asked = partitions.length > 0 ? partitions : allPartitions(plan.image);
  const elected = asked.map(({ topic, partition }) => {
    const error = elect(plan, topic, partition, isUnclean);
    const leader = topicByName(plan.image, topic)?.partitions[partition]?.leader ?? null;
    return { topic, partition, leader, ...(error === null ? {} : { error }) };
  });
  // With an empty list, partitions that need no election are left out of the answer.
  if (partitions.length > 0) return elected;
  return elected.filter(({ error }) => error?.row.name !== 'ELECTION_NOT_NEEDED');
}

const allPartitions = ({ topics }: MetadataImage): ElectionRequest['partitions'] =>
  [...topics.values()].flatMap((topic) =>
    topic.partitions.map((_, partition) => ({ topic: topic.name, partition })),
  );

function elect(plan: ChangePlan, name: string, index: number, isUnclean: boolean): Refusal | null {
  const { image } = plan;
  const topic = topicByName(image, name);
  const partition = topic?.partitions[index];
  if (topic === undefined || partition === undefined) {
    const detail = `there is no partition ${index} of topic "${name}"`;
    return refuse('UNKNOWN_TOPIC_OR_PARTITION', detail);
  }
  const { replicas, isr, leader } = partition;
  const shown = partitionName({ topic: name, partition: index });
  const isInService = (node: NodeId): boolean => isActive(image.brokers.get(node));
  const preferred = replicas[0]!;
  if (isUnclean ? leader !== null : leader === preferred) {
    return refuse('ELECTION_NOT_NEEDED', `${shown} is led by broker ${leader}`);
  }
  if (isUnclean) {
    const wanted = uncleanLeadership(image, partition);
    if (wanted === undefined) {
      const detail = `${shown} has replicas on the brokers ${replicas.join(', ')}, and none of them is in service${replicas.some(isInService) ? ' with a readable log' : ''}`;
      return refuse('ELIGIBLE_LEADERS_NOT_AVAILABLE', detail);
    }
    return plan.add([changePartition(image, topic, index, wanted)!]);
  }
  if (!isr.includes(preferred) || !isInService(preferred)) {
    const detail = `${shown} cannot be led by broker ${preferred}, which is not in sync`;
    return refuse('PREFERRED_LEADER_NOT_AVAILABLE', detail);
  }
  return plan.add([changePartition(image, topic, index, { isr, leader: preferred })!]);
}
