import type { NodeId } from '../../../base/model/ids.ts';
import { isSpared } from '../../metadata/degraded-replicas.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { PartitionChangeRecord } from '../../metadata/metadata-records.ts';
import { changeEach } from './partition-changes.ts';

/**
 * Changes up to `limit` partitions so that they do not wait for degraded brokers. A healthy in-sync
 * replica leads, and degraded ones leave each ISR that does not need them.
 *
 * @param leaving brokers on their way out of service, which do not count as healthy
 */
export function avoidDegraded(
  image: MetadataImage,
  limit: number,
  leaving: ReadonlySet<NodeId>,
): PartitionChangeRecord[] {
  const isDegraded = (node: NodeId): boolean => image.degradedBrokers.has(node);
  const isHealthy = (node: NodeId): boolean =>
    !isDegraded(node) && !leaving.has(node) && isActive(image.brokers.get(node));
  return changeEach(
    image,
    (topic, partition) => {
      const { isr, leader } = partition;
      if (leader === null || !isr.some(isDegraded)) return undefined;
      const healthy = isr.filter(isHealthy);
      return {
        isr: isr.filter((node) => !isSpared(image, topic, partition, node, healthy)),
        leader: isHealthy(leader) ? leader : (healthy[0] ?? leader),
      };
    },
    { limit },
  );
}
