import type { Offset, ProducerId } from '../../../../base/model/ids.ts';
import {
  appendedAt,
  bytesOf,
  hasTransactions,
  LAST_APPEND_MS,
  lastOffsetOf,
  merged,
  type ProducerEntry,
  type ProducerState,
  stateOf,
  TXN_FIRST_OFFSET,
} from './producer-entry.ts';

/**
 * After this time without an append, a producer no longer repeats a batch. Clients give up after
 * two minutes by default (`delivery.timeout.ms`).
 */
export const RETRY_MS: number = 10 * 60_000;

export const isIdleAt = (entry: ProducerEntry, nowMs: number): boolean =>
  entry[LAST_APPEND_MS] <= nowMs - RETRY_MS && entry[TXN_FIRST_OFFSET] < 0;

/** The notes of a producer, with a transactional id of usual length. */
const NOTES_BYTES = 224;

/** What only this process knows of a producer. It is in no snapshot. */
export interface ProducerNotes {
  /** The producer's last transaction marker, if this process wrote it as the leader. */
  readonly ledMarker?: LedMarker | undefined;
  /** The id under which a coordinator has vouched for it. */
  readonly transactionalId?: string;
}

export type KnownProducer = ProducerState & ProducerNotes;

export interface LedMarker {
  readonly offset: Offset;
  /** Where the decision that the marker carries out stands in the log of its coordinator. */
  readonly decisionOffset: number;
}

/**
 * The producers of one partition by age. A *recent* one may still repeat a batch, or has an open
 * transaction. The others are *idle*, and can be forgotten.
 */
export class ProducerTable {
  /** Both maps are in the order of the last appends, oldest first. */
  readonly #recent = new Map<ProducerId, ProducerEntry>();
  readonly #idle = new Map<ProducerId, ProducerEntry>();
  readonly #notes = new Map<ProducerId, ProducerNotes>();
  #recentBytes = 0;
  #idleBytes = 0;
  #retryHorizon = 0;

  /** No batch before this offset is repeated any more. */
  get retryHorizon(): number {
    return this.#retryHorizon;
  }

  get size(): number {
    return this.#recent.size + this.#idle.size;
  }

  get recentBytes(): number {
    return this.#recentBytes;
  }

  get idleBytes(): number {
    return this.#idleBytes;
  }

  entry(id: ProducerId): ProducerEntry | undefined {
    return this.#recent.get(id) ?? this.#idle.get(id);
  }

  /** A copy. */
  get(id: ProducerId): KnownProducer | undefined {
    const entry = this.entry(id);
    return entry && Object.assign(stateOf(id, entry), this.#notes.get(id));
  }

  /** Copies, oldest first. */
  *[Symbol.iterator](): Generator<ProducerState> {
    for (const entries of [this.#idle, this.#recent])
      for (const [id, entry] of entries) yield stateOf(id, entry);
  }

  /** The producers as they are now, oldest first. The result can be walked later, and again. */
  capture(): () => Generator<ProducerState> {
    const parts = [this.#idle, this.#recent].map((entries) => ({
      ids: [...entries.keys()],
      entries: [...entries.values()],
    }));
    return function* () {
      for (const { ids, entries } of parts)
        for (let at = 0; at < ids.length; at++) yield stateOf(ids[at]!, entries[at]!);
    };
  }

  /** Makes it the newest producer. */
  set(id: ProducerId, entry: ProducerEntry): void {
    this.#remove(id);
    this.#recent.set(id, entry);
    this.#recentBytes += this.#bytesOf(id, entry);
  }

  /** Like `set`, for a producer of a snapshot, which may be idle already. */
  restore(id: ProducerId, saved: ProducerEntry, nowMs: number): void {
    const entry = merged(this.entry(id), saved);
    if (isIdleAt(entry, nowMs)) this.#setIdle(id, entry);
    else this.set(id, entry);
  }

  passHorizon(horizon: number): void {
    this.#retryHorizon = Math.max(this.#retryHorizon, horizon);
  }

  /** Does nothing for an unknown producer. */
  note(id: ProducerId, notes: ProducerNotes): void {
    const before = this.#notes.get(id);
    const addedBytes = before === undefined ? NOTES_BYTES : 0;
    if (this.#recent.has(id)) this.#recentBytes += addedBytes;
    else if (this.#idle.has(id)) this.#idleBytes += addedBytes;
    else return;
    this.#notes.set(id, { ...before, ...notes });
  }

  forgetMarker(id: ProducerId): void {
    if (this.#notes.has(id)) this.note(id, { ledMarker: undefined });
  }

  /** Finds the producers that have become idle. */
  age(nowMs: number): void {
    for (const [id, entry] of this.#recent) {
      if (entry[LAST_APPEND_MS] > nowMs - RETRY_MS) return;
      if (entry[TXN_FIRST_OFFSET] < 0) this.#setIdle(id, entry);
    }
  }

  /**
   * Takes in the retry horizon of the leader. Without it, every producer in copied batches would
   * count as recent.
   *
   * @param endOffset the end of this log, which agrees with the leader's up to there
   */
  learnHorizon(horizon: number, endOffset: Offset, nowMs: number): void {
    for (const [id, entry] of this.#recent) {
      if (lastOffsetOf(entry) >= horizon) break;
      // The offset of a marker is not kept, and it may lie beyond the horizon.
      if (entry[TXN_FIRST_OFFSET] >= 0 || (hasTransactions(entry) && horizon < endOffset)) continue;
      this.#setIdle(id, appendedAt(entry, Math.min(entry[LAST_APPEND_MS], nowMs - RETRY_MS)));
    }
    this.passHorizon(Math.min(horizon, endOffset));
  }

  /** Removes producers that have appended nothing since `beforeMs` and have no open transaction. */
  expire(beforeMs: number): void {
    for (const entries of [this.#idle, this.#recent])
      for (const [id, entry] of entries)
        if (entry[LAST_APPEND_MS] < beforeMs && entry[TXN_FIRST_OFFSET] < 0) this.#forget(id);
  }

  /** Forgets the producers that have been idle longest, until so much is free or none is left. */
  forgetIdle(bytes: number): void {
    const keptBytes = this.#idleBytes - bytes;
    for (const id of this.#idle.keys()) {
      if (this.#idleBytes <= keptBytes) return;
      this.#forget(id);
    }
  }

  /** Removes the oldest recent producers, except those with transactions, and returns them. */
  takeOldest(bytes: number): ProducerState[] {
    const keptBytes = this.#recentBytes - bytes;
    const taken: ProducerState[] = [];
    for (const [id, entry] of this.#recent) {
      if (this.#recentBytes <= keptBytes) break;
      if (hasTransactions(entry)) continue;
      taken.push(stateOf(id, entry));
      this.#forget(id);
    }
    return taken;
  }

  #setIdle(id: ProducerId, entry: ProducerEntry): void {
    this.#remove(id);
    this.#idle.set(id, entry);
    this.#idleBytes += this.#bytesOf(id, entry);
    this.passHorizon(lastOffsetOf(entry) + 1);
  }

  #forget(id: ProducerId): void {
    this.#remove(id);
    this.#notes.delete(id);
  }

  #remove(id: ProducerId): void {
    const entry = this.entry(id);
    if (entry === undefined) return;
    if (this.#recent.delete(id)) this.#recentBytes -= this.#bytesOf(id, entry);
    else if (this.#idle.delete(id)) this.#idleBytes -= this.#bytesOf(id, entry);
  }

  #bytesOf(id: ProducerId, entry: ProducerEntry): number {
    return bytesOf(entry) + (this.#notes.has(id) ? NOTES_BYTES : 0);
  }
}
