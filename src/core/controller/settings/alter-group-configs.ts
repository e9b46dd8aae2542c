import { hintFor } from '../../../base/config/parse-settings.ts';
import { readSetting, type Setting, setting } from '../../../base/config/setting.ts';
import { ApiError } from '../../../base/model/errors.ts';
import { type Refusal, refusalOf, refuse } from '../../../base/model/refusal.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import type { ChangePlan, DecisionContext } from '../change-plan.ts';
import type { ChangedTopic } from '../topics/change-topics.ts';
import { TopicConfigRules, unknownSetting } from '../topics/topic-configs.ts';
import { checkTopicName } from '../topics/topic-name.ts';
import { type ConfigChanges, wantedConfigs } from './config-changes.ts';
import { shareSettings } from './share-settings.ts';

/** Limited because every node keeps group settings in memory, and they outlive their groups. */
const MAX_GROUPS = 100_000;
const MAX_GROUP_ID = 1_024;

const heartbeatMs = setting.ms({
  key: 'consumer.heartbeat.interval.ms',
  default: 5_000,
  min: 100,
  max: 600_000,
  doc: 'How often members of this group tell that they are there, by the newer protocol (KIP-848).',
});

const sessionTimeoutMs = setting.ms({
  key: 'consumer.session.timeout.ms',
  default: 45_000,
  min: 1_000,
  max: 1_800_000,
  doc: 'How long a member of this group may be silent, by the newer protocol (KIP-848).',
});

const assignmentMs = setting.int({
  key: 'consumer.assignment.interval.ms',
  default: 0,
  doc: 'No effect: a group gets a new assignment as soon as it needs one.',
});

/** The settings of one group. A broker's setting of the same key after `group.` is the default. */
export const ownGroupSettings: readonly Setting<unknown>[] = [
  assignmentMs,
  heartbeatMs,
  sessionTimeoutMs,
  ...Object.values(shareSettings),
].sort((a, b) => (a.key < b.key ? -1 : 1));

const keys = ownGroupSettings.map(({ key }) => key);

class GroupConfigRules extends TopicConfigRules {
  override checkKey(key: string): Refusal | null {
    if (keys.includes(key)) return null;
    const hint = hintFor(key, keys) || `; it has ${keys.join(', ')}`;
    return unknownSetting('group', key, hint);
  }
}

const rules = new GroupConfigRules(Object.fromEntries(ownGroupSettings.entries()));

/** How often members of a group send heartbeats, and how long they may be silent. */
export interface GroupTimes {
  readonly heartbeatMs: number;
  readonly sessionTimeoutMs: number;
}

/** The times of a group: its own, and the broker's for the rest. */
export function groupTimes(
  image: MetadataImage,
  groupId: string,
  defaults: GroupTimes,
): GroupTimes {
  const configs = image.groupConfigs.get(groupId);
  if (configs === undefined) return defaults;
  const session = ownValue(configs, sessionTimeoutMs) ?? defaults.sessionTimeoutMs;
  const heartbeat = ownValue(configs, heartbeatMs) ?? defaults.heartbeatMs;
  // The controller does not know the defaults of brokers, so it cannot refuse every pair that does
  // not fit.
  const fitting = heartbeat < session ? heartbeat : Math.ceil(session / 3);
  return { heartbeatMs: fitting, sessionTimeoutMs: session };
}

const ownValue = (
  configs: ReadonlyMap<string, string | null>,
  declared: Setting<number>,
): number | undefined => {
  const text = configs.get(declared.key);
  return typeof text === 'string' ? readSetting(declared, text) : undefined;
};

/**
 * Changes settings of groups. A group need not exist yet.
 *
 * @param context may be missing while the cluster can have no queues
 */
export const alterGroupConfigs = (
  plan: ChangePlan,
  changes: readonly ConfigChanges[],
  context?: DecisionContext,
): ChangedTopic[] =>
  changes.map((change) => {
    const { name } = change;
    const error = alter(plan, change, context);
    return error === null ? { name } : { name, error };
  });

function alter(plan: ChangePlan, change: ConfigChanges, context?: DecisionContext): Refusal | null {
  const { name: groupId } = change;
  const { groupConfigs } = plan.image;
  if (groupId.length === 0 || groupId.length > MAX_GROUP_ID) {
    return refuse(
      'INVALID_REQUEST',
      `a group id has 1 to ${MAX_GROUP_ID} characters, not ${groupId.length}`,
    );
  }
  const configs = groupConfigs.get(groupId) ?? new Map<string, string>();
  const wanted = wantedConfigs(change, configs, rules);
  if ('error' in wanted) return wanted;
  const records = [...wanted]
    .filter(([key, value]) => (configs.get(key) ?? null) !== value)
    .map(([key, value]): MetadataRecord => ({ type: 'group-config', groupId, key, value }));
  const queue = plan.image.queues.get(groupId);
  if (records.length === 0 && queue === undefined) return null;
  if (records.length > 0 && configs.size === 0 && groupConfigs.size >= MAX_GROUPS) {
    return refuse(
      'POLICY_VIOLATION',
      `at most ${MAX_GROUPS} groups can have settings; delete those of groups that are gone`,
    );
  }
  const after = new Map([...configs, ...wanted]);
  for (const { heartbeatMs: beat, sessionTimeoutMs: session } of [
    { heartbeatMs, sessionTimeoutMs },
    shareSettings,
  ]) {
    if ((ownValue(after, beat) ?? 0) >= (ownValue(after, session) ?? Infinity))
      return refuse('INVALID_CONFIG', `${session.key} must be longer than ${beat.key}`);
  }
  const deadLetters = wanted.get(shareSettings.deadLetters.key);
  const wrongName = deadLetters ? checkTopicName(deadLetters) : null;
  if (wrongName) return refuse('INVALID_CONFIG', wrongName.detail);
  try {
    // `createQueue` may have changed a value that the group's settings still have.
    if (queue !== undefined) context!.features.followGroupSettings(plan, queue, wanted, context!);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return refusalOf(error);
  }
  return plan.add(records);
}
