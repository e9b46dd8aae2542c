import { type MetadataImage, topicByName } from './image.ts';
import type { MetadataRecord } from './metadata-records.ts';

/** The closed topic in which a standby keeps files of its backup. It is also its `restore.source`. */
export const STANDBY_FILES_TOPIC = '__standby_files';

export function standbyFilesRemoval(image: MetadataImage): MetadataRecord[] {
  const topic = topicByName(image, STANDBY_FILES_TOPIC);
  const isOwn = topic?.restore?.source === STANDBY_FILES_TOPIC;
  return isOwn ? [{ type: 'remove-topic', topicId: topic.topicId }] : [];
}
