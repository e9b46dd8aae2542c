import type { AnySettingGroup } from '../../base/config/parse-settings.ts';
import {
  readSetting,
  type Setting,
  type SettingGroup,
  setting,
} from '../../base/config/setting.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { activeCompression } from '../../base/model/topic-compression.ts';
import { tieredSegmentBytes } from '../log/tier-settings.ts';
import {
  type TopicLogConfig,
  topicLogConfig,
  topicLogDefaultSettings,
  topicLogSettings,
} from '../log/topic-config.ts';
import type { MetadataImage } from '../metadata/image.ts';

export const copyRateSetting: Setting<number> = setting.bytes({
  key: 'leader.replication.throttled.rate',
  default: 0,
  min: 0,
  doc: 'Most bytes of old records that this broker sends in a second to all replicas that are out of sync. Set it above the write rate of their partitions, or they never catch up. It never limits in-sync replicas, nor a partition with fewer than min.insync.replicas in sync. With 0, each step of about half a megabyte waits until the replica has flushed the one before.',
});

/** The limit for the moves that the controller begins by itself, unless a setting has another. */
export const AUTOMATIC_MOVE_RATE: number = 20 * 1024 ** 2;

/** Set only in the metadata. It may stay set: a broker that comes back is not held up by it. */
export const moveRateSetting: Setting<number> = setting.bytes({
  key: 'reassignment.throttled.rate',
  default: 0,
  min: 0,
  doc: 'Most bytes of old records that a broker sends in a second to the new replicas of partitions that move. For those it takes the place of leader.replication.throttled.rate, unless it is 0. While neither is set, automatic moves get 20 MiB.',
});

export interface TierRates {
  readonly copyBytesPerSecond: number;
  readonly fetchBytesPerSecond: number;
}

export const tierRateSettings: SettingGroup<TierRates> = {
  copyBytesPerSecond: setting.bytes({
    key: 'remote.log.manager.copy.max.bytes.per.second',
    default: 0,
    doc: 'Most bytes of records that this broker uploads in a second; 0 for no limit.',
  }),
  fetchBytesPerSecond: setting.bytes({
    key: 'remote.log.manager.fetch.max.bytes.per.second',
    default: 0,
    doc: 'Most bytes that this broker loads from the bucket for replays in a second. Loads of up to 128 KiB do not count, nor does the first MiB of a key. 0: no limit while the broker is not busy; a busy one slows down to 25 MiB, plus twice what it uploads.',
  }),
};

/** The settings that can change while brokers run. */
export const dynamicSettings: AnySettingGroup = {
  ...topicLogDefaultSettings,
  copyRateSetting,
  ...tierRateSettings,
};

/** What a broker derives from the settings of a topic. */
export interface DerivedConfig {
  readonly config: TopicLogConfig;
  /** Why settings cannot be parsed. The topic is out of service while this is not empty. */
  readonly problems: readonly string[];
}

/** The invalid value may be the one that keeps the records, so nothing is deleted or compacted. */
const KEEP_ALL: Partial<TopicLogConfig> = {
  cleanupPolicy: ['delete'],
  retentionMs: -1,
  retentionBytes: -1,
  durability: 'durable',
};

/**
 * The configuration of a topic. Its own settings count first, then the dynamic defaults, then those
 * that the cluster has taken from the settings of its nodes, then this node's own.
 */
export function logConfigOf(
  image: MetadataImage,
  configs: ReadonlyMap<string, string>,
  own: TopicLogConfig,
): DerivedConfig {
  const texts = new Map(image.topicDefaults);
  const dynamic = image.brokerConfigs.get(null);
  for (const [name, { key }] of Object.entries(topicLogDefaultSettings)) {
    const text = dynamic?.get(key);
    if (text !== undefined) texts.set(topicLogSettings[name as keyof TopicLogConfig].key, text);
  }
  for (const [key, text] of configs) texts.set(key, text);
  const problems: string[] = [];
  let config = topicLogConfig(own, texts, ({ key, message }) => {
    problems.push(configs.has(key) ? message : `the cluster's default for ${message}`);
  });
  if (config.compressionType !== 'producer' && activeCompression(configs) === undefined)
    config = Object.freeze({ ...config, compressionType: 'producer' });
  if (config.isTiered && !configs.has(topicLogSettings.segmentBytes.key))
    config = Object.freeze({ ...config, segmentBytes: tieredSegmentBytes(config) });
  if (problems.length === 0) return { config, problems };
  return { config: Object.freeze({ ...config, ...KEEP_ALL }), problems };
}

/** The defaults that decide which records a topic keeps. A restore carries them over. */
export function retentionDefaults(
  image: MetadataImage,
  own: TopicLogConfig,
): Record<string, string> {
  const { config } = logConfigOf(image, new Map(), own);
  return {
    'cleanup.policy': config.cleanupPolicy.join(),
    'retention.ms': `${config.retentionMs}`,
    'retention.bytes': `${config.retentionBytes}`,
  };
}

/** A broker's dynamic limit on the rate of copies, if it has a valid one. */
export function rateOf(
  rate: Setting<number>,
  { brokerConfigs }: MetadataImage,
  nodeId: NodeId,
): number | undefined {
  const { key } = rate;
  const text = brokerConfigs.get(nodeId)?.get(key) ?? brokerConfigs.get(null)?.get(key);
  return text === undefined ? undefined : readSetting(rate, text);
}
