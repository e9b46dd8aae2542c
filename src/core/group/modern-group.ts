import { unreachable } from '../../base/model/assert.ts';
import type { TopicId } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';
import { type Assignment, noPartitions } from './modern-assignment.ts';
import type {
  MemberAssignment,
  MemberMetadata,
  ModernRecord,
  ResolvedExpression,
} from './modern-records.ts';

/** Member epochs with a meaning of their own. */
export const JOIN_EPOCH = 0;
export const LEAVE_EPOCH = -1;
/** A static member has left temporarily. */
export const AWAY_EPOCH = -2;

export interface ModernMember extends MemberMetadata, MemberAssignment {
  readonly memberId: string;
  /** Key of the member's subscription in the group. */
  readonly subscription: string;
}

/** A subscription that one or more members share. */
export interface Subscription {
  readonly key: string;
  readonly names: readonly string[];
  readonly expression: string | null;
  readonly memberCount: number;
}

/** A modern group. Immutable; only `replayModern` makes a new version. */
export interface ModernGroup {
  readonly groupId: string;
  /** Rises when the members, their subscriptions or the subscribed topics change. */
  readonly epoch: number;
  readonly metadataHash: bigint;
  /** When the epoch began; 0 if that is not known. */
  readonly changedMs: number;
  /** The group epoch for which the targets were computed. */
  readonly targetEpoch: number;
  readonly members: PersistentMap<string, ModernMember>;
  /** Ids of the static members, by instance id. */
  readonly instances: PersistentMap<string, string>;
  /** Members mostly share their subscription, so there are few of these. */
  readonly subscriptions: PersistentMap<string, Subscription>;
  /** The names in all subscriptions together. */
  readonly nameCount: number;
  readonly expressions: PersistentMap<string, ResolvedExpression>;
  /** The target assignment of each member, by member id. */
  readonly targets: PersistentMap<string, Assignment>;
  /** The member that may read a partition, or has not confirmed yet that it stopped. */
  readonly owners: PersistentMap<TopicId, PersistentMap<number, string>>;
}

/** The member epoch in which a member got a partition that it has. */
export const assignmentEpochOf = (
  { assignmentEpochs, memberEpoch }: MemberAssignment,
  topicId: TopicId,
  partition: number,
): number => assignmentEpochs?.get(topicId)?.get(partition) ?? Math.max(JOIN_EPOCH, memberEpoch);

/** The group after a record; undefined if there is none. */
export function replayModern(
  group: ModernGroup | undefined,
  record: ModernRecord,
): ModernGroup | undefined {
  if (record.value === null && (group === undefined || record.type === 'modern-group')) {
    return undefined;
  }
  const before = group ?? emptyGroup(record.groupId);
  return { ...before, ...changes(before, record) };
}

export const emptyGroup = (groupId: string): ModernGroup => ({
  groupId,
  epoch: 0,
  metadataHash: 0n,
  changedMs: 0,
  targetEpoch: 0,
  nameCount: 0,
  members: new PersistentMap(),
  instances: new PersistentMap(),
  subscriptions: new PersistentMap(),
  expressions: new PersistentMap(),
  targets: new PersistentMap(),
  owners: new PersistentMap(),
});

function changes(group: ModernGroup, record: ModernRecord): Partial<ModernGroup> {
  switch (record.type) {
    case 'modern-group':
      return { ...record.value };
    case 'target-epoch':
      return { targetEpoch: record.value ?? 0 };
    case 'subscription-expression':
      return { expressions: setOrDelete(group.expressions, record.expression, record.value) };
    case 'member-target':
      return { targets: setOrDelete(group.targets, record.memberId, record.value) };
    case 'modern-member':
      return record.value === null
        ? withoutMember(group, record.memberId)
        : withMember(group, record.memberId, record.value);
    case 'member-assignment':
      return withAssignment(group, record.memberId, record.value);
    default:
      return unreachable(record);
  }
}

export const setOrDelete = <K extends string | number, V>(
  map: PersistentMap<K, V>,
  key: K,
  value: V | null,
): PersistentMap<K, V> => (value === null ? map.delete(key) : map.set(key, value));

/** The assignment of a new member. */
const nothingAssigned: MemberAssignment = {
  memberEpoch: JOIN_EPOCH,
  previousMemberEpoch: JOIN_EPOCH,
  state: 'stable',
  assigned: noPartitions,
  pendingRevocation: noPartitions,
};

