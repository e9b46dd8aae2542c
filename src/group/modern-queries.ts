import { ApiError, Errors } from '../model/errors.ts';
import { type Assignment, noPartitions } from './modern-assignment.ts';
import type { ModernGroup, ModernMember } from './modern-group.ts';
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
    ...{ groupId, epoch, targetEpoch },
    state: stateOf(group),
    assignor: assignorOf(group, defaultAssignor),
    members: [...members.values()]
      .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
      .map((member) => ({ ...member, target: targets.get(member.memberId) ?? noPartitions })),
  };
}

/**
 * Refuses to commit offsets for who is not a member in its current epoch. Without members anybody who
 * names no epoch (-1) may: tools that reset offsets, and consumers that choose their partitions.
 */
export function checkCommit(group: ModernGroup, memberId: string, memberEpoch: number): void {
  if (memberEpoch < 0 && group.members.size === 0) return;
  checkMember(group, memberId, memberEpoch);
}

/** Refuses to read offsets for a former member. Anybody who names no member may read them. */
export function checkFetch(group: ModernGroup, memberId: string | null, memberEpoch: number): void {
  if (!memberId && memberEpoch < 0) return;
  checkMember(group, memberId ?? '', memberEpoch);
}

function checkMember(group: ModernGroup, memberId: string, memberEpoch: number): void {
  const member = group.members.get(memberId);
  if (member === undefined) {
    throw new ApiError(
      Errors.UNKNOWN_MEMBER_ID,
      `group ${group.groupId} has members, and ${JSON.stringify(memberId)} is none of them`,
    );
  }
  if (member.memberEpoch !== memberEpoch) {
    throw new ApiError(
      member.classic ? Errors.ILLEGAL_GENERATION : Errors.STALE_MEMBER_EPOCH,
      `member ${memberId} comes with epoch ${memberEpoch}, but it is in epoch ${member.memberEpoch}`,
    );
  }
}
