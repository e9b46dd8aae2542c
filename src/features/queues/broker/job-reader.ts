import type { Counter } from '../../../base/telemetry/metrics.ts';
import { controlsOf } from '../../../core/metadata/queues.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { isSuspect, type Job, KEYLESS } from '../rules/job-chunks.ts';
import { MAX_UNFINISHED, type PartitionJobs } from '../rules/partition-jobs.ts';
import { BlockedScan } from './blocked-scan.ts';
import { type ErasureCheck, type ErasureGate, UNCHECKED } from './erasure-gate.ts';
import { AT_A_TIME, EvictedJobs, KINDS, type Kind, kindOf } from './evicted-jobs.ts';
import type { GrowthGate } from './growth-gate.ts';
import { bytesOf, type JobRecords, type Offer, type Run } from './job-records.ts';
import { JobSelector } from './job-selector.ts';
import { KeyGate } from './key-gate.ts';
import { NewJobs } from './new-jobs.ts';
import type { PartitionMemory } from './partition-memory.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';
import type { ReaderEvents, ReaderParts } from './reader-parts.ts';
import type { SavedJobs } from './saved-jobs.ts';
import { Successors } from './successors.ts';
import { TickScan } from './tick-scan.ts';

/** The most jobs of one read while the node is short of memory. */
const FEW_AT_A_TIME = 50;
/** What a read counts for until its size is known. */
const READ_BYTES = 256 * 1024;

interface CheckedOffer {
  readonly offer: Offer;
  readonly check: ErasureCheck;
}

/**
 * Keeps the next jobs of a partition at hand, with their records: waiting ones, which it reads by
 * their offsets, and new ones from `NewJobs`. One read of the disk is under way at a time.
 */
export class JobReader {
  readonly keys: KeyGate;
  readonly selector: JobSelector;
  readonly #partition: Partition;
  readonly #jobs: PartitionJobs;
  readonly #records: JobRecords;
  readonly #owner: PartitionOwner;
  readonly #events: ReaderEvents;
  readonly #retrier: QueueRetrier;
  readonly #gate: ErasureGate;
  readonly #growths: GrowthGate;
  readonly #evicted: EvictedJobs;
  readonly #ticks: TickScan;
  readonly #missed: Counter;
  readonly #memory: PartitionMemory;
  readonly #successors: Successors;
  readonly #new: NewJobs;
  readonly #scan: BlockedScan;
  readonly #blockedMarkers = new Set<number>();
  /** Read and not handed out yet, the next one last. */
  readonly #atHand: Record<Kind, CheckedOffer[]> = { suspects: [], retries: [], unblocked: [] };
  #bytesAtHand = 0;
  #prefersNew = false;
  #isReading = false;
  /** How many waiting jobs that read is for, without suspects. */
  #beingRead = 0;

  constructor(
    partition: Partition,
    saved: SavedJobs,
    {
      jobs,
      records,
      gate,
      growths,
      memory,
    }: Pick<ReaderParts, 'jobs' | 'records' | 'gate' | 'growths' | 'memory'>,
    owner: PartitionOwner,
    events: ReaderEvents,
    deps: QueueDeps,
  ) {
    this.#partition = partition;
    this.#jobs = jobs;
    this.#gate = gate;
    this.#growths = growths;
    this.keys = new KeyGate(jobs, memory, owner, deps);
    this.#memory = memory;
    this.#records = records;
    this.#successors = new Successors({ log: partition.log, jobs, records, gate });
    this.#owner = owner;
    this.#events = events;
    this.#retrier = new QueueRetrier('its records cannot be read', deps, owner.signal);
    this.selector = new JobSelector(records, owner, partition.topicPartition);
    const { keys, selector } = this;
    this.#ticks = new TickScan(partition, { jobs, records, selector }, owner, deps);
    this.#missed = deps.meters.outcomes.missed;
    const parts: ReaderParts = {
      ...{ partition, jobs, records, selector, gate, growths, keys, memory, owner, events },
      ticks: this.#ticks,
      blockedMarkers: this.#blockedMarkers,
    };
    this.#new = new NewJobs(parts, saved, this.#missed, () => this.charge());
    this.#scan = new BlockedScan(parts);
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
    const hasNew = this.#new.isAtHand && this.#mayBegin;
    const isReading = this.#isReading || this.#evicted.isReading;
    return isReading || hasNew || this.#atHand.retries.length + this.#atHand.unblocked.length > 0;
  }

