import { controlsOf } from '../../metadata/queues.ts';
import { ApiError } from '../../model/errors.ts';
import type { QueueFilter } from '../../model/queue-filter.ts';
import { keyHashOf } from '../../queue/busy-key.ts';
import { isSuspect, type Job, KEYLESS } from '../../queue/job-chunks.ts';
import { type Matcher, matcherOf } from '../../queue/job-filter.ts';
import { MAX_UNFINISHED, type PartitionJobs } from '../../queue/partition-jobs.ts';
import type { RecordCursor } from '../../records/record-cursor.ts';
import type { Partition } from '../../replication/partition.ts';
import { MAX_HEADERS } from '../../rpc/api/plain-record-codec.ts';
import type { Counter } from '../../telemetry/metrics.ts';
import { type ErasureCheck, type ErasureGate, UNCHECKED } from './erasure-gate.ts';
import { AT_A_TIME, EvictedJobs, KINDS, type Kind, kindOf } from './evicted-jobs.ts';
import { JobRecords, type Offer } from './job-records.ts';
import { KeyGate } from './key-gate.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';
import type { RecordWalk } from './record-walk.ts';
import type { SavedJobs } from './saved-jobs.ts';
import { TickScan } from './tick-scan.ts';

/** With this many records waiting for a job of their key, a partition hands out no new record. */
const MAX_BLOCKED = 1_000_000;
/** The same under `perKey`, where whole backlogs are blocked. */
const MAX_BLOCKED_PER_KEY = 8_000_000;
/** A partition passes over this many filtered or blocked records in one turn of the event loop. */
const PASSED_PER_TURN = 1_000;

const NO_KEY = { keyHash: undefined };

const hashOf = (key: Uint8Array | null): number => (key === null ? KEYLESS : keyHashOf(key));

/** What a reader tells its partition. */
export interface ReaderEvents {
  /** The jobs have changed, and must be saved. */
  changed(): void;
  /**
   * The log no longer has the records of these jobs, nor a number of records that were not jobs
   * yet.
   */
  deleted(jobs: readonly Job[], count: number): void;
  /** Like `deleted`, but for erased events. */
  erased(jobs: readonly Job[], count: number): void;
  /** The reader has reached a job that was dropped in advance. */
  dropped(job: Job): void;
}

interface CheckedOffer {
  readonly offer: Offer;
  readonly check: ErasureCheck;
}

/** Keeps the next jobs of a partition at hand, with their records. */
export class JobReader {
  readonly keys: KeyGate;
  readonly #partition: Partition;
  readonly #jobs: PartitionJobs;
  readonly #records: JobRecords;
  readonly #owner: PartitionOwner;
  readonly #events: ReaderEvents;
  readonly #retrier: QueueRetrier;
  readonly #gate: ErasureGate;
  readonly #evicted: EvictedJobs;
  readonly #ticks: TickScan;
  readonly #missed: Counter;
  /** The gaps that compaction has left before this offset are counted, or were never jobs. */
  #countedTo: number;
  /** The offsets of the erase markers that wait for a job of their key. */
  readonly #blockedMarkers = new Set<number>();
  #fresh: RecordWalk | undefined;
  #freshCheck = UNCHECKED;
  #scan: RecordWalk | undefined;
  /** Read and not handed out yet, the next one last. */
  readonly #atHand: Record<Kind, CheckedOffer[]> = { suspects: [], retries: [], unblocked: [] };
  #filter: QueueFilter | undefined;
  #matcher: Matcher | undefined;
  #prefersNew = false;
  #passed = 0;
  #isReading = false;
  /** How many waiting jobs that read is for, without suspects. */
  #beingRead = 0;

