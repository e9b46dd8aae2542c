import type { NodeId } from '../../base/model/ids.ts';
import type { MetadataImage } from './image.ts';

/** How many replicas each node has, also of deleted topics that are not purged yet. */
export function replicaCounts({ topics }: MetadataImage): Map<NodeId, number> {
  const counts = new Map<NodeId, number>();
  for (const { partitions } of topics.values())
    for (const { replicas } of partitions)
      for (const node of replicas) counts.set(node, (counts.get(node) ?? 0) + 1);
  return counts;
}
