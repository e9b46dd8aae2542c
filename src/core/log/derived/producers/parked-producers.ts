import type { ProducerId } from '../../../../base/model/ids.ts';
import type { ReadScratch, ScratchFiles } from '../../disk/scratch-files.ts';
import {
  entryOf,
  lastOffsetOf,
  merged,
  type ProducerEntry,
  type ProducerState,
} from './producer-entry.ts';
import { decodeOwnProducers, ownEncoder } from './producer-snapshot.ts';
import { type ProducerTable, RETRY_MS } from './producer-table.ts';

/** One search takes at most so many producers, and about as many results are remembered. */
const MAX_SEARCHED = 1024;

/** Producers that were parked together, and the bounds of their fields. */
interface Group {
  readonly read: ReadScratch;
  readonly size: number;
  readonly minId: number;
  readonly maxId: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly lastAppendMs: number;
}

/**
 * The recent producers of a partition that memory has no room for. They wait in scratch files until
 * they are idle. Only a leader needs one back: a follower begins another entry for the later
 * batches, and the two are merged when they meet. One before the retry horizon never comes back,
 * as the table may have forgotten its later batches.
 */
export class ParkedProducers {
  readonly #table: ProducerTable;
  readonly #scratch: ScratchFiles;
  /** Oldest first. */
  readonly #groups = new Set<Group>();
  /** The table has all that is parked of these. */
  readonly #recalled = new Set<ProducerId>();
  #wanted = new Set<ProducerId>();
  #isSearching = false;

  constructor(table: ProducerTable, scratch: ScratchFiles) {
    this.#table = table;
    this.#scratch = scratch;
  }

  get size(): number {
    return this.#groups.values().reduce((sum, { size }) => sum + size, 0);
  }

  /** No parked batch begins before this offset. */
  get firstOffset(): number {
    return this.#groups.values().reduce((at, group) => Math.min(at, group.firstOffset), Infinity);
  }

  /** Whether the table may lack something of this producer. */
  mayHave(id: ProducerId): boolean {
    if (this.#groups.size === 0 || this.#recalled.has(id)) return false;
    return this.#groups.values().some(({ minId, maxId }) => id >= minId && id <= maxId);
  }

  /** Moves about so many bytes of the oldest recent producers out of the table. */
  park(bytes: number): void {
    const states = this.#table.takeOldest(bytes);
    if (states.length === 0) return;
    const encoder = ownEncoder(states.length);
    let [minId, maxId, firstOffset, lastOffset, lastAppendMs] = [Infinity, -1, Infinity, -1, 0];
    for (const state of states) {
      encoder.add(state);
      this.#recalled.delete(state.id);
      minId = Math.min(minId, state.id);
      maxId = Math.max(maxId, state.id);
      firstOffset = Math.min(firstOffset, state.batches[0]?.firstOffset ?? Infinity);
      lastOffset = Math.max(lastOffset, state.batches.at(-1)?.lastOffset ?? -1);
      lastAppendMs = Math.max(lastAppendMs, state.lastAppendMs);
    }
    const read = this.#scratch.put(encoder.finish(), RETRY_MS);
    const size = states.length;
    this.#groups.add({ read, size, minId, maxId, firstOffset, lastOffset, lastAppendMs });
  }

  /** Forgets the groups whose producers have all become idle. */
  age(nowMs: number): void {
    for (const group of this.#groups) {
      if (group.lastAppendMs <= nowMs - RETRY_MS) this.#table.passHorizon(group.lastOffset + 1);
      if (group.lastOffset < this.#table.retryHorizon) this.#groups.delete(group);
    }
    if (this.#groups.size === 0) this.#recalled.clear();
  }

  /** The producers that are parked now, in groups. The result can be walked later, and again. */
  capture(): () => AsyncGenerator<Iterable<ProducerState>> {
    const [groups, { retryHorizon }] = [[...this.#groups], this.#table];
    return async function* () {
      for (const group of groups) yield statesOf(await group.read(), retryHorizon);
    };
  }

  /**
   * Brings these producers back into the table, now or after the search that is running. Throws
   * if a file cannot be read. They then stay parked, and the caller can ask again.
   */
  async recall(ids: readonly ProducerId[]): Promise<void> {
    for (const id of ids)
      if (this.#wanted.size < MAX_SEARCHED && this.mayHave(id)) this.#wanted.add(id);
    if (this.#isSearching) return;
    this.#isSearching = true;
    try {
      while (this.#wanted.size > 0) await this.#search();
    } finally {
      this.#isSearching = false;
    }
  }

  async #search(): Promise<void> {
    const ids = this.#wanted;
    this.#wanted = new Set();
    const found = new Map<ProducerId, ProducerEntry>();
    // The loop also reaches the groups that are parked while it waits.
    for (const { read, minId, maxId } of this.#groups) {
      if (!ids.values().some((id) => id >= minId && id <= maxId)) continue;
      for (const state of statesOf(await read(), 0))
        if (ids.has(state.id)) found.set(state.id, merged(found.get(state.id), entryOf(state)));
    }
    const table = this.#table;
    for (const [id, entry] of found)
      if (lastOffsetOf(entry) >= table.retryHorizon) table.set(id, merged(entry, table.entry(id)));
    if (this.#recalled.size > MAX_SEARCHED) this.#recalled.clear();
    for (const id of ids) this.#recalled.add(id);
  }
}

function* statesOf(bytes: Uint8Array | undefined, retryHorizon: number): Generator<ProducerState> {
  if (bytes === undefined) return;
  for (const state of decodeOwnProducers(bytes).states)
    if ((state.batches.at(-1)?.lastOffset ?? -1) >= retryHorizon) yield state;
}
