import { ApiError } from '../../../base/model/errors.ts';
import { MAX_HEADERS } from '../../../base/rpc/api/message-limits.ts';
import type { Counter } from '../../../base/telemetry/metrics.ts';
import type { RecordCursor } from '../../../core/records/record-cursor.ts';
import type { Job } from '../rules/job-chunks.ts';
import { UNCHECKED } from './erasure-gate.ts';
import type { Offer, Run } from './job-records.ts';
import { hashOf, type ReaderParts } from './reader-parts.ts';
import type { RecordWalk } from './record-walk.ts';
import type { SavedJobs } from './saved-jobs.ts';

/** A partition passes over this many filtered or blocked records in one turn of the event loop. */
const PASSED_PER_TURN = 1_000;

const NO_KEY = { keyHash: undefined };

/** Turns the records that the queue has not looked at into jobs, in the order of the log. */
export class NewJobs {
  readonly #parts: ReaderParts;
  readonly #saved: SavedJobs;
  readonly #missed: Counter;
  /** Brings the node's budget up to date. */
  readonly #charge: () => void;
  #walk: RecordWalk | undefined;
  #check = UNCHECKED;
  #passed = 0;

  constructor(parts: ReaderParts, saved: SavedJobs, missed: Counter, charge: () => void) {
    this.#parts = parts;
    this.#saved = saved;
    this.#missed = missed;
    this.#charge = charge;
  }

  /** Whether it has read records ahead. */
  get isAtHand(): boolean {
    return this.#walk !== undefined;
  }

  /** Of those records. */
  get bytes(): number {
    return this.#walk?.heldBytes ?? 0;
  }

  forget(): void {
    this.#walk = undefined;
  }

  /** Call it once in a turn. It asks for another one if records are left to pass. */
  endTurn(): void {
    if (this.#passed >= PASSED_PER_TURN) this.#parts.owner.wake();
    this.#passed = 0;
  }

  /** Begins the next record that can begin. */
  take(): Offer | undefined {
    const { jobs, records, gate, events } = this.#parts;
    for (let next = this.reach(); next !== undefined; next = this.reach()) {
      const cursor = this.#walk!.cursor!;
      const offer = records.offerOf(jobs.begin(cursor.offset, next.keyHash), cursor);
      if (gate.admit(offer, this.#check)) return offer;
      this.#passed++;
      events.changed();
    }
    return undefined;
  }

  /**
   * Begins the next records, as far as they make a run, and up to the one that reaches `maxBytes`.
   * It does not ask the `ErasureGate`.
   */
  takeRun(most: number, maxBytes: number): Run | undefined {
    if (this.reach() !== NO_KEY) return undefined;
    const walk = this.#walk!;
    const { batch } = walk;
    const cursor = walk.cursor!;
    const start = cursor.recordStart;
    const jobs: Job[] = [];
    let end = start;
    while (walk.cursor === cursor && cursor.recordStart === end) {
      if (cursor.headerCount > MAX_HEADERS) break;
      const job = this.#parts.jobs.begin(cursor.offset);
      job.timestampMs = cursor.timestamp;
      end = cursor.position;
      if (jobs.push(job) >= most || end - start >= maxBytes || this.reach() !== NO_KEY) break;
    }
    return end > start ? { jobs, batch: batch!, records: cursor.between(start, end) } : undefined;
  }

  /** Goes on to the next record that can begin, and tells which key it would hold. Hot path. */
  reach(): Pick<Job, 'keyHash'> | undefined {
    const { jobs, gate, growths, memory, events } = this.#parts;
    if (gate.hasExpired(this.#check)) this.forget();
    const walk = this.#walk;
    if (walk === undefined) return undefined;
    const passedBefore = this.#passed;
    try {
      for (; memory.mayBegin() && this.#passed < PASSED_PER_TURN; this.#passed++) {
        const cursor = walk.seek(jobs.nextOffset, memory);
        if (cursor === undefined) return this.#endWalk(walk.nextOffset);
        if (cursor.offset >= growths.limit) return this.#endWalk(growths.limit);
        const next = this.#passOrKeep(cursor);
        if (next === 'scanning') break;
        if (next !== undefined) return next;
      }
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // The next read begins at the same place, and reports the error.
      this.forget();
    } finally {
      if (this.#passed > passedBefore) events.changed();
    }
    return undefined;
  }

  /** While it reads, `nextOffset` stays as it is: no new record is at hand. Rejects with `ApiError`. */
  async read(): Promise<void> {
    const { partition, jobs, records, gate, memory, owner, events } = this.#parts;
    const { logStartOffset } = partition.log;
    events.deleted([], Math.max(0, logStartOffset - jobs.nextOffset));
    this.#skipTo(logStartOffset);
    const from = jobs.nextOffset;
    const walk = await records.walk(from);
    this.#check = await gate.checkWalk(walk, from);
    if (owner.signal.aborted) return;
    if (walk.bytes > 0) this.#countCompacted(walk, from);
    if (walk.seek(from, memory) !== undefined) this.#walk = walk;
    else if (walk.bytes > 0) this.#skipTo(walk.nextOffset);
    // At once, so that the next read to end finds less room.
    this.#charge();
  }

  #endWalk(nextOffset: number): undefined {
    this.forget();
    this.#charge();
    this.#skipTo(nextOffset);
  }

  /**
   * Passes a record that is not a job, or must wait for its key. Otherwise tells which key it
   * holds.
   */
  #passOrKeep(cursor: RecordCursor): Pick<Job, 'keyHash'> | 'scanning' | undefined {
    const { partition, jobs, records, selector, keys, ticks, owner, events, blockedMarkers } =
      this.#parts;
    const { offset } = cursor;
    if (!selector.isJob(cursor)) return void jobs.skipTo(offset + 1);
    if (this.#check.erased.has(offset)) {
      events.erased([], 1);
      return void jobs.skipTo(offset + 1);
    }
    const verdict = ticks.verdictOn(cursor, cursor.headerCount);
    if (verdict === 'scanning') return verdict;
    if (verdict === 'missed') {
      this.#missed.add(1);
      return void jobs.skipTo(offset + 1);
    }
    // A worker deletes what it has of a key at its marker, so later events must not overtake that.
    // Nor may the retry of a table's old value follow a newer one.
    const ordersKeys =
      owner.queue.ordersKeys ||
      partition.log.config.keyIndex === 'table' ||
      records.isMarker(cursor);
    // Keys that are busy stay in order, also if the queue no longer asks for that.
    if (!ordersKeys && !jobs.hasBusyKeys && !keys.applies) return NO_KEY;
    const { key } = cursor;
    const keyHash = hashOf(key);
    if (jobs.block(offset, keyHash)) {
      if (records.isMarker(cursor)) blockedMarkers.add(offset);
      return undefined;
    }
    if (!keys.applies) return ordersKeys && key !== null ? { keyHash } : NO_KEY;
    // It lines up behind the other keys, and counts towards the size of the next save.
    jobs.release(jobs.begin(offset, keyHash));
    return void events.changed();
  }

  /** The offsets up to there have no records. */
  #skipTo(offset: number): void {
    if (this.#parts.jobs.skipTo(offset)) this.#parts.events.changed();
  }

  #countCompacted(walk: RecordWalk, from: number): void {
    const { compactedTo, compactingTo } = this.#parts.partition.log;
    const count = walk.gaps(
      Math.max(from, this.#saved.countedTo),
      Math.max(compactedTo, compactingTo),
    );
    this.#saved.countedTo = Math.max(this.#saved.countedTo, walk.nextOffset);
    this.#parts.events.deleted([], count);
  }
}
