import { type NodeId, partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import {
  isActive,
  liveTopics,
  type MetadataImage,
  type PartitionImage,
  topicByName,
} from '../../metadata/image.ts';
import type { PartitionChangeRecord } from '../../metadata/metadata-records.ts';
import { allowsUncleanElection } from '../../metadata/topic-safety.ts';
import type { ChangePlan } from '../change-plan.ts';
import { giveUpWitnesses } from './give-up-witnesses.ts';
import { changeAndHold, changeEach, changePartition, markAndChange } from './partition-changes.ts';

export interface ElectionRequest {
  /** An empty list means all partitions that need an election. */
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[];
  /**
   * Allows a replica that may lack records to lead if no other can. Those records are then lost.
   */
  readonly isUnclean: boolean;
  /** Ends the wait of leaders for witnesses instead. It needs a ranking of each that waits. */
  readonly withoutWitness?: boolean;
  /** Needed for each partition of an unclean election that has several candidates. */
  readonly rankings?: readonly Ranking[];
}

export interface Ranking extends TopicPartition {
  /** All candidates, the one with the most records first. */
  readonly replicas: readonly NodeId[];
  /** Set if the partition has a leader, which waits for a witness in this partition epoch. */
  readonly waitingEpoch?: number | undefined;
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
 * @param mayLead false for a broker that has to wait
 */
export function electPreferred(
  image: MetadataImage,
  most: number,
  mayLead: (node: NodeId) => boolean = () => true,
): PartitionChangeRecord[] {
  let left = most;
  return changeEach(image, (_, { replicas, isr, leader }) => {
    const [preferred] = replicas;
    if (preferred === undefined || leader === null || leader === preferred) return undefined;
    if (left === 0 || !isr.includes(preferred) || !isActive(image.brokers.get(preferred))) {
      return undefined;
    }
    if (!mayLead(preferred)) return undefined;
    left--;
    return { isr, leader: preferred };
  });
}

/**
 * The replicas that an unclean election can choose. Without a leader, one that is in sync and in
 * service is not among them: it must be unreadable, or it would lead.
 */
export const uncleanCandidates = (
  { brokers }: MetadataImage,
  { replicas, isr, leader }: PartitionImage,
): NodeId[] =>
  replicas.filter(
    (node) => isActive(brokers.get(node)) && (leader !== null || !isr.includes(node)),
  );

/** Elects preferred leaders, or if `isUnclean` a leader for partitions that nobody serves. */
export function electLeaders(
  plan: ChangePlan,
  { partitions, isUnclean, withoutWitness, rankings = [] }: ElectionRequest,
): ElectedLeader[] {
  const asked = partitions.length > 0 ? partitions : allPartitions(plan.image);
  const ranked = new Map(rankings.map((each) => [partitionName(each), each]));
  const elected = asked.map(({ topic, partition }) => {
    const name = { topic, partition };
    const ranking = ranked.get(partitionName(name));
    const error =
      withoutWitness && topicByName(plan.image, topic)?.partitions[partition]
        ? giveUpWitnesses(plan, name, ranking?.waitingEpoch)
        : elect(plan, topic, partition, isUnclean, ranking);
    const leader = topicByName(plan.image, topic)?.partitions[partition]?.leader ?? null;
    return { topic, partition, leader, ...(error === null ? {} : { error }) };
  });
  // With an empty list, partitions that need no election are left out of the response.
  if (partitions.length > 0) return elected;
  return elected.filter(({ error }) => error?.error.name !== 'ELECTION_NOT_NEEDED');
}

const allPartitions = (image: MetadataImage): ElectionRequest['partitions'] =>
  liveTopics(image).flatMap((topic) =>
    topic.partitions.map((_, partition) => ({ topic: topic.name, partition })),
  );

function elect(
  plan: ChangePlan,
  name: string,
  index: number,
  isUnclean: boolean,
  ranking: Ranking | undefined,
): Refusal | null {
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
  const isServed = leader !== null && ranking?.waitingEpoch !== partition.partitionEpoch;
  if (isUnclean ? isServed : leader === preferred) {
    return refuse('ELECTION_NOT_NEEDED', `${shown} is led by broker ${leader}`);
  }
  if (isUnclean) {
    const candidates = uncleanCandidates(image, partition);
    if (candidates.length === 0) {
      const detail = `${shown} has replicas on the brokers ${replicas.join(', ')}, and none of them is in service${replicas.some(isInService) ? ' with a readable log' : ''}`;
      return refuse('ELIGIBLE_LEADERS_NOT_AVAILABLE', detail);
    }
    const ranked = ranking?.replicas ?? candidates.slice(0, 1);
    const next = ranked[0]!;
    if (!candidates.includes(next) || !candidates.every((node) => ranked.includes(node))) {
      const detail = `not all of the brokers ${candidates.join(', ')} have said how many records of ${shown} they have; ask again`;
      return refuse('ELIGIBLE_LEADERS_NOT_AVAILABLE', detail);
    }
    const wanted = { isr: [next], leader: next, lost: new Set(replicas), isUnclean };
    // Such a topic gives records up without asking, so it must also be rebuilt without a command.
    if (allowsUncleanElection(image, topic))
      return plan.add(markAndChange(image, topic, index, {}, wanted));
    return plan.add(changeAndHold(image, topic, index, wanted));
  }
  if (!isr.includes(preferred) || !isInService(preferred)) {
    const detail = `${shown} cannot be led by broker ${preferred}, which is not in sync`;
    return refuse('PREFERRED_LEADER_NOT_AVAILABLE', detail);
  }
  if (image.degradedBrokers.has(preferred)) {
    const detail = `${shown} cannot be led by broker ${preferred}, whose disk is slow or full`;
    return refuse('PREFERRED_LEADER_NOT_AVAILABLE', detail);
  }
  return plan.add([changePartition(image, topic, index, { isr, leader: preferred })!]);
}
