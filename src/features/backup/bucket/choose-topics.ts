import { nameList } from '../../../base/model/name-list.ts';
import { counted, sizeText, utcText } from '../../../base/model/quantities.ts';
import { VarveError } from '../../../client/errors.ts';
import { describeTopic, type TopicDescription } from '../../tiers/format/topic-description.ts';
import type { Snapshot } from '../cluster.ts';
import { BackupError } from '../errors.ts';
import type { Warn } from '../restore/inspect-target.ts';
import { isFromBucket, type RestoreOptions } from '../restore/options.ts';
import { partitionCountOf, type StoredTopic } from './stored-topics.ts';

export interface ChosenTopic extends StoredTopic {
  /** The name that it gets. */
  readonly name: string;
  /** Its description, or else that of the topic which a backup has restored from it. */
  readonly original: TopicDescription | undefined;
}

/** Decides which topics of a bucket are restored, and under which names. */
export function chooseTopics(
  stored: readonly StoredTopic[],
  cluster: Snapshot,
  { topic: wanted, as }: RestoreOptions,
  warn: Warn,
): ChosenTopic[] {
  const all = stored.map((topic) => {
    const original = topic.description ?? describeHeir(cluster, topic);
    return { ...topic, original, name: original?.name ?? '' };
  });
  const isDeleted = ({ description }: ChosenTopic): boolean => description?.state === 'deleted';
  const named = all.filter(({ name }) => name !== '');
  // Of several topics with one name, the last that is not deleted has it.
  const byName = new Map(
    named
      .toSorted((a, b) => Number(isDeleted(b)) - Number(isDeleted(a)))
      .map((each) => [each.name, each]),
  );
  const one = all.find(({ topicId }) => topicId === wanted) ?? byName.get(wanted ?? '');
  if (one !== undefined) {
    const name = as ?? one.name;
    if (name !== '') return [{ ...one, name }];
    throw new BackupError(`the bucket has no name for topic ${wanted}; give one with --as`);
  }
  const chosen = new Set(byName.values().filter((each) => !isDeleted(each)));
  for (const topic of all) if (!chosen.has(topic)) warn(leftOutText(topic));
  if (wanted !== undefined)
    throw new VarveError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `the bucket has no topic ${wanted}, only ${nameList(all.map(({ name, topicId }) => name || topicId))}`,
    );
  if (chosen.size === 0)
    throw new BackupError(
      'all topics of the bucket are deleted or have no name; choose one with --topic ID --as NAME',
    );
  return [...chosen].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function describeHeir(
  { image, topicDefaults }: Snapshot,
  { topicId }: StoredTopic,
): TopicDescription | undefined {
  const heir = [...image.topics.values()].find(
    ({ restore }) => restore?.origins[0]?.topicId === topicId && !isFromBucket(restore.source),
  );
  const description = heir && describeTopic(image, heir, topicDefaults);
  return description && { ...description, origins: description.origins.slice(1) };
}

function leftOutText(topic: ChosenTopic): string {
  const { topicId, name, bytes, modifiedMs } = topic;
  const size = `${counted(partitionCountOf(topic), 'partition')}, ${sizeText(bytes)}, last written ${utcText(modifiedMs)}`;
  const what =
    name === ''
      ? `a topic without a name (${size}), which is from below metadata.version 7, purged, or no longer tiered`
      : `the deleted topic ${name} (${size})`;
  return `the restore leaves out ${what}; --topic ${topicId} --as NAME restores it`;
}
