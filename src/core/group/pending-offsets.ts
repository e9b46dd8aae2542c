import { type ProducerId, partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';
import type { CommittedOffset } from './group-records.ts';

/** An offset that an open transaction has written. It counts when the transaction commits. */
export interface PendingOffset {
  readonly producerId: ProducerId;
  readonly groupId: string;
  readonly partition: TopicPartition;
  readonly committed: CommittedOffset;
}

/**
 * By group and partition name, each list in the order of the log. Of two commits the later record
 * wins, not the later marker, as that is what compaction keeps. So an offset that counts ends all
 * pending ones before it.
 */
export type PendingOffsets = PersistentMap<string, PersistentMap<string, readonly PendingOffset[]>>;

export const noPendingOffsets: PendingOffsets = new PersistentMap();

export const pendingOf = (
  pending: PendingOffsets,
  groupId: string,
  partition: TopicPartition,
): readonly PendingOffset[] => pending.get(groupId)?.get(partitionName(partition)) ?? [];

export function withPending(pending: PendingOffsets, added: PendingOffset): PendingOffsets {
  const { groupId, partition, producerId } = added;
  const others = pendingOf(pending, groupId, partition).filter(
    (each) => each.producerId !== producerId,
  );
  return setPending(pending, groupId, partition, [...others, added]);
}

export function setPending(
  pending: PendingOffsets,
  groupId: string,
  partition: TopicPartition,
  offsets: readonly PendingOffset[],
): PendingOffsets {
  const before = pending.get(groupId) ?? new PersistentMap();
  const name = partitionName(partition);
  const after = offsets.length === 0 ? before.delete(name) : before.set(name, offsets);
  return after.size === 0 ? pending.delete(groupId) : pending.set(groupId, after);
}

/**
 * Takes in the marker of a producer. Returns what stays pending, and the offsets that count now.
 */
export function endPending(
  before: PendingOffsets,
  producerId: ProducerId,
  commits: boolean,
): { readonly pending: PendingOffsets; readonly counted: readonly PendingOffset[] } {
  let pending = before;
  const counted: PendingOffset[] = [];
  for (const ofGroup of before.values()) {
    for (const offsets of ofGroup.values()) {
      const at = offsets.findIndex((each) => each.producerId === producerId);
      const own = offsets[at];
      if (own === undefined) continue;
      if (commits) counted.push(own);
      const left = commits ? offsets.slice(at + 1) : offsets.toSpliced(at, 1);
      pending = setPending(pending, own.groupId, own.partition, left);
    }
  }
  return { pending, counted };
}
