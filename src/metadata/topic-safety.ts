import type { MetadataImage, PartitionImage, TopicImage } from './image.ts';

/** The number of replicas that must have a record before it is acknowledged. */
export const MIN_IN_SYNC = 'min.insync.replicas';
/** The default until the cluster has one of its own. */
const DEFAULT_MINIMUM = 2;

/**
 * How many replicas of a partition must be in sync; never more than it has. Only the metadata count
 * here, because all nodes must get the same result.
 */
export function minInSyncOf(
  { brokerConfigs, topicDefaults }: Pick<MetadataImage, 'brokerConfigs' | 'topicDefaults'>,
  { configs }: Pick<TopicImage, 'configs'>,
  { replicas, adding }: Pick<PartitionImage, 'replicas' | 'adding'>,
): number {
  const text =
    configs.get(MIN_IN_SYNC) ??
    brokerConfigs.get(null)?.get(MIN_IN_SYNC) ??
    topicDefaults.get(MIN_IN_SYNC);
  const minimum = text === undefined ? DEFAULT_MINIMUM : Number(text);
  // New replicas do not count before they have all records. So a topic with one replica still
  // accepts records while it gets more.
  return Math.min(minimum, replicas.length - adding.length);
}
