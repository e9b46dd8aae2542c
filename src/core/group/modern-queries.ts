import { ApiError, Errors } from '../../base/model/errors.ts';
import type { TopicId } from '../../base/model/ids.ts';
import {
  type GroupHappening,
  type MemberOrigin,
  memberJoined,
  memberLeft,
  memberReplaced,
  requestText,
} from './group-events.ts';
import { type Assignment, noPartitions, type TopicPartitions } from './modern-assignment.ts';
import {
  AWAY_EPOCH,
  assignmentEpochOf,
  type ModernGroup,
  type ModernMember,
} from './modern-group.ts';
import { assignorOf } from './modern-targets.ts';

/** With Kafka's names, which clients print and filter by. */
export type ModernGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable';

export interface DescribedMember extends ModernMember {
  readonly target: Assignment;
}

/** A group as ConsumerGroupDescribe and ListGroups report it. */
export interface DescribedModernGroup {
  readonly groupId: string;
  readonly state: ModernGroupState;
  readonly epoch: number;
  readonly targetEpoch: number;
  readonly assignor: string;
  /** Sorted by id. */
  readonly members: readonly DescribedMember[];
}

export function stateOf({ members, epoch, targetEpoch }: ModernGroup): ModernGroupState {
  if (members.size === 0) return 'Empty';
  if (epoch > targetEpoch) return 'Assigning';
  for (const { state, memberEpoch } of members.values()) {
    if (state !== 'stable' || memberEpoch !== targetEpoch) return 'Reconciling';
  }
  return 'Stable';
}

export function describe(group: ModernGroup, defaultAssignor: string): DescribedModernGroup {
  const { groupId, epoch, targetEpoch, members, targets } = group;
  return {
    groupId,
    epoch,
    targetEpoch,
    state: stateOf(group),
    assignor: assignorOf(group, defaultAssignor),
    members: [...members.values()]
      .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
      .map((member) => ({ ...member, target: targets.get(member.memberId) ?? noPartitions })),
  };
}

/**
 * Refuses a commit that is not from a member in its current epoch. A commit may have crossed the
 * heartbeat that raised the epoch, so an older epoch counts for partitions that the member has had
 * since (KIP-1251). A group without members accepts commits without an epoch (-1): from tools that
 * reset offsets, and from consumers that choose their partitions.
 */
export function checkCommit(
  group: ModernGroup,
  memberId: string,
  memberEpoch: number,
  committed: readonly TopicPartitions[],
): void {
  if (memberEpoch < 0 && group.members.size === 0) return;
  const member = memberOf(group, memberId);
  if (memberEpoch === member.memberEpoch) return;
  const hasHad = (topicId: TopicId, partition: number): boolean =>
    group.owners.get(topicId)?.get(partition) === memberId &&
    assignmentEpochOf(member, topicId, partition) <= memberEpoch;
  const isGood =
    memberEpoch < member.memberEpoch &&
    committed.every(({ topicId, partitions }) => partitions.every((each) => hasHad(topicId, each)));
  if (!isGood) throw wrongEpoch(member, memberEpoch);
}

/** Refuses an offset fetch by a former member. A request that names no member is allowed. */
export function checkFetch(group: ModernGroup, memberId: string | null, memberEpoch: number): void {
  if (!memberId && memberEpoch < 0) return;
  const member = memberOf(group, memberId ?? '');
  if (member.memberEpoch !== memberEpoch) throw wrongEpoch(member, memberEpoch);
}

function memberOf(group: ModernGroup, memberId: string): ModernMember {
  const member = group.members.get(memberId);
  if (member !== undefined) return member;
  throw new ApiError(
    Errors.UNKNOWN_MEMBER_ID,
    `group ${group.groupId} has members, and ${JSON.stringify(memberId)} is none of them`,
  );
}

const wrongEpoch = (member: ModernMember, memberEpoch: number): ApiError =>
  new ApiError(
    member.classic ? Errors.ILLEGAL_GENERATION : Errors.STALE_MEMBER_EPOCH,
    `member ${member.memberId} comes with epoch ${memberEpoch}, but it is in epoch ${member.memberEpoch}`,
  );

/** What a heartbeat has done to the membership of its sender. */
export function heartbeatHappenings(
  before: ModernGroup | undefined,
  after: ModernGroup | undefined,
  memberId: string,
  origin: MemberOrigin,
): GroupHappening[] {
  const present = (group: ModernGroup | undefined, id: string) => {
    const member = group?.members.get(id);
    return member?.memberEpoch === AWAY_EPOCH ? undefined : member;
  };
  const [was, is] = [present(before, memberId), present(after, memberId)];
  if (is === undefined) {
    if (was === undefined) return [];
    const isAway = after?.members.has(memberId) === true;
    const asked = requestText(origin.caller, origin.clientId);
    return [memberLeft(memberId, isAway ? `${asked}; its partitions wait for it` : asked)];
  }
  if (was !== undefined)
    return was.subscription === is.subscription
      ? []
      : [{ kind: 'member-rejoined', subject: memberId, reason: 'its subscription has changed' }];
  const former = present(before, before?.instances.get(is.instanceId ?? '') ?? '');
  return [...(former ? [memberReplaced(former.memberId)] : []), memberJoined(memberId, origin)];
}
