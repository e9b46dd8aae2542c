import { DEDUPLICATION_WINDOW, retentionCovering } from '../../../base/model/deduplication.ts';
import { COMPRESSION_ACTIVE, COMPRESSION_TYPE } from '../../../base/model/topic-compression.ts';
import { activatesCompression } from '../../../core/controller/topics/compressed-topics.ts';
import { retentionLoss } from '../../../core/log/retention-losses.ts';
import { topicLogDefaultSettings, topicLogSettings } from '../../../core/log/topic-config.ts';
import { type Promises, promisesOf } from '../../../tools/operations/impact.ts';
import type { Manifest, TopicBackup } from '../manifest.ts';
import type { Facts } from './inspect-target.ts';
import { relativesOf } from './live-topics.ts';
import { type SelectedTopic, topicWithId } from './selection.ts';

// The settings of a restored topic. It is never shorter-lived than it was, unless that is confirmed.

export type Configs = Readonly<Record<string, string>>;

export interface RestoredConfigs {
  /** Without those of `--config`. */
  readonly original: Configs;
  readonly configs: Configs;
  /** How the topic would keep fewer records than it has done. */
  readonly loss: string | undefined;
}

const LIMITS = [
  ['retentionMs', 'keptMs'],
  ['retentionBytes', 'keptBytes'],
  ['minCompactionLagMs', 'replacedMs'],
  ['deleteRetentionMs', 'tombstonesMs'],
] as const;

const limitText = (limit: number): string => (Number.isFinite(limit) ? `${limit}` : '-1');

const promisesWith = (defaults: Configs, own: Configs): Promises =>
  promisesOf(new Map(Object.entries({ ...defaults, ...own })));

export function restoredConfigs(facts: Facts, topic: SelectedTopic): RestoredConfigs {
  const { selection, cluster, options } = facts;
  const { around, manifest } = selection;
  const inCluster = (own: Configs): Promises => promisesWith(cluster.topicDefaults, own);
  const saved = originalConfigs(topic.backup, around?.before ?? around?.after ?? manifest, cluster);
  const states = [inCluster(saved), ...(options.revives ? [] : laterPromises(facts, topic))];
  const original: Record<string, string> = { ...saved };
  for (const [name, limit] of LIMITS) {
    const { key } = topicLogSettings[name];
    const longest = Math.max(...states.map((state) => state[limit]));
    if (longest === states[0]![limit]) continue;
    delete original[key];
    // The restore of a cluster may change its defaults.
    if (options.topic === undefined || inCluster(original)[limit] !== longest)
      original[key] = limitText(longest);
  }
  const configs = withGivenConfigs(original, options.configs);
  const loss = states.map((state) => retentionLoss(state, inCluster(configs))).findLast(Boolean);
  return { original, configs, loss: loss && `topic ${topic.name} ${loss}` };
}

/** The dynamic settings of all brokers, without a default retention that has become longer. */
export function restoredSettings({ selection: { manifest }, newest }: Facts): Configs {
  const settings: Record<string, string> = { ...manifest.settings };
  if (newest === undefined) return settings;
  const [was, is] = [manifest, newest].map((each) => promisesWith(each.topicDefaults, {}));
  for (const [name, limit] of LIMITS) {
    const { key } = topicLogDefaultSettings[name];
    if (is![limit] > was![limit] && (key in settings || key in newest.settings))
      settings[key] = limitText(is![limit]);
  }
  return settings;
}

/** What the topic has kept after its backup: in the newest one, and in this cluster. */
function laterPromises({ selection, newest, cluster }: Facts, topic: SelectedTopic): Promises[] {
  const { image, topicDefaults } = cluster;
  const { topicId, name, configs } = topic.backup;
  const last = newest ?? selection.manifest;
  const inLast = topicWithId(last, topicId)?.configs;
  const present = relativesOf(image, topic)
    .map((each) => each.topic)
    .filter((each) => each.topicId === topicId || (each.deletion ?? each).name === name)
    .map((each) => Object.fromEntries(each.configs));
  // Its own cluster may have raised a default since.
  if (last.clusterId === image.cluster?.clusterId) present.unshift(inLast ?? configs);
  return [
    ...(inLast ? [promisesWith(last.topicDefaults, inLast)] : []),
    ...present.map((own) => promisesWith(topicDefaults, own)),
  ];
}

/** Another default for retention or compaction would delete records that the original kept. */
export function originalConfigs(
  { configs }: TopicBackup,
  manifest: Manifest,
  cluster: { readonly topicDefaults: Configs },
): Configs {
  const inherited = Object.entries(manifest.topicDefaults).filter(
    ([key, value]) => cluster.topicDefaults[key] !== value,
  );
  const windowMs = Number(configs[DEDUPLICATION_WINDOW] ?? 0);
  const inForce = inherited.map(([key, value]) => [
    key,
    key === 'retention.ms' && windowMs > 0
      ? `${retentionCovering(windowMs, Number(value))}`
      : value,
  ]);
  return { ...Object.fromEntries(inForce), ...configs };
}

/** Adds the settings of `--config`. Unlike those of the backup, they count as set now. */
export function withGivenConfigs(original: Configs, given: Configs = {}): Configs {
  const type = given[COMPRESSION_TYPE];
  if (type === undefined) return { ...original, ...given };
  const { [COMPRESSION_ACTIVE]: _, ...unmarked } = original;
  const mark = activatesCompression(type) && { [COMPRESSION_ACTIVE]: 'true' };
  return { ...unmarked, ...given, ...mark };
}