  constructor(
    partition: Partition,
    { jobs, isNew }: SavedJobs,
    gate: ErasureGate,
    owner: PartitionOwner,
    events: ReaderEvents,
    deps: QueueDeps,
  ) {
    this.#partition = partition;
    this.#jobs = jobs;
    this.#gate = gate;
    this.keys = new KeyGate(jobs, owner, deps);
    this.#countedTo = isNew ? partition.log.compactedTo : 0;
    this.#records = new JobRecords(owner.queue.name, partition);
    this.#owner = owner;
    this.#events = events;
    this.#retrier = new QueueRetrier('its records cannot be read', deps, owner.signal);
    const source = { jobs, records: this.#records, isJob: this.isJob.bind(this) };
    this.#ticks = new TickScan(partition, source, owner, deps);
    this.#missed = deps.meters.outcomes.missed;
    this.#evicted = new EvictedJobs(
      { load: (evicted) => this.#load(evicted), endsDropped: (job) => this.#endsDropped(job) },
      owner,
      deps,
    );
  }

  /** When a waiting job becomes due that a read would fetch. */
  get nextDueMs(): number {
    return this.#atHand.retries.length > 0
      ? Number.POSITIVE_INFINITY
      : this.#jobs.waiting.nextDueMs;
  }

  /** Whether it holds records that it could hand out, or is reading some. */
  get isBuffering(): boolean {
    const hasFresh = this.#fresh !== undefined && this.#mayBegin;
    const isReading = this.#isReading || this.#evicted.isReading;
    return isReading || hasFresh || this.#atHand.retries.length + this.#atHand.unblocked.length > 0;
  }

  /** Empty if there is none. */
  get obstacle(): string {
    const failure = this.#retrier.obstacle || this.#evicted.obstacle;
    if (failure !== '' || this.#mayBegin) return failure;
    if (this.#hasTooManyKeys)
      return `it tracks the limits of ${MAX_UNFINISHED} keys, so it reads no further`;
    return this.#jobs.size >= MAX_UNFINISHED
      ? `it has ${MAX_UNFINISHED} unfinished jobs, and begins no more`
      : `${this.#maxBlocked} records wait for earlier jobs of their keys, so it reads no further`;
  }

  /**
   * Whether it has still to find records that an earlier leader has blocked. It has more capacity
   * for them than for new ones, so that it can find all.
   */
  get mayScan(): boolean {
    return this.#jobs.scanOffset !== undefined && this.#jobs.blockedCount < 2 * this.#maxBlocked;
  }

  get suspectCount(): number {
    return (
      this.#atHand.suspects.length + this.#jobs.waiting.suspectCount + this.#evicted.suspectCount
    );
  }

  /**
   * The most jobs that it can give soon, without suspects.
   *
   * @param isSure leaves new records out unless one is at hand, as they may be no jobs
   */
  backlog(nowMs: number, isSure = false): number {
    if (this.#retrier.obstacle !== '' || !this.#partition.knowsSafeRecords) return 0;
    const unread = this.#partition.readableEnd('read_committed') - this.#jobs.nextOffset;
    const hasFresh = this.#mayBegin && (!isSure || this.#fresh !== undefined);
    const atHand = this.#atHand.retries.length + this.#atHand.unblocked.length + this.#beingRead;
    const due = this.#jobs.waiting.mostDue(nowMs) + this.#evicted.backlog;
    return (hasFresh ? Math.max(0, unread) : 0) + atHand + due;
  }

  wantsRead(nowMs: number): boolean {
    const hasJobs = this.backlog(nowMs) + this.#jobs.waiting.suspectCount > 0;
    return hasJobs || this.#evicted.isWaiting || this.mayScan;
  }

  /** Forgets the records at hand. Their jobs wait again. */
  putBack(): void {
    this.#fresh = undefined;
    for (const offers of Object.values(this.#atHand))
      for (const { offer } of offers.splice(0).reverse()) this.#giveBack(offer.job);
    for (const job of this.#evicted.takeAll()) this.#jobs.release(job);
  }

  isJob(cursor: RecordCursor): boolean {
    const { filter } = this.#owner.queue;
    if (filter !== this.#filter) [this.#filter, this.#matcher] = [filter, matcherOf(filter)];
    if (this.#matcher === undefined || this.#records.isRedrive) return true;
    // The record has too many headers to decode. It becomes a dead letter, which loses less than
    // passing it.
    if (filter.headers.length > 0 && cursor.headerCount > MAX_HEADERS) return true;
    return this.#matcher(cursor, this.#records.isMarker(cursor));
  }

  take(maySuspect: boolean): Offer | undefined {
    // Jobs that are postponed again and again must not starve the new ones.
    this.#prefersNew = !this.#prefersNew;
    const isRetryNext = (this.#atHand.retries.at(-1)?.offer.job.dueMs ?? 0) > 0;
    return (
      (maySuspect ? this.#takeFrom(this.#atHand.suspects) : undefined) ??
      (this.#prefersNew && isRetryNext ? this.#takeNew() : undefined) ??
      this.#takeFrom(this.#atHand.retries) ??
      this.#takeNew()
    );
  }

  /** Goes on to the next new record that can begin. That needs no capacity under a limit. */
  passOver(): void {
    // Under `perKey` that makes jobs, which `readAhead` does within the size of a save.
    if (!this.keys.applies) this.#takeFresh(false);
  }

  /** Begins to read records that `take` lacks, if there are any. Call it once in a turn. */
  readAhead(nowMs: number): void {
    // Also while all workers are busy, as the next record may be the first of its key.
    if (this.keys.applies) this.#takeFresh(false);
    if (this.#passed >= PASSED_PER_TURN) this.#owner.wake();
    this.#passed = 0;
    if (this.#isReading || !this.#partition.knowsSafeRecords) return;
    const jobs = this.#jobs;
    const lacking = KINDS.filter((kind) => this.#atHand[kind].length === 0);
    const wanted = lacking.flatMap((kind) => this.#takeLocal(kind, nowMs));
    this.#evicted.read(lacking);
    const hasNew = jobs.nextOffset < this.#partition.readableEnd('read_committed');
    const wantsFresh = hasNew && this.#fresh === undefined && this.#mayBegin;
    if (wanted.length > 0 || wantsFresh || this.mayScan)
      this.#owner.run(this.#read(wanted, wantsFresh));
  }

  /** Like `readAhead`, but only for that search. */
  scan(): void {
    if (!this.#isReading && this.#partition.knowsSafeRecords)
      this.#owner.run(this.#read([], false));
  }

  get #mayBegin(): boolean {
    const { size, blockedCount } = this.#jobs;
    return size < MAX_UNFINISHED && blockedCount < this.#maxBlocked && !this.#hasTooManyKeys;
  }

  get #maxBlocked(): number {
    const { perKey, hadPerKey } = controlsOf(this.#owner.queue);
    return perKey || hadPerKey ? MAX_BLOCKED_PER_KEY : MAX_BLOCKED;
  }

  get #hasTooManyKeys(): boolean {
    return (this.#jobs.throttle?.size ?? 0) >= MAX_UNFINISHED;
  }

  get #isEnded(): boolean {
    return this.#owner.signal.aborted;
  }

  /** The next waiting jobs of a kind whose records are on the disk. */
  #takeLocal(kind: Kind, nowMs: number): Job[] {
    const { waiting } = this.#jobs;
    const limit = AT_A_TIME[kind];
    let taken: Job[];
    if (kind === 'retries') taken = waiting.takeDue(nowMs, limit);
    else taken = kind === 'suspects' ? waiting.takeSuspects(limit) : waiting.takeUnblocked(limit);
    if (this.keys.applies) taken = taken.filter((job) => !this.#isHeld(job));
    const isEvicted = ({ offset }: Job): boolean => this.#partition.log.isEvicted(offset);
    if (!taken.some(isEvicted)) return taken;
    for (const job of taken.filter(isEvicted)) this.#evicted.add(job);
    // Local ones may wait behind them.
    this.#owner.wake();
    return taken.filter((job) => !isEvicted(job));
  }

  #isHeld(job: Job, key?: Uint8Array): boolean {
    if (!this.keys.applies || this.#jobs.drops.has(job.offset)) return false;
    const isHeld = this.keys.holds(job, key);
    // Other jobs and lower priorities may wait behind it.
    if (isHeld) this.#owner.wake();
    return isHeld;
  }

  /** Under `perKey`, the job keeps its turn. */
  #giveBack(job: Job): void {
    if (this.keys.applies && kindOf(job) === 'unblocked') this.#jobs.waiting.addOverdue(job);
    else this.#jobs.release(job);
  }

  #endsDropped(job: Job): boolean {
    if (this.#isEnded || !this.#jobs.drops.has(job.offset)) return false;
    this.#events.dropped(job);
    return true;
  }

  #takeNew(): Offer | undefined {
    return this.#takeFrom(this.#atHand.unblocked) ?? this.#takeFresh(true);
  }

  #takeFrom(offers: CheckedOffer[]): Offer | undefined {
    for (let next = offers.pop(); next !== undefined; next = offers.pop()) {
      const { job, record, headerCount } = next.offer;
      // A tick that has failed may be half done, and must be able to reach the dead letters.
      const verdict = job.failures > 0 ? 'run' : this.#ticks.verdictOn(record, headerCount);
      if (verdict === 'scanning') return void offers.push(next);
      if (verdict === 'missed') {
        this.#missed.add(1);
        this.#jobs.finish(job);
        this.#events.changed();
        continue;
      }
      if (this.#isHeld(job, record.key)) continue;
      if (!this.#gate.admit(next.offer, next.check)) continue;
      this.#endOrder(next.offer);
      return next.offer;
    }
    return undefined;
  }

  #takeFresh(mayTake: boolean): Offer | undefined {
    if (this.#gate.hasExpired(this.#freshCheck)) this.#fresh = undefined;
    const walk = this.#fresh;
    if (walk === undefined) return undefined;
    const passedBefore = this.#passed;
    try {
      for (; this.#mayBegin && this.#passed < PASSED_PER_TURN; this.#passed++) {
        const cursor = walk.seek(this.#jobs.nextOffset);
        if (cursor === undefined) return this.#endWalk(walk);
        const next = this.#passOrKeep(cursor);
        if (next === undefined) continue;
        if (!mayTake || next === 'scanning') break;
        const offer = this.#records.offerOf(this.#jobs.begin(cursor.offset, next.keyHash), cursor);
        if (this.#gate.admit(offer, this.#freshCheck)) return offer;
      }
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // The next read begins at the same place, and reports the error.
      this.#fresh = undefined;
    } finally {
      if (this.#passed > passedBefore) this.#events.changed();
    }
    return undefined;
  }

  #endWalk(walk: RecordWalk): undefined {
    this.#fresh = undefined;
    this.#skipTo(walk.nextOffset);
  }

  /**
   * Passes a record that is not a job, or must wait for its key. Otherwise tells which key it
   * holds.
   */
  #passOrKeep(cursor: RecordCursor): Pick<Job, 'keyHash'> | 'scanning' | undefined {
    const jobs = this.#jobs;
    const { offset } = cursor;
    if (!this.isJob(cursor)) return void jobs.skipTo(offset + 1);
    if (this.#freshCheck.erased.has(offset)) {
      this.#events.erased([], 1);
      return void jobs.skipTo(offset + 1);
    }
    const verdict = this.#ticks.verdictOn(cursor, cursor.headerCount);
    if (verdict === 'scanning') return verdict;
    if (verdict === 'missed') {
      this.#missed.add(1);
      return void jobs.skipTo(offset + 1);
    }
    // A worker deletes what it has of a key at its marker, so later events must not overtake that.
    const ordersKeys = this.#owner.queue.ordersKeys || this.#records.isMarker(cursor);
    // Keys that are busy stay in order, also if the queue no longer asks for that.
    if (!ordersKeys && !jobs.hasBusyKeys && !this.keys.applies) return NO_KEY;
    const { key } = cursor;
    const keyHash = hashOf(key);
    if (jobs.block(offset, keyHash)) return void this.#noteBlocked(cursor);
    if (!this.keys.applies) return ordersKeys && key !== null ? { keyHash } : NO_KEY;
    // It lines up behind the other keys, and counts towards the size of the next save.
    jobs.release(jobs.begin(offset, keyHash));
    return void this.#events.changed();
  }

  #noteBlocked(cursor: RecordCursor): void {
    if (this.#records.isMarker(cursor)) this.#blockedMarkers.add(cursor.offset);
  }

  /** Records that have only waited for a marker, or for a lifted `perKey`, must not wait for each other. */
  #endOrder({ job, isMarker }: Offer): void {
    if (job.keyHash === undefined || isMarker || this.keys.applies) return;
    const { queue } = this.#owner;
    if (queue.ordersKeys && job.keyHash !== KEYLESS) return;
    const wasLimited = job.keyHash === KEYLESS || controlsOf(queue).hadPerKey;
    const isStore = this.#partition.log.config.keyIndex === 'events';
    if (wasLimited ? this.#jobs.size >= MAX_UNFINISHED : !isStore) return;
    this.#jobs.unblock(job, AT_A_TIME.unblocked, (offset) => this.#blockedMarkers.has(offset));
    this.#events.changed();
  }

  /** The offsets up to there have no records. */
  #skipTo(offset: number): void {
    if (this.#jobs.skipTo(offset)) this.#events.changed();
  }

  async #read(wanted: Job[], wantsFresh: boolean): Promise<void> {
    this.#isReading = true;
    this.#beingRead = wanted.filter((job) => !isSuspect(job)).length;
    let taken = wanted;
    try {
      await this.#load(wanted);
      if (this.#isEnded) return;
      taken = [];
      if (wantsFresh) await this.#readFresh();
      if (this.mayScan && !this.#isEnded) await this.#scanFurther();
      this.#retrier.succeeded();
    } catch (error) {
      for (const job of taken) this.#jobs.release(job);
      this.#scan = undefined;
      await this.#retrier.failed(error);
    }
    this.#isReading = false;
    this.#beingRead = 0;
    this.#owner.wake();
  }

  /** Puts taken jobs at hand, or gives them back. If it rejects, they are still taken. */
  async #load(wanted: readonly Job[]): Promise<void> {
    const { offers, gone, unread } = await this.#records.find(wanted);
    const check = await this.#gate.checkOffers(offers);
    if (this.#isEnded) return;
    for (const offer of offers.toReversed()) {
      if (offer.isMarker) this.#blockedMarkers.delete(offer.job.offset);
      if (check.erased.has(offer.job.offset)) this.#events.erased([offer.job], 0);
      else this.#atHand[kindOf(offer.job)].push({ offer, check });
    }
    for (const job of unread) this.#giveBack(job);
    this.#events.deleted(gone, 0);
  }

  /** While it reads, `nextOffset` stays as it is: no new record is at hand. */
  async #readFresh(): Promise<void> {
    const { logStartOffset } = this.#partition.log;
    this.#events.deleted([], Math.max(0, logStartOffset - this.#jobs.nextOffset));
    this.#skipTo(logStartOffset);
    const from = this.#jobs.nextOffset;
    const walk = await this.#records.walk(from);
    this.#freshCheck = await this.#gate.checkWalk(walk, from);
    if (this.#isEnded) return;
    if (walk.bytes > 0) this.#countCompacted(walk, from);
    if (walk.seek(from) !== undefined) this.#fresh = walk;
    else if (walk.bytes > 0) this.#skipTo(walk.nextOffset);
  }

  #countCompacted(walk: RecordWalk, from: number): void {
    const { compactedTo, compactingTo } = this.#partition.log;
    const count = walk.gaps(Math.max(from, this.#countedTo), Math.max(compactedTo, compactingTo));
    this.#countedTo = Math.max(this.#countedTo, walk.nextOffset);
    this.#events.deleted([], count);
  }

  /** Searches the next records for those that an earlier leader has blocked. */
  async #scanFurther(): Promise<void> {
    const jobs = this.#jobs;
    const walk = this.#scan ?? (await this.#records.walkCommitted(jobs.scanOffset!));
    if (this.#isEnded) return;
    this.#scan = walk;
    for (let count = 0; count < 2 * PASSED_PER_TURN && jobs.scanOffset !== undefined; count++) {
      const cursor = walk.seek(jobs.scanOffset);
      if (cursor === undefined) {
        jobs.scanTo(walk.nextOffset);
        this.#scan = undefined;
        break;
      }
      if (this.isJob(cursor)) jobs.found(cursor.offset, hashOf(cursor.key));
      this.#noteBlocked(cursor);
      jobs.scanTo(cursor.offset + 1);
    }
    if (jobs.scanOffset === undefined) this.#scan = undefined;
    // A dying job that has waited for the search goes on with a save.
    if (jobs.hasDying) this.#events.changed();
  }
}
