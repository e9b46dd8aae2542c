import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import { type MetadataImage, topicByName } from '../metadata/image.ts';
import { CONSUMER_PROTOCOL, subscribedTopics } from './consumer-protocol.ts';
import type { GroupRecord } from './group-records.ts';
import { type GroupState, offsetsOf, type PartitionOffset } from './group-state.ts';
import { deleteGroup } from './modern-upkeep.ts';
import { findOffset, topicOf } from './offset-keys.ts';

/** An offset that a member or a tool wants to commit. */
export interface OffsetToCommit {
  readonly partition: TopicPartition;
  readonly offset: number;
  /** -1 if not known. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  /** How long it is kept after the commit; missing for `offsets.retention.minutes`. */
  readonly retentionMs?: number | undefined;
  /** See `CommittedOffset`. */
  readonly isOfKafka?: true;
  /** Missing for whatever topic has the name. */
  readonly topicId?: string | undefined;
}

/**
 * Decides which of the offsets are committed. Each has its own outcome.
 *
 * @param refusalOf has the last word on a valid offset
 */
export function commitOffsets(
  groupId: string,
  offsets: readonly OffsetToCommit[],
  image: MetadataImage,
  maxMetadataBytes: number,
  committedMs: number,
  refusalOf?: (offset: OffsetToCommit) => ProtocolError | undefined,
): { readonly records: GroupRecord[]; readonly errors: ProtocolError[] } {
  const records: GroupRecord[] = [];
  const errors = offsets.map(
    ({ partition, offset, leaderEpoch, metadata, retentionMs, isOfKafka, topicId: read }, at) => {
      const topic = topicByName(image, partition.topic);
      if (
        topic?.partitions[partition.partition] === undefined ||
        (read ?? topic.topicId) !== topic.topicId
      ) {
        return Errors.UNKNOWN_TOPIC_OR_PARTITION;
      }
      if (Buffer.byteLength(metadata) > maxMetadataBytes) return Errors.OFFSET_METADATA_TOO_LARGE;
      const refusal = refusalOf?.(offsets[at]!);
      if (refusal !== undefined) return refusal;
      const { topicId } = topic;
      const expiresMs =
        retentionMs === undefined
          ? undefined
          : Math.min(committedMs + Math.max(0, retentionMs), Number.MAX_SAFE_INTEGER);
      const committed = {
        offset,
        leaderEpoch,
        metadata,
        committedMs,
        expiresMs,
        topicId,
        isOfKafka,
        hasOwnEpoch: (leaderEpoch >= 0 && !isOfKafka) || undefined,
      };
      records.push({ type: 'offset', groupId, partition, committed });
      return Errors.NONE;
    },
  );
  return { records, errors };
}

/**
 * A group that only stores offsets, for a tool or for consumers that choose their partitions. As in
 * Kafka it stays until it is deleted or expires, also without offsets.
 */
export const simpleGroup = (groupId: string, changedMs: number): GroupRecord => ({
  type: 'classic-group',
  groupId,
  group: {
    protocolType: '',
    generation: 0,
    protocol: null,
    leaderId: null,
    changedMs,
    members: [],
  },
});

export const withoutOffset = (groupId: string, partition: TopicPartition): GroupRecord => ({
  type: 'offset',
  groupId,
  partition,
  committed: null,
});

/** The tombstones for all records of a group. */
export function withoutGroup(state: GroupState, groupId: string): GroupRecord[] {
  const records = [...offsetsOf(state, groupId).values()].map(({ partition }) =>
    withoutOffset(groupId, partition),
  );
  if (state.classic.has(groupId)) records.push({ type: 'classic-group', groupId, group: null });
  const modern = state.modern.get(groupId);
  return modern === undefined ? records : [...records, ...deleteGroup(modern)];
}

/**
 * Deletes the expired offsets of a group, and those of purged topics that await no new topic. A
 * group without members and offsets is deleted.
 */
