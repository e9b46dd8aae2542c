import { readSetting, type Setting } from '../../../base/config/setting.ts';
import { DEDUPLICATION_WINDOW } from '../../../base/model/deduplication.ts';
import { kindDefaults } from '../../../base/model/topic-kinds.ts';
import { topicLogDefaultSettings, topicLogSettings } from '../../log/topic-config.ts';
import { type MetadataImage, ownConfigsOf, type TopicImage } from '../../metadata/image.ts';
import type { ConfigChanges } from './config-changes.ts';
import { lengthOf, RETENTION } from './node-files.ts';

// The sender of a replacement may not know of a retention that it omits. So such a setting keeps
// its value if the reset would keep fewer records.

const NAMES = [...RETENTION, 'cleanupPolicy'] as const;
type Name = (typeof NAMES)[number];
type Configs = ReadonlyMap<string, string>;

function keepsMore(name: Name, own: string, reset: string): boolean {
  if (name !== 'cleanupPolicy') return lengthOf(own) > lengthOf(reset);
  const policyOf = (text: string) => readSetting(topicLogSettings.cleanupPolicy, text) ?? [];
  return policyOf(reset).some((each) => !policyOf(own).includes(each));
}

/** The default that holds without a dynamic one. */
function takenDefault({ topicDefaults }: MetadataImage, name: Name): string {
  const declared: Setting<unknown> = topicLogSettings[name];
  return topicDefaults.get(declared.key) ?? declared.format(declared.default);
}

/** Adds to a replacement those of the `kept` settings that it omits. */
function naming(change: ConfigChanges, own: Configs, kept: readonly string[]): ConfigChanges {
  if (!('replacement' in change)) return change;
  const omitted = kept.filter((key) => !change.replacement.some((each) => each.key === key));
  const added = omitted.map((key) => ({ key, value: own.get(key)! }));
  return { ...change, replacement: [...change.replacement, ...added] };
}

export function keepingTopicRetention(
  image: MetadataImage,
  topic: TopicImage,
  change: ConfigChanges,
): ConfigChanges {
  if (!('replacement' in change)) return change;
  const own = ownConfigsOf(topic);
  const resetOf = (name: Name): string =>
    kindDefaults(topic.kind).get(topicLogSettings[name].key) ??
    image.brokerConfigs.get(null)?.get(topicLogDefaultSettings[name].key) ??
    takenDefault(image, name);
  const longer = NAMES.flatMap((name) => {
    const { key } = topicLogSettings[name];
    return own.has(key) && keepsMore(name, own.get(key)!, resetOf(name)) ? key : [];
  });
  return naming(change, own, [
    ...longer,
    // A window ends a guarantee when it goes, and may have raised the retention.
    ...(own.has(DEDUPLICATION_WINDOW) ? [DEDUPLICATION_WINDOW] : []),
  ]);
}

/** @param own the dynamic settings that the change replaces */
export function keepingDefaultRetention(
  image: MetadataImage,
  own: Configs,
  change: ConfigChanges,
): ConfigChanges {
  const kept = NAMES.flatMap((name) => {
    const { key } = topicLogDefaultSettings[name];
    return own.has(key) && keepsMore(name, own.get(key)!, takenDefault(image, name)) ? key : [];
  });
  return naming(change, own, kept);
}
