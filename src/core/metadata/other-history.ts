import type { MetadataImage } from './image.ts';
import { REMOVED_TOPICS_LIMIT } from './removed-topics.ts';

/**
 * Whether an image of a later position cannot have come from `image` by further changes. Copies of
 * the voters that have elected a leader of their own make such images.
 */
export function hasDiverged(image: MetadataImage, later: MetadataImage): boolean {
  // A recovered cluster has another history on purpose, and a new id that says so.
  if (later.cluster?.clusterId !== image.cluster?.clusterId) return false;
  return hasOtherRegistrations(image, later) || lacksChanges(image, later);
}

/** Each start of a broker leaves a random id at a position of the log. */
const hasOtherRegistrations = (image: MetadataImage, later: MetadataImage): boolean =>
  [...later.brokers.values()].some(({ nodeId, brokerEpoch, incarnationId }) => {
    if (brokerEpoch >= image.position) return false;
    const known = image.brokers.get(nodeId);
    return known?.brokerEpoch !== brokerEpoch || known.incarnationId !== incarnationId;
  });

function lacksChanges(
  image: MetadataImage,
  { topics, removedTopics, nextProducerId }: MetadataImage,
): boolean {
  if (nextProducerId < image.nextProducerId) return true;
  if ([...image.removedTopics].some((id) => topics.has(id))) return true;
  return [...image.topics.values()].some(({ topicId, partitions }) => {
    const later = topics.get(topicId)?.partitions;
    if (later === undefined)
      return !removedTopics.has(topicId) && removedTopics.size < REMOVED_TOPICS_LIMIT;
    return partitions.some(
      ({ partitionEpoch }, at) => (later[at]?.partitionEpoch ?? -1) < partitionEpoch,
    );
  });
}
