import { partitionName, type TopicPartition } from '../model/ids.ts';
import { PersistentMap } from '../model/persistent-map.ts';
import type { CommittedOffset, GroupRecord, StoredGroup } from './group-records.ts';
import { type ModernGroup, replayModern } from './modern-group.ts';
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
}

export const emptyGroupState: GroupState = {
  classic: new PersistentMap(),
  modern: new PersistentMap(),
  offsets: new PersistentMap(),
  pending: noPendingOffsets,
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
    return { ...state, classic: setOrDelete(state.classic, groupId, record.group) };
  }
  if (record.type !== 'offset') {
    const group = replayModern(state.modern.get(groupId), record);
    return { ...state, modern: setOrDelete(state.modern, groupId, group ?? null) };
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
  const offsets = setOrDelete(offsetsOf(state, groupId), partitionName(partition), offset);
  const left = offsets.size === 0 ? null : offsets;
  return { ...state, offsets: setOrDelete(state.offsets, groupId, left) };
}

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

const setOrDelete = <V>(
  map: PersistentMap<string, V>,
  key: string,
  value: V | null,
): PersistentMap<string, V> => (value === null ? map.delete(key) : map.set(key, value));
