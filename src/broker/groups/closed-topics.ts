import { isBeingImported } from '../../metadata/backups.ts';
import { type MetadataImage, topicByName, topicState } from '../../metadata/image.ts';
import { Errors, type ProtocolError } from '../../model/errors.ts';
import type { TopicPartition } from '../../model/ids.ts';

// A topic is closed while a restore or an import fills it. Its offsets are final only when it opens.

export const TAKES_NO_OFFSETS: ProtocolError = {
  ...Errors.COORDINATOR_LOAD_IN_PROGRESS,
  message: 'a topic takes no offsets until "varve kafka import --finish" has opened it',
};

/**
 * Whether only the command that fills a topic may commit its offsets. That cannot hold for a restore:
 * up to `metadata.version` 6, its commits look like those of any tool.
 */
export const isReserved = (image: MetadataImage, topic: string): boolean =>
  isBeingImported(topicByName(image, topic));

/** The partitions of those topics that are closed. */
export const pendingInClosed = (
  image: MetadataImage,
  topics: readonly string[],
): { readonly partition: TopicPartition; readonly isPending: true }[] =>
  [...new Set(topics)].flatMap((topic) => {
    const found = topicByName(image, topic);
    if (topicState(found) !== 'restoring') return [];
    return found!.partitions.map((_, partition) => ({
      partition: { topic, partition },
      isPending: true,
    }));
  });
