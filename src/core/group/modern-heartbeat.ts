import { ApiError, Errors } from '../../base/model/errors.ts';
import {
  type Assignment,
  hasPartition,
  noPartitions,
  sameAssignment,
  type TopicPartitions,
} from './modern-assignment.ts';
import { GroupChange, isSameList, raiseEpoch, removeMember } from './modern-change.ts';
import {
  AWAY_EPOCH,
  emptyGroup,
  JOIN_EPOCH,
  type ModernGroup,
  type ModernMember,
} from './modern-group.ts';
import { reconcile } from './modern-reconciliation.ts';
import type { MemberMetadata, ModernRecord } from './modern-records.ts';
import { checkHeartbeat, type HeartbeatRequest } from './modern-request.ts';
import { assignTargets } from './modern-targets.ts';
import type { GroupTopics } from './subscription-topics.ts';

export interface ModernSettings {
  /** Most members of a group. */
  readonly maxSize: number;
  readonly heartbeatIntervalMs: number;
  /** The assignors that members may choose, by name; the first is the default. */
  readonly assignors: readonly [string, ...string[]];
}

export interface HeartbeatResponse {
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** The member's full assignment; null if it is unchanged. */
  readonly assignment: Assignment | null;
}

export interface HeartbeatDecision {
  readonly records: readonly ModernRecord[];
  readonly response: HeartbeatResponse;
}

/**
 * Decides about a heartbeat of a member, by which it joins, stays or leaves. Throws an `ApiError`
 * if it is refused. A heartbeat that brings nothing new costs next to nothing.
 *
 * @param defersTargets leaves new targets to a later heartbeat, so that many joins share one
 *   computation
 */
export function heartbeat(
  group: ModernGroup | undefined,
  request: HeartbeatRequest,
  topics: GroupTopics,
  settings: ModernSettings,
  defersTargets = false,
): HeartbeatDecision {
  checkHeartbeat(request, settings.assignors);
  const { memberId, memberEpoch } = request;
  if (memberEpoch < JOIN_EPOCH) return leave(group, request, topics);

  const change = new GroupChange(group ?? emptyGroup(request.groupId));
  const before = admit(change, request, settings.maxSize);
  const metadata = updatedMetadata(before, request);
  if (metadata !== before) {
    const { groupId } = request;
    change.add({ type: 'modern-member', groupId, memberId, value: metadata });
    const { subscription } = change.group.members.get(memberId)!;
    if (subscription !== before?.subscription) raiseEpoch(change, topics);
  }
  const member = change.group.members.get(memberId)!;
  // The old target of such a member may have topics that it no longer wants.
  const hasResubscribed = before !== undefined && before.subscription !== member.subscription;
  if (change.group.epoch > change.group.targetEpoch && (!defersTargets || hasResubscribed)) {
    assignTargets(change, topics, settings.assignors[0]);
  }
  const value = reconcile(change.group, member, request.ownedPartitions);
  if (value !== undefined) {
    change.add({ type: 'member-assignment', groupId: request.groupId, memberId, value });
  }
  const { assigned } = value ?? member;
  const isKnown = before !== undefined && sameAssignment(assigned, before.assigned);
  return {
    records: change.records,
    response: {
      memberId,
      memberEpoch: (value ?? member).memberEpoch,
      heartbeatIntervalMs: settings.heartbeatIntervalMs,
      assignment: isKnown && !isUnsure(request, before) ? null : assigned,
    },
  };
}

/** A member that joins or may have missed a response sends all fields, or its previous epoch. */
const isUnsure = (request: HeartbeatRequest, member: ModernMember): boolean =>
  request.memberEpoch !== member.memberEpoch ||
  (request.rebalanceTimeoutMs !== null &&
    (request.subscribedTopicNames ?? request.subscribedTopicRegex) !== null &&
    request.ownedPartitions !== null);

