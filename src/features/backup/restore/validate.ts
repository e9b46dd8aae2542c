import { forEachLimited } from '../../../base/env/concurrency.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { outcomesOf } from '../../../client/admin/failed-items.ts';
import { VarveError } from '../../../client/errors.ts';
import type { Cluster } from '../cluster.ts';
import { BackupError } from '../errors.ts';
import { AT_A_TIME } from '../transfer.ts';
import { ACCESS_MODE, type Plan } from './plan.ts';
import type { TopicPlan } from './plan-topics.ts';

/** Asks the cluster whether it would take each step, so that a refusal comes before any change. */
export async function validate(cluster: Cluster, plan: Plan): Promise<void> {
  const admin = cluster.client.admin();
  const call = {
    validateOnly: true,
    force: true,
    ...(cluster.signal && { signal: cluster.signal }),
  };
  await forEachLimited(plan.topics, 4 * AT_A_TIME, async (topic) => {
    const { name, partitions, replicationFactor, configs, changedConfigs } = topic;
    const spec = { name, partitionCount: partitions.length, replicationFactor, configs };
    if (changedConfigs?.length === 0) return;
    const [outcome] =
      changedConfigs === undefined
        ? await outcomesOf(admin.createTopics([spec], call))
        : await outcomesOf(admin.alterConfigs([changesOf(topic)], call));
    if (outcome!.error !== undefined) unlessDenied(outcome!.error);
  });
  const { [ACCESS_MODE]: _, ...set } = plan.settings;
  if (Object.keys(set).length > 0)
    await admin.alterBrokerConfigs({ set }, call).catch(unlessDenied);
  const wanted = new Set(
    plan.groups
      .filter(({ offsets, staleOffsets }) => offsets.length + staleOffsets.length > 0)
      .map(({ group }) => group),
  );
  if (wanted.size === 0) return;
  const { groups } = await admin.listGroups();
  const busy = groups.filter(({ groupId, state }) => wanted.has(groupId) && state !== 'Empty');
  if (busy.length > 0)
    throw new BackupError(
      `group ${nameList(busy.map(({ groupId }) => groupId))} has members, so it cannot get its offsets; stop them and run the command again, or add --records-only to give up all offsets, queue progress and scheduled records`,
    );
}

/** The steps themselves need other rights than these requests, and the plan has checked those. */
function unlessDenied(error: unknown): void {
  if (!VarveError.is(error) || !error.code.endsWith('AUTHORIZATION_FAILED')) throw error;
}

/** What gives a topic that an earlier run has begun the settings of this run. */
export function changesOf({ name, configs, changedConfigs = [] }: TopicPlan): {
  name: string;
  set: Record<string, string>;
  unset: string[];
} {
  return {
    name,
    set: Object.fromEntries(
      Object.entries(configs).filter(([key]) => changedConfigs.includes(key)),
    ),
    unset: changedConfigs.filter((key) => !(key in configs)),
  };
}
