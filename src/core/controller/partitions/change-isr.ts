import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { type BrokerEpoch, NO_BROKER_EPOCH, type NodeId } from '../../../base/model/ids.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import { isSpared } from '../../metadata/degraded-replicas.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord, PartitionChangeRecord } from '../../metadata/metadata-records.ts';
import type { IsrChange } from '../../replication/isr-changes.ts';
import { changePartition, renewPartition } from './partition-changes.ts';

/** The in-sync replicas that a leader wants for its partitions. */
export interface IsrRequest {
  readonly nodeId: NodeId;
  readonly brokerEpoch: BrokerEpoch;
  readonly changes: readonly IsrChange[];
}

/**
 * Changes the in-sync replicas of partitions on request of their leaders (Kafka's AlterPartition).
 * Each change succeeds or fails on its own. A change that keeps the same replicas still raises the
 * partition epoch, so that earlier requests become invalid. A degraded broker joins only an ISR
 * that needs it.
 *
 * @param leaving brokers on their way out of service; they must not return to the sets that they
 *   have left
 * @throws ApiError STALE_BROKER_EPOCH if the broker has registered again since
 */
export function changeIsr(
  image: MetadataImage,
  { nodeId, brokerEpoch, changes }: IsrRequest,
  leaving: ReadonlySet<NodeId> = new Set(),
): WriteResult<MetadataRecord, readonly ProtocolError[]> {
  if (image.brokers.get(nodeId)?.brokerEpoch !== brokerEpoch) {
    throw new ApiError(
      Errors.STALE_BROKER_EPOCH,
      `broker ${nodeId} comes with broker epoch ${brokerEpoch}, which is not its newest`,
    );
  }
  const records: MetadataRecord[] = [];
  const response = changes.map((change) => {
    const decided = decide(image, nodeId, change, leaving);
    if ('code' in decided) return decided;
    records.push(decided);
    return Errors.NONE;
  });
  return { records, response };
}

function decide(
  image: MetadataImage,
  leader: NodeId,
  { topicId, partition: index, partitionEpoch, followers }: IsrChange,
  leaving: ReadonlySet<NodeId>,
): PartitionChangeRecord | ProtocolError {
  const topic = image.topics.get(topicId);
  const partition = topic?.partitions[index];
  if (topic === undefined || partition === undefined) return Errors.UNKNOWN_TOPIC_ID;
  const { replicas, isr } = partition;
  if (partition.leader !== leader) return Errors.FENCED_LEADER_EPOCH;
  // This rules out an older leader epoch, too: every change of a partition raises its partition
  // epoch.
  if (partitionEpoch !== partition.partitionEpoch) return Errors.INVALID_UPDATE_VERSION;
  const wanted = replicas.filter(
    (node) => node === leader || followers.some(({ nodeId }) => nodeId === node),
  );
  const staying = wanted.filter((node) => isr.includes(node));
  const staysOut = (node: NodeId): boolean =>
    leaving.has(node) || isSpared(image, topic, partition, node, staying);
  for (const { nodeId, brokerEpoch } of followers) {
    if (!replicas.includes(nodeId)) return Errors.INVALID_REQUEST;
    const broker = image.brokers.get(nodeId);
    // Replicas that were in sync may stay, even if the leader does not know their broker epoch. A
    // broker that has registered again is no longer among them.
    const isSame =
      broker?.brokerEpoch === brokerEpoch ||
      (brokerEpoch === NO_BROKER_EPOCH && isr.includes(nodeId));
    if (!isActive(broker) || !isSame) return Errors.INELIGIBLE_REPLICA;
    if (staysOut(nodeId) && !isr.includes(nodeId)) return Errors.INELIGIBLE_REPLICA;
  }
  const changed = changePartition(image, topic, index, { isr: wanted, leader });
  return changed ?? renewPartition(topicId, index, partition);
}
