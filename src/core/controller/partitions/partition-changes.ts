import {
  type DamagedReplica,
  leaderEpoch,
  type NodeId,
  type TopicId,
} from '../../../base/model/ids.ts';
import {
  isActive,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from '../../metadata/image.ts';
import type {
  MetadataRecord,
  PartitionChangeRecord,
  ReplicaAssignment,
} from '../../metadata/metadata-records.ts';
import { isMoving, targetOf } from '../../metadata/partition-health.ts';
import { markRecords } from '../../metadata/repair.ts';
import {
  heldWith,
  keptFromMove,
  marksOf,
  type PartitionMarks,
  withMarks,
} from '../../metadata/repair-state.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';

/** The new leader and in-sync replicas of a partition. */
export interface WantedLeadership {
  readonly isr: readonly NodeId[];
  readonly leader: NodeId | null;
  /** The leader is the same node but a new incarnation, which needs a new leader epoch. */
  readonly isNewIncarnation?: boolean;
  /** Replicas that may have lost records. What they once had does not let them lead. */
  readonly lost?: ReadonlySet<NodeId> | undefined;
  /** The records that the leader lacks are given up. */
  readonly isUnclean?: boolean;
  /** Missing if the replicas stay the same, or a move continues. */
  readonly assignment?: ReplicaAssignment;
}

/**
 * Returns the record that changes a partition; `undefined` if nothing would change.
 *
 * While fewer replicas are in sync than the topic requires, no new record becomes safe. So replicas
 * that leave the in-sync set during that time still have every safe record. They stay eligible to
 * lead (KIP-966) until enough replicas are in sync again.
 *
 * A move ends with the change after which all new replicas are in sync, and enough of those that
 * will stay. An automatic move also waits for the held replicas that it would delete.
 */
export function changePartition(
  image: MetadataImage,
  topic: TopicImage,
  index: number,
  wanted: WantedLeadership,
): PartitionChangeRecord | undefined {
  const before = topic.partitions[index]!;
  const {
    isr,
    leader,
    isNewIncarnation = false,
    lost,
    assignment,
  } = arrived(image, topic, index, wanted);
  const { replicas, adding } = assignment ?? before;
  const hasMinInSync = isr.length >= minInSyncOf(image, topic, { replicas, adding });
  const eligible = hasMinInSync
    ? []
    : replicas.filter(
        (node) =>
          !isr.includes(node) &&
          lost?.has(node) !== true &&
          (before.isr.includes(node) || before.eligible.includes(node)),
      );
  // A replica that loses its log may come back without it. Its leader must then forget what it knew
  // about that replica, which it does in a new leader epoch. Only brokers that have read of the
  // loss can follow in that epoch.
  const isAnyLogLost = before.replicas.some(
    (node) => !replicas.includes(node) || lost?.has(node) === true,
  );
  const needsNewEpoch = leader !== before.leader || isNewIncarnation || isAnyLogLost;
  const isSame = sameNodes(isr, before.isr) && sameNodes(eligible, before.eligible);
  if (isSame && !needsNewEpoch && assignment === undefined) return undefined;
  return {
    type: 'partition-change',
    topicId: topic.topicId,
    index,
    isr,
    eligible,
    leader,
    leaderEpoch: needsNewEpoch ? leaderEpoch(before.leaderEpoch + 1) : before.leaderEpoch,
    partitionEpoch: before.partitionEpoch + 1,
    ...(assignment === undefined ? {} : { assignment }),
    ...(wanted.isUnclean && { isUnclean: true }),
  };
}

/** The record that leaves a partition as it is, in the next partition epoch. */
export const renewPartition = (
  topicId: TopicId,
  index: number,
  { isr, eligible, leader, leaderEpoch, partitionEpoch }: PartitionImage,
): PartitionChangeRecord => ({
  type: 'partition-change',
  topicId,
  index,
  isr,
  eligible,
  leader,
  leaderEpoch,
  partitionEpoch: partitionEpoch + 1,
});

/** A change that must happen, after the marks under which it is decided. */
export function markAndChange(
  image: MetadataImage,
  topic: TopicImage,
  index: number,
  marks: Partial<PartitionMarks>,
  wanted: WantedLeadership,
): MetadataRecord[] {
  const [marked] = markRecords(image, topic.topicId, index, marks);
  if (marked === undefined) return [changePartition(image, topic, index, wanted)!];
  return [marked, changePartition(image, withMarks(topic, index, marked), index, wanted)!];
}

/** A change that gives up the records of the `lost` replicas, and holds the partition for them. */
export function changeAndHold(
  image: MetadataImage,
  topic: TopicImage,
  index: number,
  wanted: WantedLeadership,
): MetadataRecord[] {
  const { replicas } = topic.partitions[index]!;
  const heldFor = heldWith(marksOf(topic, index), wanted.lost ?? [], { replicas, isr: wanted.isr });
  return markAndChange(image, topic, index, { heldFor }, wanted);
}

/** Returns the wanted state. If nothing more is missing for a move, it also ends the move. */
function arrived(
  image: MetadataImage,
  topic: TopicImage,
  index: number,
  wanted: WantedLeadership,
): WantedLeadership {
  const { replicas, adding, removing } = wanted.assignment ?? topic.partitions[index]!;
  if (!isMoving({ adding, removing }) || wanted.leader === null) return wanted;
  if (keptFromMove(marksOf(topic, index), removing, wanted.isr).length > 0) return wanted;
  const target = targetOf({ replicas, removing });
  const isr = target.filter((node) => wanted.isr.includes(node));
  const next = isr.find((node) => isActive(image.brokers.get(node)));
  if (next === undefined || !adding.every((node) => isr.includes(node))) return wanted;
  const assignment = { replicas: target, adding: [], removing: [] };
  if (isr.length < minInSyncOf(image, topic, assignment)) return wanted;
  const leader = isr.includes(wanted.leader) ? wanted.leader : next;
  return { ...wanted, isr, leader, assignment };
}

/**
 * Moves partitions away from brokers that go out of service. Those brokers leave the in-sync set,
 * and another replica with every safe record leads, or none. The last in-sync replicas stay in the
 * set even if they are gone, as no others are known to have everything.
 *
 * @param hasLost whether these brokers may have lost records of a topic. They then may not lead
 * because of records that they once had, unless no other replica could lead.
 */
export function resignLeaderships(
  image: MetadataImage,
  gone: ReadonlySet<NodeId>,
  hasLost: (topic: TopicImage) => boolean = () => false,
  scope: ChangeScope = {},
): PartitionChangeRecord[] {
  return changeEach(
    image,
    (topic, partition) => withoutNodes(image, partition, gone, () => hasLost(topic)),
    scope,
  );
}

/**
 * The first `limit` changes of `resignLeaderships` that leave their partition with a leader. Each
 * is valid while those brokers are still in service, also if they are never fenced.
 */
export function resignSome(
  image: MetadataImage,
  gone: ReadonlySet<NodeId>,
  limit: number,
): PartitionChangeRecord[] {
  const hasLost = (): boolean => false;
  const wanted = (_: TopicImage, partition: PartitionImage): WantedLeadership | undefined => {
    const leadership = withoutNodes(image, partition, gone, hasLost);
    return leadership?.leader === null ? undefined : leadership;
  };
  return changeEach(image, wanted, { limit });
}

/**
 * Handles damaged replicas on a broker. Another replica leads if it has every safe record. A readable
 * replica stays in sync while writes need it, unless there is no other that could take its place.
 */
export function giveUpReplicas(
  image: MetadataImage,
  nodeId: NodeId,
  damaged: readonly DamagedReplica[],
): PartitionChangeRecord[] {
  const gone = new Set([nodeId]);
  return damaged.flatMap(({ topicId, partition: index, isReadable }) => {
    const topic = image.topics.get(topicId);
    const partition = topic?.partitions[index];
    if (topic === undefined || partition?.replicas.includes(nodeId) !== true) return [];
    const { replicas, isr, leader } = partition;
    const given = withoutNodes(image, partition, gone, () => true);
    const isNeeded = isr.length === minInSyncOf(image, topic, partition) && isr.includes(nodeId);
    // A degraded replica would leave its work to this one, which the metadata show as healthy.
    const isAnyDegraded = replicas.some(
      (node) => node !== nodeId && image.degradedBrokers.has(node),
    );
    if (isReadable && isNeeded && isr.length < replicas.length && !isAnyDegraded)
      return changePartition(image, topic, index, { isr, leader: given?.leader ?? leader }) ?? [];
    // The replica may be about to join the in-sync set. The new leader epoch makes it join only
    // with the records that it still has.
    const wanted = given ?? (leader === null ? undefined : { isr, leader, lost: gone });
    // The replica is readable and no other can lead. Others may have left since the broker reported
    // the damage.
    if (isReadable && wanted?.leader === null) return [];
    return (wanted && changePartition(image, topic, index, wanted)) ?? [];
  });
}

function withoutNodes(
  { brokers }: MetadataImage,
  partition: PartitionImage,
  gone: ReadonlySet<NodeId>,
  hasLost: () => boolean,
): WantedLeadership | undefined {
  const { isr, eligible, leader } = partition;
  const concerns = (node: NodeId): boolean => gone.has(node);
  if (!isr.some(concerns) && !eligible.some(concerns)) return undefined;
  const left = isr.filter((node) => !gone.has(node));
  const others = eligible.some((node) => !gone.has(node)) || left.length > 0;
  const lost = others && hasLost() ? gone : undefined;
  const rest = left.length > 0 || lost !== undefined ? left : isr;
  if (leader !== null && !gone.has(leader)) return { isr: rest, leader, lost };
  const canLead = (node: NodeId): boolean => !gone.has(node) && isActive(brokers.get(node));
  return elected({ ...partition, isr: rest }, canLead, lost);
}

/**
 * The partitions that a broker leads when it comes into service. It gets those without a leader for
 * which it has every safe record. It also keeps those that its previous incarnation led, under a
 * new leader epoch.
 */
export const takeLeaderships = (image: MetadataImage, nodeId: NodeId): PartitionChangeRecord[] => {
  const canLead = (node: NodeId): boolean => node === nodeId || isActive(image.brokers.get(node));
  return changeEach(image, (_, partition) => {
    const { leader, isr, eligible } = partition;
    if (leader !== null && leader !== nodeId) return undefined;
    if (!isr.includes(nodeId) && !eligible.includes(nodeId)) return undefined;
    return { ...elected(partition, canLead), isNewIncarnation: leader === nodeId };
  });
};

/** Chooses the next leader: the first replica that is in sync, or else the first eligible one. */
function elected(
  { replicas, isr, eligible }: PartitionImage,
  canLead: (node: NodeId) => boolean,
  lost?: ReadonlySet<NodeId>,
): WantedLeadership {
  const find = (set: readonly NodeId[]): NodeId | undefined =>
    replicas.find((node) => set.includes(node) && canLead(node) && lost?.has(node) !== true);
  const inSync = find(isr);
  if (inSync !== undefined) {
    // A replica that is out of service would delay every commit.
    return { isr: isr.filter(canLead), leader: inSync, lost };
  }
  const leader = find(eligible) ?? null;
  return { isr: leader === null ? isr : [leader], leader, lost };
}

export interface ChangeScope {
  /** Missing for all topics. */
  readonly topics?: Iterable<TopicImage>;
  /** The most changes to make. */
  readonly limit?: number;
}

/**
 * Changes partitions of many topics. Looking at them is cheap compared with the changes, which
 * every node replays and carries out.
 *
 * @param wanted returns the new state of a partition, or undefined to leave it alone
 */
export function changeEach(
  image: MetadataImage,
  wanted: (topic: TopicImage, partition: PartitionImage) => WantedLeadership | undefined,
  { topics = image.topics.values(), limit }: ChangeScope = {},
): PartitionChangeRecord[] {
  const records: PartitionChangeRecord[] = [];
  for (const topic of topics) {
    for (let index = 0; index < topic.partitions.length; index++) {
      const leadership = wanted(topic, topic.partitions[index]!);
      if (leadership === undefined) continue;
      const record = changePartition(image, topic, index, leadership);
      if (record !== undefined && records.push(record) === limit) return records;
    }
  }
  return records;
}

export function hasReplicas(image: MetadataImage, nodeId: NodeId): boolean {
  for (const { partitions } of image.topics.values()) {
    if (partitions.some(({ replicas }) => replicas.includes(nodeId))) return true;
  }
  return false;
}

const sameNodes = (a: readonly NodeId[], b: readonly NodeId[]): boolean =>
  a.length === b.length && a.every((node) => b.includes(node));
