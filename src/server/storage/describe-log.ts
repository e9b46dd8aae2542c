import { isHiddenName, topicIdIn } from '../../base/model/hidden-name.ts';
import type { TopicId, TopicPartition } from '../../base/model/ids.ts';
import type { TopicLogConfig } from '../../core/log/topic-config.ts';
import type { MetadataImage, TopicImage } from '../../core/metadata/image.ts';
import { firstLeaderEpoch } from '../../core/metadata/recovery-gaps.ts';
import { logConfigOf } from '../../core/replication/dynamic-settings.ts';

/**
 * Gives the topic settings for a log that was found on disk, or the reason why the metadata have
 * none.
 */
export function describeLog(
  image: MetadataImage,
  { topic, partition }: TopicPartition,
  topicId: TopicId,
  defaults: TopicLogConfig,
): TopicLogConfig | 'deleted' | 'unknown' {
  const known = image.topics.get(topicId);
  if (known !== undefined && hasHadName(known, topic)) {
    // The partition was added in metadata that a recovery has lost.
    if (partition >= known.partitions.length && firstLeaderEpoch(known) > 0) return 'unknown';
    return logConfigOf(image, known.configs, defaults).config;
  }
  return image.removedTopics.has(topicId) ? 'deleted' : 'unknown';
}

/**
 * A folder keeps an earlier name if its broker was down when the topic was deleted or undeleted.
 */
const hasHadName = ({ topicId, name, formerNames }: TopicImage, folder: string): boolean =>
  folder === name ||
  (isHiddenName(folder) && topicIdIn(folder) === topicId) ||
  formerNames?.includes(folder) === true;