export function expireGroup(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  retentionMs: number,
  nowMs: number,
): GroupRecord[] {
  if (state.pending.has(groupId)) return [];
  const offsets = offsetsOf(state, groupId);
  const gone = [
    ...[...offsets.values()].filter(
      (each) =>
        topicOf(image, each.partition, each) === undefined &&
        !awaitsNewTopic(state, groupId, image, each),
    ),
    ...expiredOffsets(state, groupId, image, retentionMs, nowMs),
  ];
  if (gone.length === offsets.size && !hasMembers(state, groupId))
    return withoutGroup(state, groupId);
  return gone.map(({ partition }) => withoutOffset(groupId, partition));
}

/**
 * The offset of a purged topic is all that says that the group has to read a new topic of that name
 * from offset 0 (`addedPartitions`). Kafka's clients do not ask for that.
 */
function awaitsNewTopic(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  { partition: { topic }, isOfKafka }: PartitionOffset,
): boolean {
  const { partitions = [] } = (isOfKafka ? undefined : topicByName(image, topic)) ?? {};
  return partitions.some(
    (_, partition) => !findOffset(state, groupId, image, { topic, partition }),
  );
}

/**
 * Retention counts from when the group became empty or stopped reading the topic (KIP-211). A
 * retention time given with the commit counts from the commit. Nothing expires while an offset is
 * pending, and the offsets of a deleted topic stay until it is purged.
 */
export function expiredOffsets(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  retentionMs: number,
  nowMs: number,
): PartitionOffset[] {
  if (state.pending.has(groupId)) return [];
  const isRead = readsTopic(state, groupId);
  const emptyMs = hasMembers(state, groupId)
    ? 0
    : Math.max(
        ...[state.classic, state.modern].map((groups) => groups.get(groupId)?.changedMs ?? 0),
      );
  return [...offsetsOf(state, groupId).values()].filter((each) => {
    if (nowMs < (each.expiresMs ?? Math.max(emptyMs, each.committedMs) + retentionMs)) return false;
    const topic = topicOf(image, each.partition, each);
    if (topic === undefined)
      return awaitsNewTopic(state, groupId, image, each) && !isRead(each.partition.topic);
    return topic.deletion === undefined && !isRead(topic.name);
  });
}

/** A group that keeps offsets beyond their retention, with the newest of those. */
export interface IdleGroup {
  readonly groupId: string;
  readonly newest: PartitionOffset;
}

/**
 * The groups beyond a limit: the oldest ones of the topics that have the most. So throwaway groups
 * on one topic cost no group on another its offsets.
 */
export const groupsBeyond = (limit: number, groups: readonly IdleGroup[]): string[] =>
  [...Map.groupBy(groups, ({ newest }) => newest.partition.topic).values()]
    .flatMap((ofTopic) => ofTopic.sort(newestFirst).map((group, rank) => ({ ...group, rank })))
    .sort((a, b) => a.rank - b.rank || newestFirst(a, b))
    .slice(limit)
    .map(({ groupId }) => groupId);

const newestFirst = (a: IdleGroup, b: IdleGroup): number =>
  b.newest.committedMs - a.newest.committedMs;

/** Whether members of a group read a topic. True if a subscription cannot be decoded. */
export function readsTopic(state: GroupState, groupId: string): (topic: string) => boolean {
  const subscriptions = subscriptionsOf(state, groupId);
  return (topic) => subscriptions.some((reads) => reads(topic));
}

/** For each subscription in a group, whether it includes a topic. */
export function subscriptionsOf(
  { classic, modern }: GroupState,
  groupId: string,
): ((topic: string) => boolean)[] {
  const { subscriptions, expressions } = modern.get(groupId) ?? {};
  if (subscriptions !== undefined)
    return Array.from(
      subscriptions.values(),
      ({ names, expression }) =>
        (topic) =>
          names.includes(topic) ||
          expressions!.get(expression ?? '')?.topics.includes(topic) === true,
    );
  const { protocolType, members = [] } = classic.get(groupId) ?? {};
  return members.map(({ subscription }) => {
    const names = protocolType === CONSUMER_PROTOCOL ? subscribedTopics(subscription) : null;
    const topics = names && new Set(names);
    return (topic) => topics?.has(topic) ?? true;
  });
}

export const hasMembers = ({ classic, modern }: GroupState, groupId: string): boolean =>
  (classic.get(groupId)?.members.length ?? 0) > 0 || (modern.get(groupId)?.members.size ?? 0) > 0;
