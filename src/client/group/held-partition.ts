import type { AssignedPartition } from '../../base/rpc/generated/varve/v1/group.ts';
import { type BatchRange, PartitionReader } from '../consumer/partition-reader.ts';
import {
  fromStored,
  type GroupOffset,
  type StoredOffset,
  splitSeenTo,
  withSeenTo,
} from './group-offset.ts';

/** A call of a handler, or a pass through the body of a loop. */
export interface Work {
  readonly held: HeldPartition;
  /** The offset of one record, or the offsets of a batch. */
  readonly offsets: readonly number[];
  /** Set by `start`. A map of the work itself would keep its records in memory (see `Slots`). */
  id?: number;
  /** Whether it counts in `awaitedCount`. */
  isAwaited?: boolean;
}

/** The failed attempts at a record. */
export interface Retries {
  readonly count: number;
  /** The end of the backoff, on the monotonic clock. */
  readonly dueMs: number;
}

export interface HeldRules {
  /** Only `approve` says that records are processed. */
  readonly isManual: boolean;
  /** Drops what was fetched for the partition and not handed out. */
  readonly dropFetched: (held: HeldPartition) => void;
}

/**
 * A partition that a member of a group reads, and which of its records are finished. Pure.
 *
 * A record that the reader hands out is *open* until it is finished or given back. One that was
 * given back comes *again*: the reader goes back to it, and leaves out the finished records after
 * it.
 */
export class HeldPartition extends PartitionReader {
  /** `onAssigned` has returned for it. */
  isStarted = false;
  /** The group no longer takes commits for it from this member. */
  isLost = false;
  /** What the coordinator has; undefined if that is not known. */
  stored: StoredOffset | undefined;
  /**
   * The group needs no tombstone below it: the records that those delete were gone when it began.
   * Undefined if the topic is not compacted, and until the first response where the group begins.
   */
  tombstonesSeenTo: number | undefined;
  /** The work that the member waits for before it gives up the partition. */
  awaitedCount = 0;
  /** By offset. They outlive the items of `run`, so that a pause or `giveUp` does not reset them. */
  readonly retries: Map<number, Retries> = new Map();
  readonly #rules: HeldRules;
  /** The id of the work on each open record; null while the record is queued. */
  readonly #open = new Map<number, number | null>();
  readonly #again: Set<number>;
  /** Records that the application has marked with `begin`. */
  readonly #begun = new Set<number>();
  /** How far the reader had come before it went back. */
  #reached: number;
  /** The application has said that the records before it are processed. */
  #approved: number;
  /** Commits stay at or above it, until the application moves back. */
  #floor: number;
  /** Where the application has moved back to, until a record comes from there. */
  #movedBackTo: number = Number.POSITIVE_INFINITY;
  /** How far the reader had come before the application moved back. */
  #movedBackFrom = 0;
  #unreadable: number | undefined;
  #round = 0;
  #lastWorkId = 0;
  #leaderEpoch: number | undefined;

  /** @param start counts if the group has no offset for the partition */
  constructor(assigned: AssignedPartition, start: number, rules: HeldRules) {
    const { topicId, committedOffset, committedMetadata } = assigned;
    const { metadata, seenTo } = splitSeenTo(committedMetadata);
    const stored = { offset: committedOffset, metadata };
    const position = committedOffset < 0 ? start : committedOffset;
    super(assigned, topicId, { position, endOffset: Number.POSITIVE_INFINITY });
    const { end, pending } = fromStored({ ...stored, offset: position });
    this.isPaused = true;
    this.tombstonesSeenTo = seenTo;
    // Text of another application stays until the offset moves.
    this.stored = { ...stored, metadata: withSeenTo(pending.length > 0 ? metadata : '', seenTo) };
    this.#rules = rules;
    this.#again = new Set(pending);
    this.#reached = end;
    this.#approved = end;
    this.#floor = position;
    this.#leaderEpoch = assigned.committedLeaderEpoch;
  }

  /**
   * No record that the group has passed is of a later leader epoch; undefined if that is not known.
   * Commits carry it, so that the next owner detects records that have replaced those (KIP-320).
   */
  get leaderEpoch(): number | undefined {
    return this.#leaderEpoch;
  }

