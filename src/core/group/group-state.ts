import { FIXED_BYTES } from '../../base/model/fixed-costs.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';
import type { CommittedOffset, GroupRecord, StoredGroup } from './group-records.ts';
import { type ModernGroup, replayModern, setOrDelete } from './modern-group.ts';
import {
  endPending,
  noPendingOffsets,
  type PendingOffsets,
  setPending,
  withPending,
} from './pending-offsets.ts';

/** The offset that a group has committed for a partition. */
export interface PartitionOffset extends CommittedOffset {
  readonly partition: TopicPartition;
}

/** The offsets of a group, by partition name. */
export type GroupOffsets = PersistentMap<string, PartitionOffset>;

/** All groups of one partition of the offsets topic. Immutable. */
export interface GroupState {
  readonly classic: PersistentMap<string, StoredGroup>;
  readonly modern: PersistentMap<string, ModernGroup>;
  /** Only groups that have offsets. */
  readonly offsets: PersistentMap<string, GroupOffsets>;
  readonly pending: PendingOffsets;
  /** About what the groups and their committed offsets take in the heap. */
  readonly bytes: number;
}

export const emptyGroupState: GroupState = {
  classic: new PersistentMap(),
  modern: new PersistentMap(),
  offsets: new PersistentMap(),
  pending: noPendingOffsets,
  bytes: 0,
};

const noOffsets: GroupOffsets = new PersistentMap();

export const offsetsOf = ({ offsets }: GroupState, groupId: string): GroupOffsets =>
  offsets.get(groupId) ?? noOffsets;

export const isKnownGroup = (state: GroupState, groupId: string): boolean =>
  state.classic.has(groupId) || state.modern.has(groupId) || state.offsets.has(groupId);

export const groupIds = ({ classic, modern, offsets }: GroupState): ReadonlySet<string> =>
  new Set([...classic.keys(), ...modern.keys(), ...offsets.keys()]);

export function replayGroupRecord(state: GroupState, record: GroupRecord): GroupState {
  if (record.type === 'marker') {
    const { producerId, type } = record.marker;
    const { pending, counted } = endPending(state.pending, producerId, type === 'commit');
    return counted.reduce(withOffset, { ...state, pending });
  }
  const { groupId } = record;
  if (record.type === 'classic-group') {
    const bytes =
      state.bytes +
      classicBytes(groupId, record.group) -
      classicBytes(groupId, state.classic.get(groupId));
    return { ...state, bytes, classic: setOrDelete(state.classic, groupId, record.group) };
  }
  if (record.type !== 'offset') {
    const before = state.modern.get(groupId);
    const group = replayModern(before, record);
    const bytes = state.bytes + modernBytes(group) - modernBytes(before);
    return { ...state, bytes, modern: setOrDelete(state.modern, groupId, group ?? null) };
  }
  const { partition, committed, producer } = record;
  if (producer !== undefined && committed !== null) {
    const { producerId } = producer;
    return {
      ...state,
      pending: withPending(state.pending, { producerId, groupId, partition, committed }),
    };
  }
  if (!state.pending.has(groupId)) return withOffset(state, record);
  return withOffset(
    { ...state, pending: setPending(state.pending, groupId, partition, []) },
    record,
  );
}

function withOffset(
  state: GroupState,
  { groupId, partition, committed }: Omit<GroupRecord & { type: 'offset' }, 'type'>,
): GroupState {
  const offset = committed && partitionOffset(partition, committed);
  const [before, name] = [offsetsOf(state, groupId), partitionName(partition)];
  const offsets = setOrDelete(before, name, offset);
  const bytes = state.bytes + offsetBytes(offset) - offsetBytes(before.get(name));
  const left = offsets.size === 0 ? null : offsets;
  return { ...state, bytes, offsets: setOrDelete(state.offsets, groupId, left) };
}

const offsetBytes = (offset: PartitionOffset | null | undefined): number =>
  offset ? 360 + offset.partition.topic.length + offset.metadata.length : 0;

const groupBytes = (groupId: string, members: number): number =>
  900 + 2 * groupId.length + 2_000 * members;

/** Each topic that is read is in an assignment, in its target and among the owners. */
const modernBytes = (group: ModernGroup | undefined): number =>
  group
    ? groupBytes(group.groupId, group.members.size) +
      2 * FIXED_BYTES.subscribedName * group.nameCount +
      700 * group.owners.size
    : 0;

const classicBytes = (groupId: string, group: StoredGroup | null | undefined): number =>
  group?.members.reduce(
    (sum, { subscription, assignment }) => sum + subscription.length + assignment.length,
    groupBytes(groupId, group.members.length),
  ) ?? 0;

/** Names each field: a spread makes a larger object, and a coordinator may hold millions. */
const partitionOffset = (
  partition: TopicPartition,
  {
    offset,
    leaderEpoch,
    metadata,
    committedMs,
    expiresMs,
    isOfKafka,
    hasOwnEpoch,
    topicId,
  }: CommittedOffset,
): PartitionOffset => ({
  partition,
  offset,
  leaderEpoch,
  metadata,
  committedMs,
  expiresMs,
  isOfKafka,
  hasOwnEpoch,
  topicId,
});
