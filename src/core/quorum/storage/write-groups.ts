import type { Entry, HardState } from '../../raft/entry.ts';
import type { StorageBatch } from './raft-storage.ts';

/** A batch that Raft has asked for and that is not on the disk yet. */
export interface WaitingWrite extends StorageBatch {
  readonly sequence: number;
}

/** Writes that become durable together. */
export interface WriteGroup {
  /** How many of the waiting writes belong to the group. */
  readonly count: number;
  /**
   * `null` if there is nothing to write: the pieces of a snapshot are written with the last one.
   */
  readonly batch: StorageBatch | null;
}

/**
 * Joins the oldest waiting writes to one batch. The group ends before a write that replaces the log
 * with a snapshot, which goes alone. Entries that a later write of the group truncates are not
 * written at all.
 */
export function groupWrites(waiting: readonly WaitingWrite[]): WriteGroup {
  const snapshotAt = waiting.findIndex(({ snapshot }) => snapshot !== null);
  const count = snapshotAt < 0 ? waiting.length : Math.max(1, snapshotAt);
  const entries: Entry[] = [];
  let hardState: HardState | null = null;
  let truncateFrom: number | null = null;
  for (const write of waiting.slice(0, count)) {
    hardState = write.hardState ?? hardState;
    const from = write.truncateFrom;
    if (from !== null) {
      // The truncated entries may be in this group only, or also on the disk.
      if (from < (entries[0]?.index ?? Infinity))
        truncateFrom = Math.min(from, truncateFrom ?? from);
      while ((entries.at(-1)?.index ?? -1) >= from) entries.pop();
    }
    for (const entry of write.entries) entries.push(entry);
  }
  const snapshot = waiting[0]?.snapshot ?? null;
  const isEmpty =
    hardState === null && truncateFrom === null && entries.length === 0 && snapshot === null;
  return { count, batch: isEmpty ? null : { hardState, truncateFrom, entries, snapshot } };
}