  override get lastEpoch(): number {
    return Math.max(super.lastEpoch, this.#leaderEpoch ?? -1);
  }

  /** The leader checks the offsets before the position. This checks the finished ones after it. */
  override meetBatch({ baseOffset, nextOffset, leaderEpoch }: BatchRange): void {
    const known = this.#leaderEpoch ?? leaderEpoch;
    if (leaderEpoch > known && baseOffset < this.#reached) {
      const from = Math.max(baseOffset, this.position);
      this.#forgetFrom(from);
      this.#replacedFrom(from);
    }
    if (nextOffset >= this.#reached) this.#leaderEpoch = Math.max(known, leaderEpoch);
  }

  /**
   * Takes note of how far compaction had come at a response. True if it has dropped tombstones that
   * the group needs, and has not fetched.
   */
  missesTombstones(tombstonesFrom: number, compactedTo: number): boolean {
    // Records behind an unfinished first one may be finished.
    const hasNothing = this.fetchOffset === 0 && this.#reached === 0;
    if (this.tombstonesSeenTo === undefined || hasNothing)
      this.tombstonesSeenTo = Math.max(tombstonesFrom, compactedTo);
    return tombstonesFrom > Math.max(this.tombstonesSeenTo, this.fetchOffset);
  }

  /** Rises when the queued records are taken back. */
  get round(): number {
    return this.#round;
  }

  /** The records before the position that no handler has begun, or that wait for a retry. */
  override get waitingCount(): number {
    return this.#open.values().reduce<number>((count, id) => count + (id === null ? 1 : 0), 0);
  }

  get hasBegunRecords(): boolean {
    return this.#begun.size > 0;
  }

  /** The reader has gone back, and hands out only records that were left unfinished. */
  get isReadingGaps(): boolean {
    return this.position < this.#reached && this.#again.size > 0;
  }

  override get finishedTo(): number {
    let first = this.position;
    for (const offsets of [this.#open, this.#again])
      for (const offset of offsets.keys()) first = Math.min(first, offset);
    return first;
  }

  override wants(offset: number): boolean {
    return offset >= this.#reached || this.#again.has(offset);
  }

  override handOut(offset: number): void {
    if (offset < this.#reached) this.#again.delete(offset);
    this.#movedBackTo = Number.POSITIVE_INFINITY;
    this.#open.set(offset, null);
  }

  override meetUnreadable(offset: number): void {
    this.#movedBackTo = Number.POSITIVE_INFINITY;
    this.#unreadable = offset;
  }

  /** The offset after the last record that this member may have given to the application. */
  get metTo(): number {
    return Math.max(this.#reached, this.position, this.#movedBackFrom);
  }

  hasMet(offset: number): boolean {
    return offset < this.metTo || offset === this.#unreadable;
  }

  /**
   * The log no longer has the position. If it has lost its end, other records have taken the
   * offsets.
   */
  override jumpTo(offset: number): void {
    this.#leaderEpoch = undefined;
    if (offset < this.position) {
      this.#replacedFrom(offset);
      // Unfinished records before the offset still exist. The move forgets the fetched epoch.
      this.repeatFrom(offset);
      this.moveTo(this.position);
    } else this.moveTo(offset);
  }

  /** The record was handed out, and has neither begun nor been taken back. */
  isWaiting(offset: number): boolean {
    return this.#open.get(offset) === null;
  }

  /** False if the records were taken back since they were handed out. */
  start(work: Work): boolean {
    if (!this.isWaiting(work.offsets[0]!)) return false;
    work.id = ++this.#lastWorkId;
    for (const offset of work.offsets) this.#open.set(offset, work.id);
    return true;
  }

  /** Queues a record again for another attempt. False if a pause or a move has taken it back. */
  suspend(work: Work): boolean {
    return !this.isPaused && this.#requeue(work);
  }

  /** False if a move or `approve` has taken the records from the work. */
  #requeue(work: Work): boolean {
    let isAny = false;
    for (const offset of work.offsets) {
      if (this.#open.get(offset) !== work.id) continue;
      this.#open.set(offset, null);
      isAny = true;
    }
    return isAny;
  }

  /** A queued record is passed over without any work. */
  leaveOut(offset: number): void {
    this.#open.delete(offset);
  }

  /** Records that are not finished come again. Work from before a seek changes nothing. */
  end(work: Work, isFinished: boolean): void {
    if (isFinished) {
      for (const offset of work.offsets)
        if (this.#open.get(offset) === work.id) this.#open.delete(offset);
    } else {
      this.#requeue(work);
      this.recall();
    }
  }

  /**
   * Takes back the queued records, and goes back to the first record that comes
   * again.
   */
  recall(): void {
    this.#round++;
    this.#dropRemoved();
    for (const [offset, workId] of this.#open) {
      if (workId !== null) continue;
      this.#open.delete(offset);
      this.#again.add(offset);
    }
    this.#rules.dropFetched(this);
    this.#reached = Math.max(this.#reached, this.position);
    let first = this.position;
    for (const offset of this.#again) first = Math.min(first, offset);
    if (first < this.position) this.moveTo(first);
  }

  /** All records from `offset` on come, and none before it. */
  seek(offset: number): void {
    if (offset !== this.position) this.tombstonesSeenTo = undefined;
    this.#leaderEpoch = undefined;
    this.#open.clear();
    this.#again.clear();
    this.recall();
    this.#forgetFrom(offset);
    this.#reached = offset;
    this.moveTo(offset);
  }

  /** A record comes again, with all that follow it. */
  repeatFrom(offset: number): void {
    this.#begun.delete(offset);
    this.recall();
    if (offset >= this.#reached) return;
    this.#forgetFrom(offset);
    if (offset < this.position) this.moveTo(offset);
  }

  /** No commit passes the record until `approve`. */
  begin(offset: number): void {
    this.#begun.add(offset);
  }

  /** The handler that called `begin` has failed, so nothing would end the mark. */
  cancelBegin(offset: number): void {
    this.#begun.delete(offset);
  }

  /**
   * The application says that a record is processed.
   *
   * @param withEarlier also approves earlier open records. False in `run`: other handlers have them
   */
  approve(offset: number, withEarlier: boolean): void {
    this.#begun.delete(offset);
    if (offset === this.#unreadable && offset === this.position)
      this.#reached = Math.max(this.#reached, offset + 1);
    // Late work from before a move back must not pass the records that have yet to come again.
    const isAhead =
      offset >= Math.max(this.#reached, this.position) && offset < this.#movedBackFrom;
    if (offset >= this.#movedBackTo || (isAhead && !this.#open.has(offset))) return;
    for (const offsets of [this.#open, this.#again]) {
      offsets.delete(offset);
      if (!withEarlier) continue;
      for (const each of offsets.keys()) if (each < offset) offsets.delete(each);
    }
    this.#approved = Math.max(this.#approved, offset + 1);
  }

  /** Ends what `begin` has marked before an offset. */
  finishBefore(offset: number): void {
    for (const each of this.#begun) if (each < offset) this.#begun.delete(each);
  }

  /** What may be committed now. */
  progress(): GroupOffset {
    this.#dropRemoved();
    const read = this.#rules.isManual ? 0 : Math.max(this.#reached, this.position);
    const end = Math.max(read, this.#approved, this.#floor);
    const pending = [...new Set([...this.#open.keys(), ...this.#again, ...this.#begun])]
      .filter((offset) => offset >= this.#floor && offset < end)
      .sort((a, b) => a - b);
    this.#floor = pending[0] ?? end;
    for (const offset of this.retries.keys()) if (offset < this.#floor) this.retries.delete(offset);
    return { end, pending };
  }

  /**
   * The reader has passed these without handing them out: retention or compaction has removed them.
   */
  #dropRemoved(): void {
    for (const offset of this.#again) if (offset < this.position) this.#again.delete(offset);
  }

  /** Other records have taken the offsets from `offset` on. */
  #replacedFrom(offset: number): void {
    // The stored epoch must be replaced, even if the group ends up at the same offset.
    this.stored = undefined;
    for (const each of this.retries.keys()) if (each >= offset) this.retries.delete(each);
  }

  #forgetFrom(offset: number): void {
    if (offset < this.#reached) this.#movedBackTo = offset;
    this.#movedBackFrom = Math.max(this.#movedBackFrom, this.#reached);
    for (const offsets of [this.#open, this.#again]) {
      for (const each of offsets.keys()) if (each >= offset) offsets.delete(each);
    }
    this.#reached = Math.min(this.#reached, offset);
    this.#approved = Math.min(this.#approved, offset);
    this.#floor = Math.min(this.#floor, offset);
  }
}
