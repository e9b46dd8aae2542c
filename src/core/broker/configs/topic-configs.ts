import { readSetting, type Setting } from '../../../base/config/setting.ts';
import { deduplicationDefaults, deduplicationWindowOf } from '../../../base/model/deduplication.ts';
import { activeCompression, COMPRESSION_ACTIVE } from '../../../base/model/topic-compression.ts';
import { kindDefaults } from '../../../base/model/topic-kinds.ts';
import { inertTopicSettings } from '../../log/inert-settings.ts';
import {
  settingsWithoutDefault,
  type TopicDefaults,
  topicLogDefaultSettings,
  topicLogSettings,
} from '../../log/topic-config.ts';
import { type MetadataImage, ownConfigsOf, type TopicImage } from '../../metadata/image.ts';
import { isTiered } from '../../metadata/tiers.ts';
import { MIN_IN_SYNC, minInSyncOf } from '../../metadata/topic-safety.ts';
import { logConfigOf } from '../../replication/dynamic-settings.ts';
import { type ConfigEntry, type ConfigSynonym, configTypeOf, shownValue } from './config-entry.ts';

/**
 * The settings of a topic, sorted by name.
 *
 * @param own the defaults that this broker was started with
 * @param keys empty for all settings
 */
export function describeConfigs(
  image: MetadataImage,
  topic: TopicImage,
  own: TopicDefaults,
  keys: readonly string[] = [],
): ConfigEntry[] {
  const isWanted = ({ key }: Setting<unknown>): boolean => keys.length === 0 || keys.includes(key);
  const names = Object.keys(topicLogDefaultSettings) as (keyof TopicDefaults)[];
  const kind = new Map([...kindDefaults(topic.kind), ...impliedByWindow(image, topic, own)]);
  const layers = { topic: ownConfigsOf(topic), kind };
  const withoutDefault = [...settingsWithoutDefault, ...Object.values(inertTopicSettings)]
    .filter(isWanted)
    .map((setting) =>
      setting.key === COMPRESSION_ACTIVE
        ? describeCompressionMark(topic)
        : describe(setting, layers, []),
    );
  return names
    .filter((name) => isWanted(topicLogSettings[name]))
    .map((name) => describe(topicLogSettings[name], layers, defaultsOf(name, image, own)))
    .map((entry) =>
      entry.name === topicLogSettings.segmentBytes.key && isTiered(topic)
        ? { ...entry, value: `${logConfigOf(image, topic.configs, own).config.segmentBytes}` }
        : entry,
    )
    .concat(withoutDefault)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Shown as a default, or tools that copy or reconcile a topic's own settings would trip over it. */
const describeCompressionMark = ({ configs }: TopicImage): ConfigEntry => ({
  ...describe(topicLogSettings.isCompressionActive, { topic: new Map(), kind: new Map() }, []),
  value: `${activeCompression(configs) !== undefined}`,
  isReadOnly: true,
});

function impliedByWindow(image: MetadataImage, { configs }: TopicImage, own: TopicDefaults) {
  const implied = new Map(deduplicationDefaults(configs));
  const windowMs = deduplicationWindowOf(configs);
  if (
    windowMs > 0 &&
    !configs.has('retention.ms') &&
    logConfigOf(image, configs, own).config.retentionMs === windowMs
  )
    implied.set('retention.ms', `${windowMs}`);
  return implied;
}

/** The defaults of a setting, the strongest first. */
function defaultsOf<Name extends keyof TopicDefaults>(
  name: Name,
  { topicDefaults, brokerConfigs }: MetadataImage,
  own: TopicDefaults,
): ConfigSynonym[] {
  const setting = topicLogDefaultSettings[name];
  const { key } = setting;
  const ofProgram = setting.format(setting.default);
  const ofBroker = topicDefaults.get(topicLogSettings[name].key) ?? setting.format(own[name]);
  const ofCluster = brokerConfigs.get(null)?.get(key);
  const synonyms: ConfigSynonym[] = [{ name: key, value: ofProgram, source: 'default' }];
  if (ofBroker !== ofProgram) synonyms.unshift({ name: key, value: ofBroker, source: 'broker' });
  if (ofCluster !== undefined) synonyms.unshift({ name: key, value: ofCluster, source: 'cluster' });
  return synonyms;
}

function describe(
  setting: Setting<unknown>,
  layers: Record<'topic' | 'kind', ReadonlyMap<string, string>>,
  defaults: readonly ConfigSynonym[],
): ConfigEntry {
  const { key } = setting;
  const own = (['topic', 'kind'] as const).flatMap((source): ConfigSynonym | [] => {
    const value = layers[source].get(key);
    return value === undefined ? [] : { name: key, value, source };
  });
  const synonyms = [...own, ...defaults].map((each) => ({
    ...each,
    value: shown(setting, each.value!),
  }));
  return {
    name: key,
    value: synonyms[0]?.value ?? shownValue(setting.format(setting.default)),
    type: configTypeOf(setting),
    source: synonyms[0]?.source ?? 'default',
    synonyms,
    isReadOnly: false,
    isSensitive: setting.isSecret,
    documentation: setting.doc,
  };
}

/** A value that cannot be read is shown as it is stored, so that the operator sees what to mend. */
function shown(setting: Setting<unknown>, text: string): string {
  const value = readSetting(setting, text);
  return value === undefined ? text : shownValue(setting.format(value));
}

/**
 * Gives the built-in minimum of in-sync replicas as it counts for this topic. Otherwise
 * `kafka-topics --under-min-isr-partitions` would list every healthy partition with one replica.
 */
export function withEffectiveMinimum(
  image: MetadataImage,
  topic: TopicImage,
  entry: ConfigEntry,
): ConfigEntry {
  const [first] = topic.partitions;
  if (entry.name !== MIN_IN_SYNC || entry.source !== 'default' || first === undefined) return entry;
  return { ...entry, value: `${minInSyncOf(image, topic, first)}` };
}