  /** Empty if there is none. */
  get obstacle(): string {
    const hasNew = this.#jobs.nextOffset < this.#partition.log.logEndOffset;
    const limit = hasNew || this.#jobs.size >= MAX_UNFINISHED ? this.#memory.obstacle : '';
    return this.#retrier.obstacle || this.#evicted.obstacle || limit;
  }

  get isReading(): boolean {
    return this.#isReading;
  }

  /** See `BlockedScan.mayGoOn`. */
  get mayScan(): boolean {
    return this.#scan.mayGoOn;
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
    const unread = this.#readableEnd - this.#jobs.nextOffset;
    const hasNew = this.#mayBegin && (!isSure || this.#new.isAtHand);
    const atHand = this.#atHand.retries.length + this.#atHand.unblocked.length + this.#beingRead;
    const due = this.#jobs.waiting.mostDue(nowMs) + this.#evicted.backlog;
    return (hasNew ? Math.max(0, unread) : 0) + atHand + due;
  }

  wantsRead(nowMs: number): boolean {
    const hasJobs = this.backlog(nowMs) + this.#jobs.waiting.suspectCount > 0;
    return hasJobs || this.#evicted.isWaiting || this.mayScan;
  }

  /** Forgets the records at hand. Their jobs wait again. */
  putBack(): void {
    this.#new.forget();
    for (const offers of Object.values(this.#atHand))
      for (const { offer } of offers.splice(0).reverse()) this.#giveBack(offer.job);
    for (const job of this.#evicted.takeAll()) this.#jobs.release(job);
    this.#bytesAtHand = 0;
    if (!this.#memory.readsFreely) this.#successors.clear();
    this.charge();
  }

  /** Brings the node's budget up to date with the jobs and their records. */
  charge(): void {
    const successors = this.#successors;
    if (!this.#jobs.hasBusyKeys) successors.clear();
    const count = KINDS.reduce((sum, kind) => sum + this.#atHand[kind].length, this.#beingRead);
    const walked = this.#new.bytes + this.#scan.bytes;
    const bytes = this.#bytesAtHand + walked + (this.#isReading ? READ_BYTES : 0);
    this.#memory.chargeRecords(count + successors.size, bytes + successors.bytes);
    this.#memory.charge();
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

  /** See `NewJobs.takeRun`. A run overtakes no job that is at hand. */
  takeRun(most: number, maxBytes: number): Run | undefined {
    const { suspects, retries, unblocked } = this.#atHand;
    const others = suspects.length + retries.length + unblocked.length + this.#successors.size;
    return others > 0 ? undefined : this.#new.takeRun(most, maxBytes);
  }

  /** Goes on to the next new record that can begin. That needs no capacity under a limit. */
  passOver(): void {
    // Under `perKey` that makes jobs, which `readAhead` does within the size of a save.
    if (!this.keys.applies) this.#new.reach();
  }

  /** Begins to read records that `take` lacks, if there are any. Call it once in a turn. */
  readAhead(nowMs: number): void {
    // Also while all workers are busy, as the next record may be the first of its key.
    if (this.keys.applies) this.#new.reach();
    this.#new.endTurn();
    if (this.#isReading || !this.#partition.knowsSafeRecords) return;
    const jobs = this.#jobs;
    const lacking = KINDS.filter((kind) => this.#atHand[kind].length === 0);
    const most =
      jobs.size <= FEW_AT_A_TIME || !this.#memory.readsFreely ? FEW_AT_A_TIME : jobs.size;
    const wanted = lacking.flatMap((kind) => this.#takeLocal(kind, nowMs, most));
    this.#evicted.read(lacking);
    const hasNew = jobs.nextOffset < this.#readableEnd;
    const wantsNew = hasNew && !this.#new.isAtHand && this.#mayBegin;
    if (wanted.length > 0 || wantsNew || this.mayScan)
      this.#owner.run(this.#read(wanted, wantsNew));
  }

  /** Like `readAhead`, but only for the `BlockedScan`. */
  scan(): void {
    if (!this.#isReading && this.#partition.knowsSafeRecords)
      this.#owner.run(this.#read([], false));
  }

  get #readableEnd(): number {
    return Math.min(this.#partition.readableEnd('read_committed'), this.#growths.limit);
  }

  get #mayBegin(): boolean {
    return this.#memory.mayBegin();
  }

  get #isEnded(): boolean {
    return this.#owner.signal.aborted;
  }

  /** The next waiting jobs of a kind whose records are on the disk. */
  #takeLocal(kind: Kind, nowMs: number, most: number): Job[] {
    const { waiting } = this.#jobs;
    const limit = Math.min(AT_A_TIME[kind], most);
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

  /** Under `perKey`, the job keeps its place. */
  #giveBack(job: Job): void {
    if (this.keys.applies && kindOf(job) === 'unblocked') this.#jobs.waiting.addOverdue(job);
    else this.#jobs.release(job);
  }

  #endsDropped(job: Job): boolean {
    if (this.#isEnded || !this.#jobs.drops.has(job.offset)) return false;
    this.#events.dropped(job);
    return true;
  }

  #putAtHand(offer: Offer, check: ErasureCheck): void {
    this.#atHand[kindOf(offer.job)].push({ offer, check });
    this.#bytesAtHand += bytesOf(offer.record);
  }

  /** Puts the job of the next key at hand, if that needs no read and overtakes none. */
  #nextSuccessor(): void {
    const { waiting } = this.#jobs;
    while (this.#atHand.unblocked.length + this.#beingRead === 0) {
      const job = waiting.takeUnblockedIf((next) => this.#successors.has(next));
      if (job === undefined) return;
      if (!this.#isHeld(job)) this.#putAtHand(this.#successors.take(job), UNCHECKED);
    }
  }

  #takeNew(): Offer | undefined {
    if (this.#successors.size > 0) this.#nextSuccessor();
    return this.#takeFrom(this.#atHand.unblocked) ?? this.#new.take();
  }

  #takeFrom(offers: CheckedOffer[]): Offer | undefined {
    for (let next = offers.pop(); next !== undefined; next = offers.pop()) {
      const { job, record, headerCount } = next.offer;
      // A tick that has failed may be half done, and must be able to reach the dead letters.
      const verdict = job.failures > 0 ? 'run' : this.#ticks.verdictOn(record, headerCount);
      if (verdict === 'scanning') return void offers.push(next);
      this.#bytesAtHand -= bytesOf(record);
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

  /** Records that have only waited for a marker, or for a lifted `perKey`, must not wait for each other. */
  #endOrder({ job, isMarker }: Offer): void {
    if (job.keyHash === undefined || isMarker || this.keys.applies) return;
    const { queue } = this.#owner;
    if (queue.ordersKeys && job.keyHash !== KEYLESS) return;
    const wasLimited = job.keyHash === KEYLESS || controlsOf(queue).hadPerKey;
    const isStore = this.#partition.log.config.keyIndex === 'events';
    if (wasLimited ? !this.#memory.mayAddJob() : !isStore) return;
    this.#jobs.unblock(job, AT_A_TIME.unblocked, (offset) => this.#blockedMarkers.has(offset));
    this.#events.changed();
  }

  async #read(wanted: Job[], wantsNew: boolean): Promise<void> {
    this.#isReading = true;
    this.#beingRead = wanted.filter((job) => !isSuspect(job)).length;
    this.charge();
    let taken = wanted;
    try {
      await this.#load(wanted);
      if (this.#isEnded) return;
      taken = [];
      if (wantsNew) await this.#new.read();
      if (this.mayScan && !this.#isEnded) await this.#scan.step();
      this.#retrier.succeeded();
    } catch (error) {
      for (const job of taken) this.#jobs.release(job);
      this.#scan.forget();
      await this.#retrier.failed(error);
    }
    this.#isReading = false;
    this.#beingRead = 0;
    this.charge();
    this.#owner.wake();
  }

  /** Puts taken jobs at hand, or gives them back. If it rejects, they are still taken. */
  async #load(wanted: readonly Job[]): Promise<void> {
    const successors = this.#successors;
    const known: Offer[] = [];
    const missing: Job[] = [];
    for (const job of wanted) {
      if (successors.has(job)) known.push(successors.take(job));
      else missing.push(job);
    }
    if (this.keys.applies && this.#memory.readsFreely) await successors.read(missing);
    const { offers, gone, unread } = await this.#records.find(missing);
    offers.push(...known);
    const check = await this.#gate.checkOffers(offers);
    if (this.#isEnded) return;
    for (const offer of offers.toReversed()) {
      if (offer.isMarker) this.#blockedMarkers.delete(offer.job.offset);
      if (check.erased.has(offer.job.offset)) this.#events.erased([offer.job], 0);
      else this.#putAtHand(offer, check);
    }
    for (const job of unread) this.#giveBack(job);
    this.#events.deleted(gone, 0);
  }
}
