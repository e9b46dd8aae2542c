import type { AnySettingGroup, GivenSettings } from '../base/config/parse-settings.ts';
import { SettingError } from '../base/config/setting.ts';
import { type SettingValue, settingValues } from '../base/config/setting-values.ts';
import { accessSettings } from '../core/access/access-config.ts';
import { controllerSettings } from '../core/controller/controller-config.ts';
import { topicLogDefaultSettings } from '../core/log/topic-config.ts';
import { quorumSettings } from '../core/quorum/quorum-config.ts';
import { allSettings } from './all-settings.ts';

/** The setting `key` must not be larger than the setting `limit`. */
interface Rule {
  readonly key: string;
  readonly limit: string;
  /** The trouble that the rule prevents. */
  readonly else: string;
}

const HEARTBEATS: Rule = {
  key: 'broker.heartbeat.interval.ms',
  limit: 'broker.session.timeout.ms',
  else: 'the broker would be fenced between two heartbeats; a fifth of it is usual',
};

const largestBatch = (limit: string, otherwise: string): Rule => ({
  key: 'message.max.bytes',
  limit,
  else: otherwise,
});

const batches: readonly Rule[] = [
  largestBatch('log.segment.bytes', 'no segment takes such a batch'),
  largestBatch('log.unwritten.max.bytes', 'such a batch is always answered BROKER_OVERLOADED'),
  largestBatch('grpc.message.max.bytes', 'gRPC clients cannot send such a batch'),
  largestBatch('socket.request.max.bytes', 'Kafka clients cannot send such a batch'),
];

const ruledKeys = new Set([HEARTBEATS, ...batches].flatMap(({ key, limit }) => [key, limit]));
/** The settings that a rule names, each as a group of its own. */
const ruled: readonly AnySettingGroup[] = Object.values<AnySettingGroup>(allSettings)
  .flatMap((group) => Object.values(group))
  .filter(({ key }) => ruledKeys.has(key))
  .map((setting) => ({ setting }));

/**
 * Checks settings against each other. Returns a warning for each combination that is allowed, but
 * useless.
 *
 * @throws SettingError if a node of a cluster could not stay in service with them
 */
export function checkTogether(given: GivenSettings, hasPeers: boolean): string[] {
  const values = new Map(settingValues(ruled, given).map((each) => [each.declared.key, each]));
  const numberOf = (key: string): number => Number(values.get(key)!.value);
  const problemOf = ({ key, limit, else: otherwise }: Rule): string =>
    `${described(values.get(key)!)} does not fit ${limit}, which is ${described(values.get(limit)!)}: ${otherwise}`;
  if (hasPeers && numberOf(HEARTBEATS.key) >= numberOf(HEARTBEATS.limit)) {
    const source = given.get(HEARTBEATS.key) ?? given.get(HEARTBEATS.limit);
    const origin = typeof source === 'object' ? source.origin : undefined;
    throw new SettingError(HEARTBEATS.key, problemOf(HEARTBEATS), origin);
  }
  return batches
    .filter(({ key, limit }) => numberOf(key) > numberOf(limit))
    .map((rule) => `${rule.key}: ${problemOf(rule)}`);
}

const described = ({ declared, value }: SettingValue): string =>
  declared.describe(declared.parse(value));

/**
 * The settings that nodes tell each other, by key. They should be equal on all. An upgrade takes
 * the cluster's topic defaults and mode from them.
 */
export function sharedSettings(given: GivenSettings): ReadonlyMap<string, string> {
  const { electionTimeoutMs, heartbeatIntervalMs } = quorumSettings;
  const timing = { electionTimeoutMs, heartbeatIntervalMs };
  const groups = [
    controllerSettings,
    topicLogDefaultSettings,
    timing,
    { mode: accessSettings.mode },
  ];
  return new Map(settingValues(groups, given).map(({ declared, value }) => [declared.key, value]));
}
