import type { NodeId } from '../model/ids.ts';
import { liveTopics, type MetadataImage, type PartitionImage } from './image.ts';
import type { ReplicaAssignment } from './metadata-records.ts';
import { minInSyncOf } from './topic-safety.ts';

/** The states of a partition's replicas, as clients see them. */
export interface ReplicaStates {
  /**
   * In-sync replicas whose brokers are in service. The metadata also keep the last in-sync replicas
   * of stopped brokers, so that one of them can lead again.
   */
  readonly inSync: readonly NodeId[];
  /** Replicas whose brokers are out of service. */
  readonly offline: readonly NodeId[];
}

export function replicaStates(
  image: MetadataImage,
  { replicas, isr }: PartitionImage,
): ReplicaStates {
  return {
    inSync: isr.filter((node) => isOnline(image, node)),
    offline: replicas.filter((node) => !isOnline(image, node)),
  };
}

export const isOnline = ({ brokers }: MetadataImage, node: NodeId): boolean =>
  (brokers.get(node)?.state ?? 'fenced') !== 'fenced';

/** The possible problems of a partition, the worst first. */
export const ailments = ['offline', 'below-minimum', 'under-replicated'] as const;
export type Ailment = (typeof ailments)[number];

export interface ReplicaCounts {
  readonly hasLeader: boolean;
  /** Without replicas that a move is still adding. */
  readonly replicas: number;
  readonly inSync: number;
  /** How many replicas must be in sync for acks=all. */
  readonly minInSync: number;
}

/**
 * The problems of a partition: it has no leader, it has too few in-sync replicas for acks=all, or a
 * replica is missing.
 */
export function ailmentsOf({
  hasLeader,
  replicas,
  inSync,
  minInSync,
}: ReplicaCounts): readonly Ailment[] {
  if (hasLeader && inSync >= replicas) return NONE;
  const found = {
    offline: !hasLeader,
    'below-minimum': inSync < minInSync,
    'under-replicated': inSync < replicas,
  };
  return ailments.filter((each) => found[each]);
}

const NONE: readonly Ailment[] = [];

/** A partition as a client sees it. */
interface DescribedPartition {
  readonly leaderId: number;
  readonly replicaIds: readonly number[];
  readonly addingIds: readonly number[];
  readonly isrIds: readonly number[];
  readonly minInSync: number;
}

export const problemsOf = (partition: DescribedPartition): readonly Ailment[] =>
  ailmentsOf({
    hasLeader: partition.leaderId >= 0,
    replicas: partition.replicaIds.length - partition.addingIds.length,
    inSync: partition.isrIds.length,
    minInSync: partition.minInSync,
  });

/**
 * How many replicas of a broker have to catch up with their leader. New replicas of a move do not
 * count, as the partition does not depend on them yet.
 */
export function countLagging(image: MetadataImage, node: NodeId): number {
  let count = 0;
  for (const { partitions } of liveTopics(image)) {
    for (const { leader, replicas, adding, isr } of partitions) {
      const isNeeded = replicas.includes(node) && !adding.includes(node);
      if (leader !== null && isNeeded && !isr.includes(node)) count++;
    }
  }
  return count;
}

export const isMoving = ({
  adding,
  removing,
}: Pick<ReplicaAssignment, 'adding' | 'removing'>): boolean => adding.length + removing.length > 0;

/** How many partitions of the cluster are moving to other brokers. */
export function countMoving(image: MetadataImage): number {
  let count = 0;
  for (const { partitions } of liveTopics(image)) {
    for (const partition of partitions) if (isMoving(partition)) count++;
  }
  return count;
}

/** How many partitions of the cluster have each problem. */
export function countAilments(image: MetadataImage): Readonly<Record<Ailment, number>> {
  const counts = { offline: 0, 'below-minimum': 0, 'under-replicated': 0 };
  for (const topic of liveTopics(image)) {
    for (const partition of topic.partitions) {
      const found = ailmentsOf({
        hasLeader: partition.leader !== null,
        replicas: partition.replicas.length - partition.adding.length,
        inSync: partition.isr.filter((node) => isOnline(image, node)).length,
        minInSync: minInSyncOf(image, topic, partition),
      });
      for (const each of found) counts[each]++;
    }
  }
  return counts;
}
