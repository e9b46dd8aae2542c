import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { type ConfigChanges, initialConfigs } from '../../controller/settings/config-changes.ts';
import type { NewTopic } from '../../controller/topics/create-topics.ts';
import { TopicConfigRules } from '../../controller/topics/topic-configs.ts';
import { topicLogSettings } from '../../log/topic-config.ts';
import { type MetadataImage, topicByName } from '../../metadata/image.ts';

// A table would ignore a retention, so Varve's API gives it none. Some tables have one, though, and
// Kafka's tools and restores copy it. A restore first rehearses that, with `force`.

const rules = new TopicConfigRules(topicLogSettings);

type Configs = ReadonlyMap<string, string>;

export function checkNewTable(
  image: MetadataImage,
  { name, configs, force }: NewTopic,
  validateOnly: boolean,
): Refusal | undefined {
  const isOfKafka = Array.isArray(configs);
  if (isOfKafka || (validateOnly && force) || topicByName(image, name)) return undefined;
  const given = initialConfigs(configs, rules);
  return 'error' in given ? undefined : checkRetention(given, new Map());
}

export function checkChangedTable(
  images: { readonly before: MetadataImage; readonly after: MetadataImage },
  change: ConfigChanges,
): Refusal | undefined {
  const [before, after] = [images.before, images.after].map((at) => topicByName(at, change.name));
  const isOfKafka = !('set' in change);
  return isOfKafka || !before || !after ? undefined : checkRetention(after.configs, before.configs);
}

function checkRetention(after: Configs, before: Configs): Refusal | undefined {
  if (after.get('key.index') !== 'table') return undefined;
  const key = ['retention.ms', 'retention.bytes'].find(
    (each) => ![undefined, '-1', before.get(each)].includes(after.get(each)),
  );
  if (key === undefined) return undefined;
  const detail = `a table cannot have ${key}: it keeps each value until its key is deleted. Delete old keys yourself, or use a topic with cleanup.policy=compact,delete`;
  return refuse('INVALID_CONFIG', detail);
}
