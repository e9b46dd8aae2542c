import type { AnySettingGroup } from '../config/parse-settings.ts';
import { type Setting, setting } from '../config/setting.ts';
import {
  type TopicLogConfig,
  topicLogConfig,
  topicLogDefaultSettings,
} from '../log/topic-config.ts';
import type { MetadataImage } from '../metadata/image.ts';
import type { NodeId } from '../model/ids.ts';

export const copyRateSetting: Setting<number> = setting.bytes({
  key: 'leader.replication.throttled.rate',
  default: 0,
  min: 0,
  doc: 'Most bytes of old records that this broker sends in a second, all together, to replicas that are not in sync: new ones, and those that have to catch up. Give more than is written to their partitions, or they never do. Nobody else is held back, and nobody at all while fewer than min.insync.replicas are in sync. With 0, each step of about half a megabyte waits until the replica has flushed the one before.',
});

/** The settings that can change while brokers run. */
export const dynamicSettings: AnySettingGroup = { ...topicLogDefaultSettings, copyRateSetting };

/** The defaults for topics: dynamic ones first, then those of the controller, then this node's own. */
export function topicDefaultsOf(image: MetadataImage, own: TopicLogConfig): TopicLogConfig {
  const shared = topicLogConfig(own, image.topicDefaults);
  const dynamic = image.brokerConfigs.get(null);
  return dynamic === undefined ? shared : topicLogConfig(shared, dynamic, topicLogDefaultSettings);
}

/** The dynamic limit of a broker for copies, if it has one. */
export function copyRateOf({ brokerConfigs }: MetadataImage, nodeId: NodeId): number | undefined {
  const { key } = copyRateSetting;
  const text = brokerConfigs.get(nodeId)?.get(key) ?? brokerConfigs.get(null)?.get(key);
  return text === undefined ? undefined : copyRateSetting.parse(text);
}
