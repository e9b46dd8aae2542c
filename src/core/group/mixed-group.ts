import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import type {
  JoinGroupResult,
  JoinRequest,
  MemberClaim,
  MemberProtocol,
  SyncGroupResult,
  SyncRequest,
} from './classic-messages.ts';
import { CONSUMER_PROTOCOL, readSubscription, writeAssignment } from './consumer-protocol.ts';
import type { TopicPartitions } from './modern-assignment.ts';
import { GroupChange, raiseEpoch, removeMember } from './modern-change.ts';
import { JOIN_EPOCH, type ModernGroup, type ModernMember } from './modern-group.ts';
import { heartbeat, type ModernSettings } from './modern-heartbeat.ts';
import { reconcile } from './modern-reconciliation.ts';
import type { ClassicMetadata, ModernRecord } from './modern-records.ts';
import type { GroupTopics } from './subscription-topics.ts';

// Serves classic members of a modern group. The coordinator plays the leader: JoinGroup is one step
// towards the member's target, SyncGroup fetches the result, and Heartbeat asks the member to join
// again when a step is due. The member's generation is its member epoch. Refusals are thrown as
// `ApiError`.

type ClassicGuest = ModernMember & { readonly classic: ClassicMetadata };

interface Decision<Response> {
  readonly records: readonly ModernRecord[];
  readonly response: Response;
}

export const hasClassicProtocol = (member: ModernMember): member is ClassicGuest =>
  member.classic !== undefined;

export function joinMixed(
  group: ModernGroup,
  request: JoinRequest,
  topics: GroupTopics,
  settings: ModernSettings,
): Decision<JoinGroupResult> {
  const { instanceId, protocolType, protocols, sessionTimeoutMs } = request;
  const member = request.memberId === '' ? undefined : guestOf(group, request);
  const formerId = member?.memberId ?? group.instances.get(instanceId ?? '');
  const others = [...group.members.values()].filter(({ memberId }) => memberId !== formerId);
  // The classic members need a common protocol, in case the group is downgraded later.
  const isSupported =
    protocolType === CONSUMER_PROTOCOL && commonProtocols(protocols, others).length > 0;
  const subscription = isSupported ? readSubscription(protocols[0]!.metadata) : null;
  if (subscription === null) throw new ApiError(Errors.INCONSISTENT_GROUP_PROTOCOL);
  const { records, response } = heartbeat(
    group,
    {
      groupId: group.groupId,
      memberId: member?.memberId ?? request.newMemberId,
      memberEpoch: member?.memberEpoch ?? JOIN_EPOCH,
      instanceId,
      takesOverInstance: true,
      rackId: subscription.rackId,
      clientId: request.clientId,
      clientHost: request.clientHost,
      rebalanceTimeoutMs: request.rebalanceTimeoutMs,
      subscribedTopicNames: subscription.topics,
      subscribedTopicRegex: '',
      serverAssignor: null,
      ownedPartitions: member === undefined ? [] : byTopicId(subscription.owned, topics),
      classic: { sessionTimeoutMs, protocols },
    },
    topics,
    settings,
  );
  return {
    records,
    response: {
      error: Errors.NONE,
      memberId: response.memberId,
      generation: response.memberEpoch,
      protocolType,
      protocol: protocols[0]!.name,
      leaderId: '',
      skipsAssignment: false,
      members: [],
    },
  };
}

export function syncMixed(
  group: ModernGroup,
  request: SyncRequest,
  topics: GroupTopics,
): SyncGroupResult {
  const { assigned, subscribedTopicNames, classic } = currentGuest(
    group,
    request,
    request.generation,
  );
  const named = subscribedTopicNames.flatMap((topic) => {
    const topicId = topics.byName(topic)?.topicId;
    const partitions = topicId && assigned.get(topicId);
    return partitions ? { topic, partitions } : [];
  });
  return {
    error: Errors.NONE,
    protocolType: CONSUMER_PROTOCOL,
    protocol: classic.protocols[0]!.name,
    assignment: writeAssignment(named),
  };
}

export function heartbeatMixed(
  group: ModernGroup,
  claim: MemberClaim,
  generation: number,
): ProtocolError {
  const member = currentGuest(group, claim, generation);
  const hasStep = member.memberEpoch < group.epoch || reconcile(group, member, []) !== undefined;
  return hasStep ? Errors.REBALANCE_IN_PROGRESS : Errors.NONE;
}

/** Removes members of either protocol, as admin tools do with LeaveGroup. One outcome for each. */
export function leaveMixed(
  group: ModernGroup,
  claims: readonly MemberClaim[],
  topics: GroupTopics,
): Decision<readonly ProtocolError[]> {
  const change = new GroupChange(group);
  const response = claims.map((claim) => {
    const member = holderOf(change.group, claim);
    if (member === undefined) return Errors.UNKNOWN_MEMBER_ID;
    if (claim.memberId !== '' && claim.memberId !== member.memberId)
      return Errors.FENCED_INSTANCE_ID;
    removeMember(change, member.memberId);
    return Errors.NONE;
  });
  if (change.records.length > 0) raiseEpoch(change, topics);
  return { records: change.records, response };
}

/** The `protocols` that all classic members support. */
export const commonProtocols = (
  protocols: readonly MemberProtocol[],
  members: readonly ModernMember[],
): MemberProtocol[] =>
  protocols.filter(({ name }) =>
    members.every(({ classic }) => classic?.protocols.some((each) => each.name === name) ?? true),
  );

/** Leaves out partitions of topics that are gone. */
export const byTopicId = (
  named: readonly TopicPartition[],
  topics: GroupTopics,
): TopicPartitions[] =>
  named.flatMap(({ topic, partition }) => {
    const topicId = topics.byName(topic)?.topicId;
    return topicId === undefined ? [] : { topicId, partitions: [partition] };
  });

const holderOf = (
  group: ModernGroup,
  { memberId, instanceId }: MemberClaim,
): ModernMember | undefined =>
  group.members.get(instanceId === null ? memberId : (group.instances.get(instanceId) ?? ''));

function guestOf(group: ModernGroup, claim: MemberClaim): ClassicGuest {
  const member = holderOf(group, claim);
  if (member !== undefined && member.memberId !== claim.memberId)
    throw new ApiError(Errors.FENCED_INSTANCE_ID);
  if (member === undefined || !hasClassicProtocol(member))
    throw new ApiError(Errors.UNKNOWN_MEMBER_ID);
  return member;
}

function currentGuest(group: ModernGroup, claim: MemberClaim, generation: number): ClassicGuest {
  const member = guestOf(group, claim);
  if (member.memberEpoch !== generation) throw new ApiError(Errors.ILLEGAL_GENERATION);
  return member;
}
