import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { DEAD_LETTERS_SETTING } from '../../../base/model/topic-kinds.ts';
import { hasReservedPrefix, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import { queueOfDeadLetters } from '../../metadata/queue-index.ts';
import { hasRemoteRecords, isTiered } from '../../metadata/tiers.ts';
import type { WantedConfigs } from '../settings/config-changes.ts';

/** A new topic has no id yet. */
type Topic = Pick<TopicImage, 'name' | 'configs'> & Partial<Pick<TopicImage, 'topicId'>>;

/** Why the settings of a topic would not go with tiered storage after a change; null if they do. */
export function checkTieredConfigs(
  image: MetadataImage,
  topic: Topic,
  wanted: WantedConfigs = new Map(),
): Refusal | null {
  const configs = new Map(topic.configs);
  for (const [key, value] of wanted) configs.set(key, value ?? '');
  const isRemote = topic.topicId !== undefined && hasRemoteRecords(image, topic.topicId);
  if (!isTiered({ configs }) && !isRemote) return null;
  const changed = { ...topic, configs };
  const problem = isTiered(changed) ? whyNotTiered(image, changed) : whyNotLocal(image, changed);
  return problem === undefined ? null : refuse('INVALID_CONFIG', problem);
}

function whyNotTiered(image: MetadataImage, { name, configs }: Topic): string | undefined {
  const cannot = `${name} cannot have remote.storage.enable=true`;
  if (hasReservedPrefix(name)) return `${cannot}: it is an internal topic`;
  if (configs.get('cleanup.policy')?.includes('compact'))
    return `${cannot} together with cleanup.policy=compact: compaction does not reach the bucket`;
  if (configs.get(DEAD_LETTERS_SETTING) === 'true' || queueOfDeadLetters(image, name))
    return `${cannot}: it has dead letters, from which brokers must remove erased events`;
  if (configs.get('key.index') === 'events' && configs.get('remote.log.copy.disable') === 'true')
    return `${name} cannot have remote.log.copy.disable=true: the erase markers of an event store must reach the bucket; local.retention.ms=-1 keeps its events on the disks, too`;
  return undefined;
}

/** The bucket has records of the topic, and tiers are off or about to be. */
function whyNotLocal(image: MetadataImage, topic: Topic): string | undefined {
  const { name, topicId, configs } = topic;
  if (whyNotTiered(image, topic) !== undefined)
    return `the bucket still has records of ${name}; set remote.storage.enable=false alone, and make this change when "varve tier status" shows none`;
  const pointers = [...image.tiers.pointers.get(topicId!)!.values()];
  const isEvicted = pointers.some(({ startOffset, evictedTo }) => evictedTo > startOffset);
  const deletes = `remote.storage.enable=false deletes the records that only the bucket has of ${name}`;
  if (isEvicted && configs.get('key.index') === 'events')
    return `${deletes}, and a part of a history gives a wrong state; "varve events copy" fills a store without tiers`;
  if (!isTiered(image.topics.get(topicId!)!)) return undefined;
  if (isEvicted && configs.get('deletion.protection') === 'true')
    return `${deletes}, which has deletion.protection=true`;
  if (configs.get('remote.log.delete.on.disable') !== 'true')
    return `${deletes}; add remote.log.delete.on.disable=true to do that, or set remote.log.copy.disable=true to keep them and stop the uploads`;
  return undefined;
}
