import { ApiError, Errors } from '../../base/model/errors.ts';
import { GroupChange, raiseEpoch, removeMember } from './modern-change.ts';
import type { ModernGroup } from './modern-group.ts';
import type { ModernRecord } from './modern-records.ts';
import { type GroupTopics, hashOfTopics } from './subscription-topics.ts';

/** A member that does not confirm in time that it has given up partitions is fenced. */
export interface RevocationDeadline {
  readonly memberEpoch: number;
  readonly timeoutMs: number;
}

/**
 * How long a member may take to give up partitions, from the heartbeat that told it to; null if it
 * has none to give up. Pass the member epoch on to `fenceSlowMember` when the time is over.
 */
export function revocationDeadline(
  group: ModernGroup | undefined,
  memberId: string,
): RevocationDeadline | null {
  const member = group?.members.get(memberId);
  if (group === undefined || member === undefined) return null;
  // A classic member only learns what to give up when it joins again, so its time begins before
  // that.
  const mustRejoin = member.classic !== undefined && member.memberEpoch < group.epoch;
  if (member.state !== 'unrevoked' && !mustRejoin) return null;
  return { memberEpoch: member.memberEpoch, timeoutMs: member.rebalanceTimeoutMs };
}

/** Removes a member whose session has expired. Returns no records if it has left already. */
export function fenceMember(
  group: ModernGroup | undefined,
  memberId: string,
  topics: GroupTopics,
): readonly ModernRecord[] {
  if (group?.members.has(memberId) !== true) return [];
  const change = new GroupChange(group);
  removeMember(change, memberId);
  raiseEpoch(change, topics);
  return change.records;
}

/** Removes a member whose revocation in this epoch has timed out. */
export const fenceSlowMember = (
  group: ModernGroup | undefined,
  memberId: string,
  memberEpoch: number,
  topics: GroupTopics,
): readonly ModernRecord[] =>
  revocationDeadline(group, memberId)?.memberEpoch === memberEpoch
    ? fenceMember(group, memberId, topics)
    : [];

/** Whether subscribed topics were created, deleted or changed, which needs a new group epoch. */
export const metadataChanged = (group: ModernGroup, topics: GroupTopics): boolean =>
  hashOfTopics(group, topics) !== group.metadataHash;

/** Begins a new epoch if `metadataChanged`; the next heartbeats then reassign the partitions. */
export function updateMetadata(
  group: ModernGroup | undefined,
  topics: GroupTopics,
): readonly ModernRecord[] {
  if (group === undefined || !metadataChanged(group, topics)) return [];
  const change = new GroupChange(group);
  raiseEpoch(change, topics);
  return change.records;
}

/** Deletes a group without members. */
export function deleteGroup(group: ModernGroup): readonly ModernRecord[] {
  const { groupId, members, expressions } = group;
  if (members.size > 0) {
    throw new ApiError(
      Errors.NON_EMPTY_GROUP,
      `group ${groupId} has ${members.size} members; they have to leave first`,
    );
  }
  return [
    ...[...expressions.keys()].sort().map(
      (expression): ModernRecord => ({
        type: 'subscription-expression',
        groupId,
        expression,
        value: null,
      }),
    ),
    { type: 'target-epoch', groupId, value: null },
    { type: 'modern-group', groupId, value: null },
  ];
}
