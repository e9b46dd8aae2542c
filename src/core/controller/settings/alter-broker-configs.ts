import { type AnySettingGroup, hintFor } from '../../../base/config/parse-settings.ts';
import { type Setting, setting } from '../../../base/config/setting.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { type Refusal, refuse, withFacts } from '../../../base/model/refusal.ts';
import { accessSettings } from '../../access/access-config.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import {
  copyRateSetting,
  dynamicSettings,
  moveRateSetting,
  tierRateSettings,
} from '../../replication/dynamic-settings.ts';
import { cordonSetting } from '../brokers/cordon.ts';
import type { ChangePlan } from '../change-plan.ts';
import { repairSettings } from '../repair/repair-config.ts';
import type { ChangedTopic } from '../topics/change-topics.ts';
import { shortened, shownKey, TopicConfigRules } from '../topics/topic-configs.ts';
import { followMinimum } from '../topics/topic-defaults.ts';
import { type ConfigChanges, wantedConfigs } from './config-changes.ts';
import { takeNodeFile } from './node-files.ts';
import { keepingDefaultRetention } from './omitted-retention.ts';

/** `kafka-reassign-partitions --throttle` sets it beside the leader's rate. */
const followerRateSetting = setting.bytes({
  key: 'follower.replication.throttled.rate',
  default: Number.MAX_SAFE_INTEGER,
  doc: `No effect: leaders limit copies, by ${copyRateSetting.key}.`,
});

/** Settings that exist only in the metadata, never in a node's startup settings. */
export const metadataOnlySettings: readonly Setting<unknown>[] = [
  cordonSetting,
  followerRateSetting,
  moveRateSetting,
];

/** The settings in which brokers may differ. */
const keysOfOneBroker = [
  copyRateSetting,
  ...Object.values(tierRateSettings),
  ...metadataOnlySettings,
].map(({ key }) => key);

/** All settings of brokers that the metadata can hold. */
export const alterableSettings: AnySettingGroup = {
  ...dynamicSettings,
  cordonSetting,
  followerRateSetting,
  moveRateSetting,
  ...repairSettings,
  accessMode: accessSettings.mode,
};

const keys = Object.values(alterableSettings).map(({ key }) => key);

class BrokerConfigRules extends TopicConfigRules {
  override checkKey(key: string): Refusal | null {
    if (keys.includes(key)) return null;
    const remedy = `only defaults for topics, ${accessSettings.mode.key}, ${repairSettings.repairMode.key} and its delay, ${copyRateSetting.key}, ${moveRateSetting.key}, the rates of remote.log.manager and ${cordonSetting.key} can, other settings need a restart${hintFor(key, keys)}`;
    const detail = `${shownKey(key)} cannot change while a broker runs: ${remedy}`;
    return withFacts(refuse('INVALID_REQUEST', detail), 'static-setting', shortened(key), remedy);
  }
}

const rules = new BrokerConfigRules(alterableSettings);

/**
 * Changes dynamic settings. As in Kafka, a name is the id of a broker, or empty for all brokers.
 */
export function alterBrokerConfigs(
  plan: ChangePlan,
  changes: readonly ConfigChanges[],
): ChangedTopic[] {
  const results = changes.map((change) => {
    const { name } = change;
    const error = alter(plan, change);
    return error === null ? { name } : { name, error };
  });
  followMinimum(plan);
  return results;
}

function alter(plan: ChangePlan, change: ConfigChanges): Refusal | null {
  const { brokers, brokerConfigs } = plan.image;
  const nodeId = change.name === '' ? null : (Number(change.name) as NodeId);
  if (nodeId !== null && brokers.get(nodeId)?.nodeId.toString() !== change.name) {
    return refuse('INVALID_REQUEST', `the cluster has no broker ${shownKey(change.name)}`);
  }
  const configs = brokerConfigs.get(nodeId) ?? new Map<string, string>();
  const wanted = wantedConfigs(
    keepingDefaultRetention(plan.image, configs, change),
    configs,
    rules,
  );
  if ('error' in wanted) return wanted;
  const records: MetadataRecord[] = [];
  for (const [key, value] of wanted) {
    if ((configs.get(key) ?? null) === value) continue;
    if (nodeId === null && key === cordonSetting.key) {
      return refuse(
        'INVALID_CONFIG',
        `${key} is a setting of one broker: name it with --node or --entity-name`,
      );
    }
    if (nodeId !== null && !keysOfOneBroker.includes(key)) {
      const detail = `${key} must be the same for all ${key === accessSettings.mode.key || key.startsWith(repairSettings.repairMode.key) ? 'brokers' : 'replicas'}: set it for all brokers (without --node, or with --entity-default)`;
      return refuse('INVALID_CONFIG', detail);
    }
    records.push({ type: 'broker-config', nodeId, key, value });
  }
  const mode = configs.get(accessSettings.mode.key);
  const refusal = plan.add(records);
  // Only an explicit value lowers the mode.
  if (refusal === null && mode !== undefined && wanted.get(accessSettings.mode.key) === null)
    takeNodeFile(plan, new Map([[accessSettings.mode.key, mode]]));
  return refusal;
}
