import type { TopicId } from '../../../base/model/ids.ts';
import { DEAD_LETTERS_SETTING, type TopicKind } from '../../../base/model/topic-kinds.ts';
import { type MetadataImage, ownConfigsOf, type TopicImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { inferKind } from '../../metadata/topic-kinds.ts';

/** Gives a topic its own settings and its kind. */
export function settingRecords(
  topicId: TopicId,
  kind: TopicKind | undefined,
  own: ReadonlyMap<string, string>,
): MetadataRecord[] {
  const records: MetadataRecord[] = kind ? [{ type: 'topic-kind', topicId, kind }] : [];
  for (const [key, value] of own) records.push({ type: 'topic-config', topicId, key, value });
  return records;
}

/** Gives an existing topic a kind, unless it has one. Its own settings stay. */
export function adopt(topic: TopicImage, kind: TopicKind): MetadataRecord[] {
  if (topic.kind !== undefined) return [];
  const own = [...ownConfigsOf(topic)].filter(([key]) => key !== DEAD_LETTERS_SETTING);
  return settingRecords(topic.topicId, kind, new Map(own));
}

/** Replaces the defaults that a topic has stored with the kind from which they follow. */
export function recognizeKind(image: MetadataImage, topic: TopicImage): MetadataRecord[] {
  const kind = inferKind(image, topic);
  return kind === undefined ? [] : [{ type: 'topic-kind', topicId: topic.topicId, kind }];
}
