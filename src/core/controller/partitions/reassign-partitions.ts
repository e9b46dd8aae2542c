import { isHiddenName, topicIdIn } from '../../../base/model/hidden-name.ts';
import { type NodeId, partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { type Refusal, refuse, unknownTopic } from '../../../base/model/refusal.ts';
import {
  isActive,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import type { ReplicaAssignment } from '../../metadata/metadata-records.ts';
import { isMoving, targetOf } from '../../metadata/partition-health.ts';
import { marksOf, type PartitionMarks } from '../../metadata/repair-state.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';
import { cordon, cordonHint } from '../brokers/cordon.ts';
import type { ChangePlan } from '../change-plan.ts';
import { checkReplicas } from '../topics/manual-assignment.ts';
import { checkReplicationFactor } from '../topics/replication-factor.ts';
import { markAndChange } from './partition-changes.ts';
import { Places } from './places.ts';

export interface Reassignment {
  readonly topic: string;
  readonly partition: number;
  /** Node ids of brokers, the preferred leader first. An empty list cancels an unfinished move. */
  readonly replicas: readonly number[];
}

/** Three ways to say where replicas go. */
export interface ReassignmentRequest {
  readonly partitions: readonly Reassignment[];
  /** Topics that get a new replication factor. */
  readonly topics: readonly { readonly topic: string; readonly replicationFactor: number }[];
  /** Brokers from which all replicas are moved away. */
  readonly drained: readonly NodeId[];
  /** A plan has chosen the brokers of `partitions`, not a person, so they are not pinned. */
  readonly isPlanned?: boolean | undefined;
}

/** The move that has begun, or why it has not. */
export interface ReassignedPartition {
  readonly topic: string;
  /** -1 if the error concerns the whole topic. */
  readonly partition: number;
  /** The replicas after the move. */
  readonly replicas: readonly NodeId[];
  readonly error?: Refusal;
}

/**
 * Moves partitions while they are in use. New replicas first copy all records. The old ones leave
 * in the same step in which the new ones are in sync.
 */
export function reassignPartitions(
  plan: ChangePlan,
  { partitions, topics, drained, isPlanned }: ReassignmentRequest,
): ReassignedPartition[] {
  return [
    ...partitions.map((move) => reassign(plan, move, !isPlanned)),
    ...topics.flatMap(({ topic, replicationFactor }) => {
      const changed = changeReplicationFactor(plan, topic, replicationFactor);
      return 'error' in changed ? { topic, partition: -1, replicas: [], error: changed } : changed;
    }),
    ...drained.flatMap((nodeId) => {
      const moved = drainBroker(plan, nodeId, drained);
      return 'error' in moved ? { topic: '', partition: -1, replicas: [], error: moved } : moved;
    }),
  ];
}

/** The replicas of a deleted topic move, too. Lists of moves show it under its hidden name. */
function movableTopic(image: MetadataImage, name: string): TopicImage | undefined {
  const topic = isHiddenName(name) ? image.topics.get(topicIdIn(name)) : topicByName(image, name);
  return topic?.name === name ? topic : undefined;
}

function reassign(
  plan: ChangePlan,
  { topic: name, partition: index, replicas }: Reassignment,
  isPinned: boolean,
): ReassignedPartition {
  const topic = movableTopic(plan.image, name);
  const partition = topic?.partitions[index];
  const refusal =
    topic === undefined || partition === undefined
      ? refuse('UNKNOWN_TOPIC_OR_PARTITION', `there is no partition ${index} of topic "${name}"`)
      : replicas.length === 0
        ? takeBack(plan, topic, index)
        : checkedMove(plan, topic, index, replicas, isPinned);
  return result(plan.image, name, index, refusal);
}

/**
 * Changes the replication factor of a topic. New replicas go to the least loaded brokers. A move
 * that is under way goes on, as it may empty a broker.
 */
function changeReplicationFactor(
  plan: ChangePlan,
  name: string,
  factor: number,
): ReassignedPartition[] | Refusal {
  const topic = topicByName(plan.image, name);
  if (topic === undefined) {
    return unknownTopic(name);
  }
  const refusal = checkReplicationFactor(name, factor);
  if (refusal !== null) return refusal;
  const places = new Places(plan);
  const inService = [...plan.image.brokers.values()].filter(isActive).length;
  if (factor > inService && topic.partitions.some((each) => targetOf(each).length < factor)) {
    const detail = `topic "${name}" cannot have ${factor} replicas: there ${inService === 1 ? 'is 1 broker' : `are ${inService} brokers`} in service`;
    return refuse('INVALID_REPLICATION_FACTOR', detail);
  }
  return topic.partitions.map((partition, index) => {
    const kept = bestReplicas(plan.image, partition, factor);
    const added = places.fill(topic, index, kept, factor).filter((node) => !kept.includes(node));
    const replicas = [...kept, ...added];
    if (replicas.length < factor) {
      const detail = `${partitionName({ topic: name, partition: index })} cannot have ${factor} replicas${cordonHint(plan.image, replicas)}`;
      return result(plan.image, name, index, refuse('INVALID_REPLICATION_FACTOR', detail));
    }
    const refused = move(plan, topic, index, replicas);
    return result(plan.image, name, index, refused);
  });
}

/** The target of a partition, cut down to the replicas that are the first to serve it. */
function bestReplicas(image: MetadataImage, partition: PartitionImage, most: number): NodeId[] {
  const { replicas, isr } = partition;
  const target = targetOf(partition);
  if (target.length <= most) return [...target];
  const best = new Set([
    ...target.filter((node) => isr.includes(node)),
    ...target.filter((node) => isActive(image.brokers.get(node))),
    // A replica that was to leave is better than one whose broker is away.
    ...isr,
    ...target,
  ]);
  const kept = [...best].slice(0, most);
  return replicas.filter((node) => kept.includes(node));
}

/**
 * Moves all replicas of a broker to other brokers, so that it can be removed. It gets no new ones.
 *
 * @param drained all brokers of the request, none of which gets any
 */
function drainBroker(
  plan: ChangePlan,
  nodeId: NodeId,
  drained: readonly NodeId[],
): ReassignedPartition[] | Refusal {
  const { image } = plan;
  if (!image.brokers.has(nodeId)) {
    return refuse('BROKER_ID_NOT_REGISTERED', `there is no broker ${nodeId}`);
  }
  const places = new Places(plan, drained);
  const moved: ReassignedPartition[] = [];
  for (const topic of image.topics.values()) {
    for (const [index, partition] of topic.partitions.entries()) {
      const target = targetOf(partition);
      const { isAutomatic, heldFor: held } = marksOf(topic, index);
      // No other move gives up a held replica, as none names its broker.
      const heldFor = held.filter((node) => node !== nodeId);
      if (!target.includes(nodeId)) {
        // The move becomes the operator's.
        if ((isAutomatic || held.includes(nodeId)) && partition.removing.includes(nodeId)) {
          const refusal = move(plan, topic, index, target, { heldFor });
          moved.push(result(plan.image, topic.name, index, refusal));
        }
        continue;
      }
      const rest = target.filter((node) => node !== nodeId);
      const wanted = places.fill(topic, index, rest, target.length);
      // Nobody can lower the replication factor of a deleted topic, so it makes do with fewer
      // copies.
      const refusal =
        wanted.length > rest.length || (topic.deletion !== undefined && rest.length > 0)
          ? move(plan, topic, index, wanted, { isPinned: false, heldFor })
          : noPlace(image, { topic: topic.name, partition: index }, nodeId, target);
      moved.push(result(plan.image, topic.name, index, refusal));
    }
  }
  if (moved.every(({ error }) => error === undefined)) plan.addWithoutLimit(cordon(image, nodeId));
  return moved;
}

const noPlace = (
  image: MetadataImage,
  partition: TopicPartition,
  nodeId: NodeId,
  replicas: readonly NodeId[],
): Refusal =>
  refuse(
    'INVALID_REPLICATION_FACTOR',
    `${partitionName(partition)} cannot leave broker ${nodeId}: every other broker in service has a replica already; add a broker, or lower the replication factor of the topic from ${replicas.length}${cordonHint(image, replicas)}`,
  );

function result(
  image: MetadataImage,
  topic: string,
  partition: number,
  error: Refusal | null,
): ReassignedPartition {
  const found = movableTopic(image, topic)?.partitions[partition];
  return {
    topic,
    partition,
    replicas: found ? targetOf(found) : [],
    ...(error === null ? {} : { error }),
  };
}

function checkedMove(
  plan: ChangePlan,
  topic: TopicImage,
  index: number,
  replicas: readonly number[],
  isPinned: boolean,
): Refusal | null {
  const placed = checkReplicas(plan.image, [replicas], replicas.length);
  if ('error' in placed) return placed;
  const refusal = checkReplicationFactor(topic.name, replicas.length);
  return refusal ?? move(plan, topic, index, placed[0]!, { isPinned });
}

function takeBack(plan: ChangePlan, topic: TopicImage, index: number): Refusal | null {
  const partition = topic.partitions[index]!;
  if (!isMoving(partition)) {
    const name = partitionName({ topic: topic.name, partition: index });
    return refuse('NO_REASSIGNMENT_IN_PROGRESS', `${name} is not being moved`);
  }
  return move(plan, topic, index, originalOf(partition));
}

/** The replicas before an unfinished move. */
const originalOf = ({ replicas, adding }: PartitionImage): NodeId[] =>
  replicas.filter((node) => !adding.includes(node));

/** Begins a move in place of any unfinished one. */
export function move(
  plan: ChangePlan,
  { topicId, name }: TopicImage,
  index: number,
  target: readonly NodeId[],
  marks: Partial<PartitionMarks> = {},
): Refusal | null {
  const { image } = plan;
  const topic = image.topics.get(topicId)!;
  const partition = topic.partitions[index]!;
  const original = originalOf(partition);
  const assignment: ReplicaAssignment = {
    replicas: [...new Set([...target, ...original])],
    adding: target.filter((node) => !original.includes(node)),
    removing: original.filter((node) => !target.includes(node)),
  };
  const stays = (node: NodeId): boolean => assignment.replicas.includes(node);
  // An old replica stays until the move ends, but a new one of an earlier move would go at once.
  const lost = (marks.heldFor ?? marksOf(topic, index).heldFor).find((node) => !stays(node));
  if (lost !== undefined) {
    const detail = `${partitionName({ topic: name, partition: index })} must keep its replica on broker ${lost}, which may have records that the leader lacks; start that broker, or give those records up with "varve broker drain ${lost}"`;
    return refuse('INVALID_REPLICA_ASSIGNMENT', detail);
  }
  const isr = partition.isr.filter(stays);
  // This move ends an earlier one and deletes the records on its new replicas. Enough complete
  // copies must remain.
  const copies = [...partition.isr, ...partition.eligible];
  const needed = Math.min(copies.length, minInSyncOf(image, topic, assignment));
  if (isr.length === 0 || copies.filter(stays).length < needed) {
    const detail = `${partitionName({ topic: name, partition: index })} has its newest records on too few brokers without those that an unfinished move is to bring it to; wait until others are in sync`;
    return refuse('INVALID_REPLICA_ASSIGNMENT', detail);
  }
  const { leader: before } = partition;
  const canLead = (node: NodeId): boolean => isActive(image.brokers.get(node));
  const leader = before === null || isr.includes(before) ? before : (isr.find(canLead) ?? null);
  const wanted = { isr, leader, assignment };
  return plan.add(markAndChange(image, topic, index, { isAutomatic: false, ...marks }, wanted));
}
