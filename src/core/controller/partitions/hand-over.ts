import type { NodeId } from '../../../base/model/ids.ts';
import { isActive } from '../../metadata/image.ts';
import type { HandOver } from '../../replication/tail-checks.ts';
import type { ChangePlan } from '../change-plan.ts';
import { changePartition } from './partition-changes.ts';

/**
 * Lets replicas lead in place of an unchecked leader that has found their logs newer. The
 * leader epoch also ends if the successor is gone. The leader may then lead itself, as no late
 * request can depose it any more.
 */
export function handOver(plan: ChangePlan, leader: NodeId, handOvers: readonly HandOver[]): void {
  for (const { topicId, partition: index, leaderEpoch, successor } of handOvers) {
    const { image } = plan;
    const topic = image.topics.get(topicId);
    const partition = topic?.partitions[index];
    if (partition?.leader !== leader || partition.leaderEpoch !== leaderEpoch) continue;
    const { replicas, isr } = partition;
    const { nodeId: next, brokerEpoch } = successor;
    const broker = image.brokers.get(next);
    const isThere =
      isActive(broker) && broker?.brokerEpoch === brokerEpoch && replicas.includes(next);
    const inSync = replicas.filter(
      (node) => node === next || (node !== leader && isr.includes(node)),
    );
    const wanted = isThere ? { isr: inSync, leader: next } : { isr, leader };
    plan.addWithoutLimit([
      changePartition(image, topic!, index, { ...wanted, isNewIncarnation: true })!,
    ]);
  }
}
