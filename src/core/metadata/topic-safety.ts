import type { MetadataImage, PartitionImage, TopicImage } from './image.ts';

/** The number of replicas that must have a record before it is acknowledged. */
export const MIN_IN_SYNC = 'min.insync.replicas';
/** The default until the cluster has one of its own. */
const DEFAULT_MINIMUM = 2;

type Defaults = Pick<MetadataImage, 'brokerConfigs' | 'topicDefaults'>;

/** Only the metadata count here, because all nodes must get the same result. */
const settingOf = (
  image: Defaults,
  topic: Pick<TopicImage, 'configs'>,
  key: string,
): string | undefined =>
  topic.configs.get(key) ?? image.brokerConfigs.get(null)?.get(key) ?? image.topicDefaults.get(key);

/** Whether the controller may by itself elect a replica that lacks records. */
export const allowsUncleanElection = (
  image: Defaults,
  topic: Pick<TopicImage, 'configs'>,
): boolean => settingOf(image, topic, 'unclean.leader.election.enable') === 'true';

/** How many replicas of a partition must be in sync; never more than it has. */
export function minInSyncOf(
  image: Defaults,
  topic: Pick<TopicImage, 'configs'>,
  { replicas, adding }: Pick<PartitionImage, 'replicas' | 'adding'>,
): number {
  const text = settingOf(image, topic, MIN_IN_SYNC);
  // A value that cannot be read asks for all replicas.
  const minimum = text === undefined ? DEFAULT_MINIMUM : Number(text) || replicas.length;
  // New replicas do not count before they have all records. So a topic with one replica still
  // accepts records while it gets more.
  return Math.min(minimum, replicas.length - adding.length);
}
