import { noPartitions, sameAssignment } from './modern-assignment.ts';
import type { GroupChange } from './modern-change.ts';
import type { ModernGroup } from './modern-group.ts';
import type { PartitionAssignor } from './partition-assignor.ts';
import { rangeAssignor } from './range-assignor.ts';
import { type GroupTopic, type GroupTopics, topicsOf } from './subscription-topics.ts';
import { uniformAssignor } from './uniform-assignor.ts';

/** The available assignors, by name. */
export const assignors: ReadonlyMap<string, PartitionAssignor> = new Map([
  ['uniform', uniformAssignor],
  ['range', rangeAssignor],
]);

/** Computes what each member is to have in the current epoch, and stores what has changed. */
export function assignTargets(
  change: GroupChange,
  topics: GroupTopics,
  defaultAssignor: string,
): void {
  const { group } = change;
  const { groupId, epoch } = group;
  const bySubscription = new Map<string, readonly GroupTopic[]>();
  for (const [key, subscription] of group.subscriptions) {
    bySubscription.set(key, topicsOf(subscription, topics));
  }
  const members = [...group.members.values()]
    .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
    .map(({ memberId, instanceId, rackId, subscription }) => ({
      memberId,
      instanceId,
      rackId,
      topics: bySubscription.get(subscription) ?? [],
      target: group.targets.get(memberId) ?? noPartitions,
    }));
  const assign = assignors.get(assignorOf(group, defaultAssignor)) ?? uniformAssignor;
  for (const [at, value] of assign(members).entries()) {
    const { memberId, target } = members[at]!;
    if (sameAssignment(target, value)) continue;
    change.add({ type: 'member-target', groupId, memberId, value });
  }
  change.add({ type: 'target-epoch', groupId, value: epoch });
}

/** The assignor that most members ask for. */
export function assignorOf(group: ModernGroup, defaultAssignor: string): string {
  const votes = new Map<string, number>();
  for (const { serverAssignor } of group.members.values()) {
    if (serverAssignor !== null) votes.set(serverAssignor, (votes.get(serverAssignor) ?? 0) + 1);
  }
  const [first] = [...votes].sort(([a, x], [b, y]) => y - x || (a < b ? -1 : 1));
  return first?.[0] ?? defaultAssignor;
}
