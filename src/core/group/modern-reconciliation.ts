import type { TopicId } from '../../base/model/ids.ts';
import {
  type Assignment,
  type AssignmentEpochs,
  assignmentOf,
  filterAssignment,
  hasPartition,
  noPartitions,
  sameAssignment,
  type TopicPartitions,
} from './modern-assignment.ts';
import { assignmentEpochOf, type ModernGroup, type ModernMember } from './modern-group.ts';
import type { MemberAssignment } from './modern-records.ts';

/**
 * The next step of a member towards its target, or undefined if there is none now. A member first
 * gives up what it is not to have, and only then takes over what others have given up. So no
 * partition has two owners. The steps are those of Kafka's `CurrentAssignmentBuilder`.
 *
 * @param owned what the member says it has; null if it does not say
 */
export function reconcile(
  group: ModernGroup,
  member: ModernMember,
  owned: readonly TopicPartitions[] | null,
): MemberAssignment | undefined {
  const { memberEpoch, state, pendingRevocation } = member;
  if (state === 'stable' && memberEpoch === group.targetEpoch) return undefined;
  if (state === 'unrevoked' && ownsAny(owned, pendingRevocation))
    return partlyRevoked(member, owned);
  // Each confirmed revocation is an epoch of its own, until the member reaches that of the target.
  const epoch = state === 'unrevoked' ? memberEpoch + 1 : memberEpoch;
  const next = nextAssignment(group, member, epoch, owned);
  if (isSameState(member, next)) return undefined;
  return { ...next, assignmentEpochs: assignmentEpochs(member, next) };
}

/**
 * Frees the partitions that a member has given up, while it still works on others. Its epoch stays,
 * and with it the deadline of the revocation. It gets no new ones meanwhile, as it may be stuck.
 */
function partlyRevoked(
  member: ModernMember,
  owned: readonly TopicPartitions[] | null,
): MemberAssignment | undefined {
  // Only members with a stream state a session timeout, and only their lists are known to follow
  // from the newest assignment. A Kafka client may be about to read a partition that it omits.
  if (owned === null || member.sessionTimeoutMs === undefined) return undefined;
  const { state, assigned, memberEpoch } = member;
  const kept = assignmentOf(owned);
  const pendingRevocation = filterAssignment(member.pendingRevocation, (topicId, partition) =>
    hasPartition(kept, topicId, partition),
  );
  const next = { ...epochs(member, memberEpoch), state, assigned, pendingRevocation };
  if (isSameState(member, next)) return undefined;
  return { ...next, assignmentEpochs: assignmentEpochs(member, next) };
}

/** Partitions that the member had keep their epochs. New ones get its next epoch. */
function assignmentEpochs(
  member: ModernMember,
  { assigned, pendingRevocation, memberEpoch }: MemberAssignment,
): AssignmentEpochs | undefined {
  const found = new Map<TopicId, Map<number, number>>();
  for (const [topicId, partitions] of [...assigned, ...pendingRevocation]) {
    const ofTopic = found.get(topicId) ?? new Map<number, number>();
    found.set(topicId, ofTopic);
    const had = new Set(member.assigned.get(topicId));
    for (const partition of partitions) {
      const isNew = !had.has(partition) && !hasPartition(pendingRevocation, topicId, partition);
      ofTopic.set(partition, isNew ? memberEpoch : assignmentEpochOf(member, topicId, partition));
    }
  }
  return found.size === 0 ? undefined : found;
}

function nextAssignment(
  group: ModernGroup,
  member: ModernMember,
  epoch: number,
  owned: readonly TopicPartitions[] | null,
): MemberAssignment {
  const target = group.targets.get(member.memberId) ?? noPartitions;
  const isTarget = (topicId: TopicId, partition: number): boolean =>
    hasPartition(target, topicId, partition);
  const toRevoke = filterAssignment(member.assigned, (id, partition) => !isTarget(id, partition));
  if (toRevoke.size > 0 && ownsAny(owned, toRevoke)) {
    const assigned = filterAssignment(member.assigned, isTarget);
    return {
      ...epochs(member, epoch),
      state: 'unrevoked',
      assigned,
      pendingRevocation: toRevoke,
    };
  }
  const assigned = filterAssignment(target, (topicId, partition) => {
    const owner = group.owners.get(topicId)?.get(partition);
    return owner === undefined || owner === member.memberId;
  });
  return {
    ...epochs(member, group.targetEpoch),
    state: sameAssignment(assigned, target) ? 'stable' : 'unreleased',
    assigned,
    pendingRevocation: noPartitions,
  };
}

const epochs = (
  { memberEpoch, previousMemberEpoch }: ModernMember,
  epoch: number,
): Pick<MemberAssignment, 'memberEpoch' | 'previousMemberEpoch'> => ({
  memberEpoch: epoch,
  previousMemberEpoch: epoch === memberEpoch ? previousMemberEpoch : memberEpoch,
});

/** Whether a member owns any of these partitions. If it sends no list, it still owns them all. */
const ownsAny = (owned: readonly TopicPartitions[] | null, of: Assignment): boolean =>
  owned === null ||
  owned.some(({ topicId, partitions }) =>
    partitions.some((partition) => hasPartition(of, topicId, partition)),
  );

const isSameState = (a: MemberAssignment, b: MemberAssignment): boolean =>
  a.memberEpoch === b.memberEpoch &&
  a.state === b.state &&
  sameAssignment(a.assigned, b.assigned) &&
  sameAssignment(a.pendingRevocation, b.pendingRevocation);