/** The member that sends a heartbeat; undefined if it is new. */
function admit(
  change: GroupChange,
  request: HeartbeatRequest,
  maxSize: number,
): ModernMember | undefined {
  const { group } = change;
  const { memberId, memberEpoch, instanceId } = request;
  if (memberEpoch !== JOIN_EPOCH) {
    const member = knownMember(group, request);
    checkEpoch(member, request);
    return member;
  }
  const holderId = instanceId === null ? undefined : group.instances.get(instanceId);
  if (holderId !== undefined && holderId !== memberId) return replace(change, holderId, request);
  const member = group.members.get(memberId);
  if (member !== undefined && member.instanceId !== instanceId) {
    throw new ApiError(
      Errors.INVALID_REQUEST,
      `member ${memberId} is in the group with another instance id; choose a new member id`,
    );
  }
  if (member === undefined && group.members.size >= maxSize) {
    throw new ApiError(
      Errors.GROUP_MAX_SIZE_REACHED,
      `group ${group.groupId} has ${group.members.size} members; at most ${maxSize} are allowed`,
    );
  }
  return member;
}

function knownMember(group: ModernGroup | undefined, request: HeartbeatRequest): ModernMember {
  const { groupId, memberId, instanceId } = request;
  const holderId = instanceId === null ? memberId : group?.instances.get(instanceId);
  const member = holderId === undefined ? undefined : group?.members.get(holderId);
  if (member === undefined) {
    const name = instanceId === null ? `member ${memberId}` : `instance id ${instanceId}`;
    throw new ApiError(
      Errors.UNKNOWN_MEMBER_ID,
      `group ${groupId} has no ${name}; join with member epoch 0`,
    );
  }
  if (member.memberId !== memberId) {
    throw new ApiError(
      Errors.FENCED_INSTANCE_ID,
      `member ${member.memberId} has taken over instance id ${instanceId} from member ${memberId}`,
    );
  }
  return member;
}

/**
 * A member that has missed the last response sends its previous epoch. That is accepted if it owns
 * only partitions that the coordinator has assigned to it.
 */
function checkEpoch(member: ModernMember, request: HeartbeatRequest): void {
  const { memberEpoch, ownedPartitions } = request;
  if (memberEpoch === member.memberEpoch) return;
  const isPrevious = memberEpoch === member.previousMemberEpoch;
  if (isPrevious && ownedPartitions !== null && hasAll(member, ownedPartitions)) return;
  throw new ApiError(
    Errors.FENCED_MEMBER_EPOCH,
    `member ${member.memberId} comes with epoch ${memberEpoch}, but it is in epoch ` +
      `${member.memberEpoch}; give up all partitions and join with epoch 0`,
  );
}

const hasAll = (member: ModernMember, owned: readonly TopicPartitions[]): boolean =>
  owned.every(({ topicId, partitions }) =>
    partitions.every(
      (partition) =>
        hasPartition(member.assigned, topicId, partition) ||
        hasPartition(member.pendingRevocation, topicId, partition),
    ),
  );

/** Lets a returning static member replace its previous instance. */
function replace(change: GroupChange, formerId: string, request: HeartbeatRequest): ModernMember {
  const { groupId, members, targets } = change.group;
  const { memberId } = request;
  const former = members.get(formerId)!;
  // A static member of the classic protocol never says that it leaves.
  if (former.memberEpoch !== AWAY_EPOCH && !former.classic && !request.takesOverInstance) {
    throw new ApiError(
      Errors.UNRELEASED_INSTANCE_ID,
      `member ${formerId} still uses instance id ${former.instanceId}; it has to leave first`,
    );
  }
  if (members.has(memberId)) {
    throw new ApiError(
      Errors.INVALID_REQUEST,
      `member ${memberId} is in the group with another instance id; choose a new member id`,
    );
  }
  removeMember(change, formerId);
  change.add({ type: 'modern-member', groupId, memberId, value: inheritedMetadata(former) });
  const target = targets.get(formerId) ?? noPartitions;
  change.add({ type: 'member-target', groupId, memberId, value: target });
  const { assigned } = former;
  const epochs = { memberEpoch: JOIN_EPOCH, previousMemberEpoch: JOIN_EPOCH };
  const value = { ...epochs, state: 'stable', assigned, pendingRevocation: noPartitions } as const;
  change.add({ type: 'member-assignment', groupId, memberId, value });
  return change.group.members.get(memberId)!;
}

