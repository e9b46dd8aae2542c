import { isDeepStrictEqual } from 'node:util';
import { ANONYMOUS } from '../../../base/model/caller.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { counted } from '../../../base/model/quantities.ts';
import { entityKey } from '../../../core/metadata/access.ts';
import { SCHEDULED_TOPIC } from '../../../core/metadata/image.ts';
import { checkQueues } from './capacity.ts';
import { exposuresOf } from './exposure.ts';
import type { Facts, ScheduleCount, Warn } from './inspect-target.ts';
import { lossWarnings } from './lost-earlier.ts';
import { hasState, keepsName } from './options.ts';
import { type AccessPlan, type AccessStep, NO_ACCESS_STEP, planAccess } from './plan-access.ts';
import { type GroupPlan, planGroups } from './plan-groups.ts';
import { planQueues, type QueuePlan, type QueueStep, queuePlansOf } from './plan-queues.ts';
import { planTopic, type TopicPlan } from './plan-topics.ts';
import { topicNamed } from './selection.ts';
import { restoredSettings } from './topic-configs.ts';

export const ACCESS_MODE = 'access.mode';

/** What a restore will do, as the operator sees it. */
export interface Plan extends AccessPlan {
  readonly backup: string;
  /** The backups around the time of `--until`. They give what `backup` no longer has. */
  readonly olderBackups: readonly string[];
  /** The moment that the restored topics show. */
  readonly asOfMs: number;
  /** Set if the cluster is a standby: about how much it still has to copy. */
  readonly promotion?: { readonly bytes: number };
  readonly topics: readonly TopicPlan[];
  readonly groups: readonly GroupPlan[];
  readonly queues: readonly QueuePlan[];
  readonly schedules: readonly ({ readonly topic: string } & ScheduleCount)[];
  /** The dynamic settings that all brokers get. */
  readonly settings: Readonly<Record<string, string>>;
  /** Each loss, repeat and doubt. */
  readonly warnings: readonly string[];
}

/** A plan, and the data that it takes to carry it out. */
export interface Decision {
  readonly plan: Plan;
  readonly access: AccessStep;
  readonly queues: readonly QueueStep[];
}

/** A pure decision. @throws an error that says why the restore cannot be done */
export function planRestore(facts: Facts): Decision {
  const { options, selection, metadata, cluster } = facts;
  const { manifest, around } = selection;
  const isWhole = options.topic === undefined;
  const warnings = [...selection.warnings, ...facts.reusedOffsets, ...facts.unreadFiles];
  const warn: Warn = (text) => void warnings.push(text);
  if (isWhole)
    checkQueues(
      cluster.image,
      metadata.filter((each) => each.type === 'queue'),
    );
  // The versions that wrote no generation did not fix one moment either.
  if (manifest.isLoose || manifest.generation === undefined)
    warn(
      `backup ${manifest.id} does not show one moment, so it may have a record without an earlier one of another partition`,
    );
  for (const { name } of isWhole ? (manifest.excluded ?? []) : [])
    warn(
      `backup ${manifest.id} was made with --exclude ${name}, so the restore lacks that topic, and its part of each transaction; --topic ${name} takes it from the last backup that has it, if any`,
    );
  const topics = selection.topics.map((topic) => planTopic(facts, topic, warn));
  for (const text of lossWarnings(facts.lostEarlier)) warn(text);
  const tiered = selection.topics.filter(
    ({ backup }) => backup.configs['remote.storage.enable'] === 'true',
  );
  if (tiered.length > 0 && cluster.image.tiers.claim === undefined)
    warn(
      `all records of ${nameList(tiered.map(({ name }) => name))} land on the disks, unless the nodes have a remote.storage.url that no other cluster has used; "varve tier status" tells`,
    );
  if (tiered.length > 0 && manifest.clusterId !== cluster.image.cluster?.clusterId)
    warn(
      `the original's bucket may have records of ${nameList(tiered.map(({ name }) => name))} that are newer than this backup; keep its objects, which may be the only copy; "varve tier restore OLD_URL --topic TOPIC --as NAME" brings them back`,
    );
  const groups = planGroups(facts, warn);
  const queues = planQueues(facts, warn);
  const access = isWhole ? planAccess(facts, warn) : NO_ACCESS_STEP;
  for (const text of exposuresOf(facts)) warn(text);
  const older = [around?.before, around?.after].flatMap((each) => each?.id ?? []);
  const plan: Plan = {
    backup: manifest.id,
    olderBackups: older.filter((id) => id !== manifest.id),
    asOfMs: Math.min(manifest.timeMs, options.untilMs ?? manifest.timeMs),
    topics,
    groups,
    queues: queuePlansOf(queues),
    schedules: planSchedules(facts, warn),
    users: access.users,
    rights: access.rights,
    settings: isWhole ? planSettings(facts, warn) : {},
    warnings,
  };
  if (keepsName(options) && !hasState(options) && topics.some((each) => each.changedConfigs))
    warn(
      'if an earlier run without --records-only has restored offsets or scheduled records, they stay',
    );
  // Nobody can log in before the users are there.
  if (plan.settings[ACCESS_MODE] === 'enforce' && facts.login.principal === ANONYMOUS)
    warn(
      'the original enforced rights, so a run without a login restores only users and ACLs; the next one must log in as one of its admins',
    );
  return { plan, access, queues };
}

