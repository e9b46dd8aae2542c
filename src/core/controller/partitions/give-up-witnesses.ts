import { type NodeId, partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import {
  isActive,
  type MetadataImage,
  type PartitionImage,
  topicByName,
} from '../../metadata/image.ts';
import type { ChangePlan } from '../change-plan.ts';
import { changeAndHold } from './partition-changes.ts';

/** The replicas out of service with which an elected leader would compare its log. */
export const absentWitnesses = (
  { brokers }: MetadataImage,
  { leader, isr, eligible }: PartitionImage,
): NodeId[] =>
  leader === null ? [] : [...isr, ...eligible].filter((node) => !isActive(brokers.get(node)));

/** Without its witnesses a leader still needs half of the replicas. */
export const canGoOnWithoutWitness = (image: MetadataImage, partition: PartitionImage): boolean =>
  absentWitnesses(image, partition).length > 0 &&
  2 * partition.replicas.filter((node) => isActive(image.brokers.get(node))).length >=
    partition.replicas.length;

/**
 * Lets a leader that has returned from a crash go on with the replicas that are there. That is no
 * unclean election: a witness that returns keeps what it knows to be acknowledged, and the partition
 * is held until then.
 *
 * @param waitingEpoch the partition epoch in which the leader has said that it waits
 */
export function giveUpWitnesses(
  plan: ChangePlan,
  name: TopicPartition,
  waitingEpoch: number | undefined,
): Refusal | null {
  const { image } = plan;
  const topic = topicByName(image, name.topic)!;
  const partition = topic.partitions[name.partition]!;
  const shown = partitionName(name);
  if (partition.leader === null) {
    const detail = `${shown} has no leader that waits for a witness; "varve cluster health" says what helps`;
    return refuse('ELIGIBLE_LEADERS_NOT_AVAILABLE', detail);
  }
  if (waitingEpoch === undefined) return refuse('ELECTION_NOT_NEEDED', `${shown} does not wait`);
  if (waitingEpoch !== partition.partitionEpoch || !canGoOnWithoutWitness(image, partition)) {
    const detail = `${shown} would wait without a witness, too; it needs half of its replicas, so start another of the nodes ${partition.replicas.join(', ')}, or use --unclean`;
    return refuse('ELIGIBLE_LEADERS_NOT_AVAILABLE', detail);
  }
  const absent = absentWitnesses(image, partition);
  const isr = partition.isr.filter((node) => !absent.includes(node));
  const wanted = { isr, leader: partition.leader, lost: new Set(absent) };
  return plan.add(changeAndHold(image, topic, name.partition, wanted));
}
