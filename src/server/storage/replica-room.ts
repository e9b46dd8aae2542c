import { mostOpenedReplicas } from '../../base/model/fixed-costs.ts';
import type { NodeId } from '../../base/model/ids.ts';
import type { MetadataImage } from '../../core/metadata/image.ts';
import { replicaCounts } from '../../core/metadata/replica-counts.ts';

/**
 * Why a node would run out of memory if it opened its logs; undefined if it would not.
 *
 * @param limitBytes its budget in the heap
 */
export function whyReplicasDoNotFit(
  image: MetadataImage,
  nodeId: NodeId,
  limitBytes: number,
): string | undefined {
  const [count, most] = [replicaCounts(image).get(nodeId) ?? 0, mostOpenedReplicas(limitBytes)];
  if (count <= most) return undefined;
  return `node ${nodeId} has ${count} replicas of partitions, and memory for ${most} (state.heap.bytes); give it more memory`;
}