function planSchedules(
  { schedules, options, selection: { around, manifest } }: Facts,
  warn: Warn,
): Plan['schedules'] {
  const next = around && (around.after ?? manifest);
  const [before, after] = [around?.before, next].map(
    (each) => topicNamed(each, SCHEDULED_TOPIC)?.partitions,
  );
  if (
    hasState(options) &&
    after?.some(({ compactedTo }, at) => compactedTo > (before?.[at]?.stable ?? 0))
  )
    warn(
      `${SCHEDULED_TOPIC} was compacted before backup ${next!.id}, so ${options.topic} may lack scheduled records of that time, or get some that had arrived or were cancelled`,
    );
  return [...schedules].flatMap(([topic, count]) => {
    const { records, overdue, uncertain } = count;
    if (!hasState(options)) {
      if (records + uncertain > 0)
        warn(
          `the restore leaves out ${uncertain > 0 ? 'about ' : ''}${counted(records + uncertain, 'scheduled record')} of ${topic}`,
        );
      return [];
    }
    if (overdue > 0)
      warn(
        `${topic} gets ${counted(overdue, 'overdue scheduled record')} at once, which the original may have delivered or cancelled`,
      );
    if (records > overdue)
      warn(
        `${topic} gets ${counted(records - overdue, 'scheduled record')} that may have been cancelled or replaced since`,
      );
    if (uncertain > 0)
      warn(
        `for about ${counted(uncertain, 'scheduled record')} of ${topic} the backups cannot tell what waited at that time, as compaction has left only a later state, or the times of a backup and a broker disagree`,
      );
    return records + uncertain === 0 ? [] : { topic, ...count };
  });
}

/** What the cluster has of its own stays. */
function planSettings(facts: Facts, warn: Warn): Plan['settings'] {
  const { cluster, options, metadata, original } = facts;
  const { image } = cluster;
  const { mode: accessMode } = original;
  const settings = restoredSettings(facts);
  const own = image.brokerConfigs.get(null);
  const compare = (what: string, present: unknown, saved: unknown): void => {
    if (present !== undefined && !isDeepStrictEqual(present, saved))
      warn(`the cluster keeps its own ${what}, which differs from the backup`);
  };
  const saved = Object.entries(settings).filter(([key]) => key !== ACCESS_MODE);
  for (const [key, value] of saved) compare(key, own?.get(key), value);
  for (const record of metadata) {
    if (record.type === 'quota')
      compare(
        `quota for ${JSON.stringify(record.entity)}`,
        image.access.quotas.get(entityKey(record.entity))?.rates,
        record.rates,
      );
    if (record.type === 'group-config')
      compare(
        `${record.key} of group ${record.groupId}`,
        image.groupConfigs.get(record.groupId)?.get(record.key),
        record.value,
      );
  }
  const lacking = Object.fromEntries(saved.filter(([key]) => !own?.has(key)));
  if (accessMode === 'off' || [accessMode, 'enforce'].includes(cluster.accessMode)) return lacking;
  if (!options.keepsAccessMode) return { ...lacking, [ACCESS_MODE]: accessMode };
  warn(`${ACCESS_MODE} stays ${cluster.accessMode}, where the original had ${accessMode}`);
  return lacking;
}
