import { type Ailment, ailmentsOf } from '../../base/model/ailments.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { liveTopics, type MetadataImage, type PartitionImage, type TopicImage } from './image.ts';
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

/**
 * How many replicas of a broker have to catch up with their leader. New replicas of a move do not
 * count, as the partition does not depend on them yet.
 *
 * @param filter chooses the partitions that count
 */
export function countLagging(
  image: MetadataImage,
  node: NodeId,
  filter: (image: MetadataImage, partition: PartitionImage) => boolean = () => true,
): number {
  let count = 0;
  for (const { partitions } of liveTopics(image)) {
    for (const partition of partitions) {
      const { leader, replicas, adding, isr } = partition;
      const isNeeded = replicas.includes(node) && !adding.includes(node);
      if (leader !== null && isNeeded && !isr.includes(node) && filter(image, partition)) count++;
    }
  }
  return count;
}

/**
 * Whether the elected leader may be waiting for a node that is down. Only the leader knows for sure.
 * No follower can catch up during such a wait.
 */
export function mayAwaitNode(image: MetadataImage, partition: PartitionImage): boolean {
  const { inSync, offline } = replicaStates(image, partition);
  return inSync.length <= 1 && offline.length > 0;
}

export const isMoving = ({
  adding,
  removing,
}: Pick<ReplicaAssignment, 'adding' | 'removing'>): boolean => adding.length + removing.length > 0;

/** The replicas once an unfinished move has ended. Their number is the replication factor. */
export const targetOf = ({
  replicas,
  removing,
}: Pick<ReplicaAssignment, 'replicas' | 'removing'>): NodeId[] =>
  replicas.filter((node) => !removing.includes(node));

/** The replication factor of a topic is that of its first partition. */
export const factorOf = ({ partitions }: TopicImage): number => targetOf(partitions[0]!).length;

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
