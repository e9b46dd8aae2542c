import { readSetting } from '../config/setting.ts';
import {
  type TopicLogConfig,
  topicLogDefaultSettings,
  topicLogSettings,
} from '../log/topic-config.ts';
import type { MetadataImage, TopicImage } from '../metadata/image.ts';
import { type ConfigEntry, type ConfigSynonym, configTypeOf, shownValue } from './config-entry.ts';

/** All settings of a topic, sorted by name. `own` has the defaults that this broker was started with. */
export function describeConfigs(
  image: MetadataImage,
  topic: TopicImage,
  own: TopicLogConfig,
): ConfigEntry[] {
  const names = Object.keys(topicLogSettings) as (keyof TopicLogConfig)[];
  return names
    .map((name) => describe(name, image, topic, own))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function describe<Name extends keyof TopicLogConfig>(
  name: Name,
  { topicDefaults, brokerConfigs }: MetadataImage,
  topic: TopicImage,
  own: TopicLogConfig,
): ConfigEntry {
  const setting = topicLogSettings[name];
  const { key, default: builtIn } = topicLogDefaultSettings[name];
  // A value that cannot be read is shown as it is stored, so that the operator sees what to mend.
  const shown = (text: string): string => {
    const value = readSetting(setting, text);
    return value === undefined ? text : shownValue(setting.format(value));
  };
  const ofProgram = shown(setting.format(builtIn));
  const ofBroker = shown(topicDefaults.get(setting.key) ?? setting.format(own[name]));
  const ofCluster = brokerConfigs.get(null)?.get(key);
  const ofTopic = topic.configs.get(setting.key);
  const synonyms: ConfigSynonym[] = [{ name: key, value: ofProgram, source: 'default' }];
  if (ofBroker !== ofProgram) synonyms.unshift({ name: key, value: ofBroker, source: 'broker' });
  if (ofCluster !== undefined) {
    synonyms.unshift({ name: key, value: shown(ofCluster), source: 'cluster' });
  }
  if (ofTopic !== undefined) {
    synonyms.unshift({ name: setting.key, value: shown(ofTopic), source: 'topic' });
  }
  return {
    name: setting.key,
    value: synonyms[0]!.value!,
    type: configTypeOf(setting),
    source: synonyms[0]!.source,
    synonyms,
    isReadOnly: false,
    isSensitive: setting.isSecret,
    documentation: setting.doc,
  };
}
