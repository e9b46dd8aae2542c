import type { NodeId } from '../../base/model/ids.ts';
import type { MetadataImage, PartitionImage, TopicImage } from './image.ts';
import { isMoving } from './partition-health.ts';
import { minInSyncOf } from './topic-safety.ts';

/**
 * Whether a replica belongs outside the ISR: it is degraded, and the partition does not need it. It
 * is needed if `others` are below the minimum, or if it is a target of a move that waits for no
 * healthy new replica. Leaders and the controller share this rule, so neither undoes the other.
 *
 * @param others the members on which the ISR can count without it
 */
export function isSpared(
  image: MetadataImage,
  topic: TopicImage,
  partition: PartitionImage,
  replica: NodeId,
  others: readonly NodeId[],
): boolean {
  const { degradedBrokers } = image;
  if (!degradedBrokers.has(replica)) return false;
  const holdsUpMove =
    isMoving(partition) &&
    !partition.removing.includes(replica) &&
    partition.adding.every((node) => others.includes(node) || degradedBrokers.has(node));
  return !holdsUpMove && others.length >= minInSyncOf(image, topic, partition);
}