/**
 * Leaves out the session timeout: the successor may be a Kafka consumer, whose heartbeats are too
 * rare for it.
 */
const inheritedMetadata = (member: ModernMember): MemberMetadata => ({
  instanceId: member.instanceId,
  rackId: member.rackId,
  clientId: member.clientId,
  clientHost: member.clientHost,
  subscribedTopicNames: member.subscribedTopicNames,
  subscribedTopicRegex: member.subscribedTopicRegex,
  rebalanceTimeoutMs: member.rebalanceTimeoutMs,
  serverAssignor: member.serverAssignor,
  sessionTimeoutMs: undefined,
  classic: member.classic,
});

/** The member's metadata after this request; the member itself if the request says nothing new. */
function updatedMetadata(
  member: ModernMember | undefined,
  request: HeartbeatRequest,
): MemberMetadata {
  const names = request.subscribedTopicNames;
  const regex = request.subscribedTopicRegex;
  const next: MemberMetadata = {
    instanceId: request.instanceId ?? member?.instanceId ?? null,
    rackId: request.rackId ?? member?.rackId ?? null,
    clientId: request.clientId,
    clientHost: request.clientHost,
    subscribedTopicNames:
      names === null ? (member?.subscribedTopicNames ?? []) : [...new Set(names)].sort(),
    subscribedTopicRegex: regex === null ? (member?.subscribedTopicRegex ?? null) : regex || null,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs ?? member?.rebalanceTimeoutMs ?? 0,
    serverAssignor: request.serverAssignor ?? member?.serverAssignor ?? null,
    sessionTimeoutMs: request.sessionTimeoutMs ?? member?.sessionTimeoutMs,
    classic: request.classic,
  };
  return member !== undefined && isSameMetadata(member, next) ? member : next;
}

const isSameMetadata = (a: MemberMetadata, b: MemberMetadata): boolean =>
  a.instanceId === b.instanceId &&
  a.rackId === b.rackId &&
  a.clientId === b.clientId &&
  a.clientHost === b.clientHost &&
  isSameList(a.subscribedTopicNames, b.subscribedTopicNames) &&
  a.subscribedTopicRegex === b.subscribedTopicRegex &&
  a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
  a.serverAssignor === b.serverAssignor &&
  a.sessionTimeoutMs === b.sessionTimeoutMs &&
  a.classic === b.classic;

function leave(
  group: ModernGroup | undefined,
  request: HeartbeatRequest,
  topics: GroupTopics,
): HeartbeatDecision {
  if (group === undefined) {
    throw new ApiError(Errors.GROUP_ID_NOT_FOUND, `there is no group ${request.groupId} to leave`);
  }
  const { memberId, memberEpoch } = request;
  const member = knownMember(group, request);
  const change = new GroupChange(group);
  if (memberEpoch === AWAY_EPOCH) {
    // Its partitions wait for it until its session ends.
    const { groupId } = group;
    const epochs = { memberEpoch, previousMemberEpoch: memberEpoch };
    const { assigned } = member;
    const value = {
      ...epochs,
      assigned,
      pendingRevocation: noPartitions,
      state: 'stable' as const,
    };
    change.add({ type: 'member-assignment', groupId, memberId, value });
  } else {
    removeMember(change, memberId);
    raiseEpoch(change, topics);
  }
  const response = { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null };
  return { records: change.records, response };
}