/** A placeholder for member metadata that compaction has removed. */
const unknownMetadata: MemberMetadata = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  subscribedTopicNames: [],
  subscribedTopicRegex: null,
  rebalanceTimeoutMs: 0,
  serverAssignor: null,
};

function withMember(
  group: ModernGroup,
  memberId: string,
  metadata: MemberMetadata,
): Partial<ModernGroup> {
  const before = group.members.get(memberId);
  const { instanceId, subscribedTopicNames, subscribedTopicRegex: expression } = metadata;
  const { subscriptions, nameCount } = withoutSubscription(group, before);
  const ownKey = subscriptionKey(metadata);
  const known = subscriptions.get(ownKey);
  // Members point to one copy of the names and of their key, as both may be long.
  const { key = ownKey, names = subscribedTopicNames, memberCount = 0 } = known ?? {};
  const shared = { subscription: key, subscribedTopicNames: names };
  const member = { ...(before ?? nothingAssigned), ...metadata, memberId, ...shared };
  return {
    members: group.members.set(memberId, member),
    instances: instanceId === null ? group.instances : group.instances.set(instanceId, memberId),
    subscriptions: subscriptions.set(key, { key, names, expression, memberCount: memberCount + 1 }),
    nameCount: nameCount + (known === undefined ? names.length : 0),
  };
}

function withoutMember(group: ModernGroup, memberId: string): Partial<ModernGroup> {
  const member = group.members.get(memberId);
  if (member === undefined) return {};
  const { instanceId } = member;
  const isReplaced = instanceId === null || group.instances.get(instanceId) !== memberId;
  return {
    ...withoutSubscription(group, member),
    members: group.members.delete(memberId),
    instances: isReplaced ? group.instances : group.instances.delete(instanceId),
  };
}

const subscriptionKey = (metadata: MemberMetadata): string =>
  JSON.stringify([metadata.subscribedTopicRegex, ...metadata.subscribedTopicNames]);

function withoutSubscription(
  { subscriptions, nameCount }: ModernGroup,
  member: ModernMember | undefined,
): Pick<ModernGroup, 'subscriptions' | 'nameCount'> {
  const known = member && subscriptions.get(member.subscription);
  if (known === undefined) return { subscriptions, nameCount };
  const memberCount = known.memberCount - 1;
  const left = memberCount === 0 ? null : { ...known, memberCount };
  return {
    subscriptions: setOrDelete(subscriptions, known.key, left),
    nameCount: nameCount - (left === null ? known.names.length : 0),
  };
}

function withAssignment(
  group: ModernGroup,
  memberId: string,
  assignment: MemberAssignment | null,
): Partial<ModernGroup> {
  const before = group.members.get(memberId);
  // After a member has left, a compacted log may keep only this record until its tombstone.
  if (before === undefined && assignment === null) return {};
  const known = before ?? { ...unknownMetadata, memberId, subscription: '' };
  const member: ModernMember = {
    ...known,
    ...(assignment ?? nothingAssigned),
    assignmentEpochs: assignment?.assignmentEpochs,
  };
  const owners = before === undefined ? group.owners : withoutOwner(group.owners, before);
  return { members: group.members.set(memberId, member), owners: withOwner(owners, member) };
}

type Owners = ModernGroup['owners'];

function withOwner(owners: Owners, member: ModernMember): Owners {
  let next = owners;
  for (const held of [member.assigned, member.pendingRevocation]) {
    for (const [topicId, partitions] of held) {
      let ofTopic = next.get(topicId) ?? new PersistentMap<number, string>();
      for (const partition of partitions) ofTopic = ofTopic.set(partition, member.memberId);
      next = next.set(topicId, ofTopic);
    }
  }
  return next;
}

/**
 * Releases a member's partitions. In a compacted log a newer owner may precede the record that ends
 * the older one's ownership, so only partitions that this member still owns are released.
 */
function withoutOwner(owners: Owners, member: ModernMember): Owners {
  let next = owners;
  for (const held of [member.assigned, member.pendingRevocation]) {
    for (const [topicId, partitions] of held) {
      let ofTopic = next.get(topicId) ?? new PersistentMap<number, string>();
      for (const partition of partitions) {
        if (ofTopic.get(partition) === member.memberId) ofTopic = ofTopic.delete(partition);
      }
      next = ofTopic.size === 0 ? next.delete(topicId) : next.set(topicId, ofTopic);
    }
  }
  return next;
}
