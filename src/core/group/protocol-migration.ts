import { ApiError, Errors } from '../../base/model/errors.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { CONSUMER_PROTOCOL, readAssignment, readSubscription } from './consumer-protocol.ts';
import type { GroupRecord, StoredGroup, StoredMember } from './group-records.ts';
import { byTopicId, commonProtocols, hasClassicProtocol } from './mixed-group.ts';
import { assignmentOf, noPartitions } from './modern-assignment.ts';
import { GroupChange, removeMember } from './modern-change.ts';
import type { ModernGroup } from './modern-group.ts';
import type { MemberMetadata } from './modern-records.ts';
import { deleteGroup } from './modern-upkeep.ts';
import type { GroupTopics } from './subscription-topics.ts';

/**
 * Turns a stable or empty classic group into a modern one. The generation becomes the epoch, and
 * each member keeps its partitions, so none of them notices.
 *
 * @throws ApiError INCONSISTENT_GROUP_PROTOCOL if the members share something that the coordinator
 *   cannot assign
 */
export function upgradeGroup(
  groupId: string,
  stored: StoredGroup,
  topics: GroupTopics,
): GroupRecord[] {
  const records: GroupRecord[] = [{ type: 'classic-group', groupId, group: null }];
  if (stored.members.length === 0) return records;
  const { generation: epoch, changedMs } = stored;
  records.push(
    { type: 'modern-group', groupId, value: { epoch, metadataHash: 0n, changedMs } },
    { type: 'target-epoch', groupId, value: epoch },
  );
  const members = stored.members.map((member) => readMember(groupId, stored, member));
  const taken = new Set(members.flatMap(({ given }) => given.map(partitionName)));
  for (const { memberId, metadata, given, owned } of members) {
    // Between the two rounds of a cooperative rebalance, a member may read unassigned partitions.
    const leaving = owned.filter((each) => !taken.has(partitionName(each)));
    for (const each of leaving) taken.add(partitionName(each));
    const assigned = assignmentOf(byTopicId([...given, ...leaving], topics));
    const epochs = { memberEpoch: epoch, previousMemberEpoch: epoch };
    const value = {
      ...epochs,
      state: 'stable',
      assigned,
      pendingRevocation: noPartitions,
    } as const;
    records.push(
      { type: 'modern-member', groupId, memberId, value: metadata },
      { type: 'member-target', groupId, memberId, value: assigned },
      { type: 'member-assignment', groupId, memberId, value },
    );
  }
  return records;
}

interface UpgradedMember {
  readonly memberId: string;
  readonly metadata: MemberMetadata;
  /** The partitions that the leader assigned to the member. */
  readonly given: readonly TopicPartition[];
  /** The partitions that the member read when it joined. */
  readonly owned: readonly TopicPartition[];
}

function readMember(groupId: string, group: StoredGroup, member: StoredMember): UpgradedMember {
  const { memberId, instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } =
    member;
  const subscription = readSubscription(member.subscription);
  const assignment = readAssignment(member.assignment);
  if (
    group.protocolType !== CONSUMER_PROTOCOL ||
    !subscription ||
    !assignment ||
    assignment.hasUserData
  ) {
    throw new ApiError(
      Errors.INCONSISTENT_GROUP_PROTOCOL,
      `the members of group ${groupId} use the classic protocol with an assignor of their own; stop them first, or use another group`,
    );
  }
  const protocols = [{ name: group.protocol ?? '', metadata: member.subscription }];
  const metadata: MemberMetadata = {
    instanceId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    rackId: subscription.rackId,
    subscribedTopicNames: [...new Set(subscription.topics)].sort(),
    subscribedTopicRegex: null,
    serverAssignor: null,
    classic: { sessionTimeoutMs, protocols },
  };
  return { memberId, metadata, given: assignment.partitions, owned: subscription.owned };
}

/**
 * Turns a modern group back into a classic one when only classic members are left. Returns no
 * records until all of them are in one epoch: it becomes the generation, and a member with another
 * one could not commit its work.
 */
export function downgradeGroup(group: ModernGroup, changedMs: number): GroupRecord[] {
  const members = [...group.members.values()];
  const generation = members[0]?.memberEpoch;
  if (generation === undefined || !members.every(hasClassicProtocol)) return [];
  if (members.some(({ memberEpoch }) => memberEpoch !== generation)) return [];
  const [protocol] = commonProtocols(members[0]!.classic.protocols, members);
  const change = new GroupChange(group);
  for (const { memberId } of members) removeMember(change, memberId);
  const stored: StoredGroup = {
    protocolType: CONSUMER_PROTOCOL,
    generation,
    protocol: protocol!.name,
    leaderId: null,
    changedMs,
    members: members.map(
      ({ memberId, instanceId, clientId, clientHost, rebalanceTimeoutMs, classic }) => ({
        memberId,
        instanceId,
        clientId,
        clientHost,
        rebalanceTimeoutMs,
        sessionTimeoutMs: classic.sessionTimeoutMs,
        subscription: classic.protocols.find(({ name }) => name === protocol!.name)!.metadata,
        // A group without assignments rebalances, and so finds a leader.
        assignment: new Uint8Array(0),
      }),
    ),
  };
  const { groupId } = group;
  return [
    ...change.records,
    ...deleteGroup(change.group),
    { type: 'classic-group', groupId, group: stored },
  ];
}
