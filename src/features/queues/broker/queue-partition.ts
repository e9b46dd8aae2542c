import { orAbort } from '../../../base/env/abortable.ts';
import { backoffMs } from '../../../base/env/backoff.ts';
import type { Timer } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { MAX_HEADERS } from '../../../base/rpc/api/message-limits.ts';
import type { Outcome } from '../../../base/rpc/api/queue-service.ts';
import type {
  QueuePartition as Description,
  QueueStart,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import { AcknowledgeType } from '../../../base/rpc/generated/varve/v1/queue.codec.ts';
import { onceEvery } from '../../../base/telemetry/once-every.ts';
import { countHeldBack, countRecords } from '../../../core/broker/offsets/count-records.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { storableError } from '../rules/dead-letters.ts';
import type { Job } from '../rules/job-chunks.ts';
import type { PartitionJobs } from '../rules/partition-jobs.ts';
import { CopyGate } from './copy-gate.ts';
import { DyingJobs } from './dying-jobs.ts';
import { ErasureGate } from './erasure-gate.ts';
import { GrowthGate } from './growth-gate.ts';
import { JobReader } from './job-reader.ts';
import { JobRecords, type Offer, type Run } from './job-records.ts';
import { LeaderGate } from './leader-gate.ts';
import { OldestJob } from './oldest-job.ts';
import { PartitionMemory } from './partition-memory.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';
import { ReservedJobs } from './reserved-jobs.ts';
import type { SavedJobs } from './saved-jobs.ts';

/** The most jobs that run, are dying, or wait for a save. It bounds the size of a save. */
const MAX_ACTIVE = 10_000;
/** A dying job takes three times the memory of a waiting one, so few may pile up on a full node. */
const FEW_DYING = 100;
const BETWEEN_WARNINGS_MS = 10_000;
/** A lock is saved so much later, as the outcome of a quick job makes that needless. */
const LOCK_DELAY_MS = 5;
/** A smaller step back of the clock is not worth a look at every waiting job. */
const CLOCK_STEP_MS = 1_000;

/**
 * One partition of a queue at its leader. It hands out jobs, and saves what becomes of them.
 */
export class QueuePartition {
  readonly gate: ErasureGate;
  readonly jobs: PartitionJobs;
  readonly records: JobRecords;
  readonly memory: PartitionMemory;
  readonly reader: JobReader;
  readonly growths: GrowthGate;
  readonly #partition: Partition;
  readonly #saved: SavedJobs;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  readonly #retrier: QueueRetrier;
  readonly #dying: DyingJobs;
  readonly #copyGate: CopyGate;
  readonly #leaderGate: LeaderGate;
  readonly #oldest: OldestJob;
  readonly #reserved: ReservedJobs;
  readonly #mayWarn: () => boolean;
  readonly #firstOffset: number;
  /** Lock ids count on from a random number, so that no other leader has given them out. */
  #lastLockId: number;
  #isSaving = false;
  #lockTimer: Timer | undefined;
  #lastNowMs = Number.POSITIVE_INFINITY;
  #running = 0;
  /** How many of the running jobs have failed before. */
  #runningAgain = 0;
  /** For each change that is not stored yet, whom to tell when it is. */
  readonly #unsaved: ((() => void) | undefined)[] = [];

  constructor(partition: Partition, saved: SavedJobs, owner: PartitionOwner, deps: QueueDeps) {
    this.#partition = partition;
    this.#saved = saved;
    this.jobs = saved.open();
    this.memory = new PartitionMemory(this.jobs, owner, deps.memory);
    this.records = new JobRecords(owner.queue.name, partition, deps.reads);
    this.#owner = owner;
    this.#deps = deps;
    this.#mayWarn = onceEvery(BETWEEN_WARNINGS_MS, deps.clock);
    this.#retrier = new QueueRetrier('its state cannot be saved', deps, owner.signal);
    this.#oldest = new OldestJob(owner.queue.name, partition, this.jobs, deps);
    const events = {
      changed: () => this.#changed(),
      deleted: this.#deleted.bind(this),
      erased: this.#erase.bind(this),
      dropped: this.drop.bind(this),
    };
    this.#copyGate = new CopyGate(partition, owner, deps);
    this.growths = new GrowthGate(partition, owner, deps);
    this.gate = new ErasureGate(partition, this.jobs, this.#copyGate, owner, deps);
    this.#leaderGate = new LeaderGate(partition, owner, deps);
    this.reader = new JobReader(partition, saved, this, owner, events, deps);
    const { jobs, records, gate } = this;
    const source = { ...events, jobs, records, gate };
    this.#dying = new DyingJobs(partition, source, owner, deps);
    this.#lastLockId = (deps.random.uint32() >>> 16) * 2 ** 32 + deps.random.uint32();
    this.#reserved = new ReservedJobs(deps, owner.signal);
    for (const job of this.jobs.locked) this.#count(job, 1);
    this.reserve(this.jobs.locked.splice(0), (job) => this.#unhold(job));
    owner.signal.addEventListener('abort', () => this.#lockTimer?.cancel());
    this.#nowMs();
    const copiedEnd = typeof owner.copiedEnd === 'number' ? owner.copiedEnd : 0;
    this.#firstOffset = Math.max(saved.firstOffset, copiedEnd);
    const hasSkipped = jobs.skipTo(Math.min(copiedEnd, partition.log.logEndOffset));
    if (hasSkipped || this.jobs.hasDying) this.#changed();
  }

  get running(): number {
    return this.#running;
  }

  /** Whether the key may have jobs left in a store that this one was copied from. */
  mayHaveSourceJobs(keyHash: number): boolean {
    return this.#copyGate.mayHaveSourceJobs(keyHash);
  }

  get isSaved(): boolean {
    return this.#unsaved.length === 0 && this.#lockTimer === undefined;
  }

  /** Whether a new one, made from the stored offset, could take its place. */
  get isIdle(): boolean {
    const { heapBytes, hasChanges } = this.jobs;
    return heapBytes === 0 && !hasChanges && this.isSaved && !this.reader.isReading;
  }

  get lockMs(): number {
    return this.#owner.queue.lockMs;
  }

  get source(): Partition {
    return this.#partition;
  }

  /** Retention must keep the records from here on. */
  get startOffset(): number {
    return this.#saved.startOffset;
  }

  /** When a waiting job becomes due that a read would fetch. */
  get nextDueMs(): number {
    return this.reader.nextDueMs;
  }

  /** Whether it holds records that it could hand out, or is reading some. */
  get isBuffering(): boolean {
    return this.#mayOffer && this.reader.isBuffering;
  }

  async describe(): Promise<Description> {
    const oldestMs = await this.#oldest.timestampMs();
    const { size, dyingCount, failedCount, blockedCount, nextOffset, drops } = this.jobs;
    const retrying = failedCount - this.#runningAgain;
    const described = {
      ...this.#partition.topicPartition,
      waiting: blockedCount + size - dyingCount - retrying - this.#running - drops.size,
      blocked: blockedCount,
      running: this.#running,
      retrying,
      dying: dyingCount,
      startOffset: this.startOffset,
      ...(this.#firstOffset > 0 && { firstOffset: this.#firstOffset }),
      oldestMs,
      holdsRetention: oldestMs !== undefined && this.#oldest.exceedsRetention(oldestMs),
      obstacle:
        this.#retrier.obstacle ||
        this.#dying.obstacle ||
        this.reader.obstacle ||
        this.#leaderGate.obstacle ||
        this.gate.obstacle ||
        this.#copyGate.obstacle ||
        this.growths.obstacle,
    };
    // Copied events never become jobs.
    if (this.#owner.copiedEnd === 'copying') return { ...described, oldestMs: undefined };
    // Last, so that all numbers are of one moment.
    const [unread, heldBack] = await Promise.all([
      countRecords(this.#partition, nextOffset),
      countHeldBack(this.#partition),
    ]);
    return { ...described, waiting: Math.max(0, described.waiting + unread + heldBack) };
  }

  /** The oldest unfinished job, if later records are known to be finished. */
  async findOvertaken(): Promise<QueueStart | undefined> {
    const { startOffset, nextOffset, size, blockedCount, scanOffset } = this.jobs;
    const unfinished = size + blockedCount;
    if (scanOffset !== undefined || nextOffset - startOffset <= unfinished) return undefined;
    if ((await countRecords(this.#partition, startOffset, nextOffset)) <= unfinished)
      return undefined;
    return { ...this.#partition.topicPartition, offset: startOffset };
  }

  /** See `JobReader.backlog`. */
  backlog(nowMs: number, isSure = false): number {
    return this.#mayOffer ? this.reader.backlog(nowMs, isSure) : 0;
  }

  /** @throws ApiError while it does not know all blocked records */
  demandBlocked(): void {
    if (this.jobs.scanOffset !== undefined)
      throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, 'the leader still loads the jobs');
  }

  /** The next job that is at hand. Give it back with `acknowledge`, `release` or `lose`. */
  take(maySuspect: boolean): Offer | undefined {
    if (this.#needsConfirmation && !this.#leaderGate.admits()) return undefined;
    while (this.#mayOffer) {
      const offer = this.reader.take(maySuspect);
      if (offer === undefined) break;
      const waitMs = this.#copyGate.waitMsOf(offer) || this.growths.waitMsOf(offer);
      if (this.jobs.drops.has(offer.job.offset)) this.drop(offer.job);
      else if (waitMs > 0) this.#awaitEarlier(offer, waitMs);
      else if (offer.headerCount > MAX_HEADERS) return this.#refuse(offer);
      else {
        this.#count(offer.job, 1);
        this.reader.keys.start(offer);
        return offer;
      }
    }
    return undefined;
  }

  /** Like `take`, for new jobs that need none of its checks. */
  takeRun(most: number, maxBytes: number): Run | undefined {
    if (this.gate.applies || this.records.isRedrive || this.jobs.drops.size > 0) return undefined;
    if (this.#owner.queue.ordersKeys || !this.#mayOffer) return undefined;
    const run = this.reader.takeRun(Math.min(most, MAX_ACTIVE - this.#activeCount), maxBytes);
    for (const job of run?.jobs ?? []) this.#count(job, 1);
    return run;
  }

  /**
   * Keeps due jobs ready for a worker, whom they would miss if the confirmation began only then.
   * Returns whether to call it again within `RENEWAL_MS`.
   */
  renewConfirmation(nowMs: number): boolean {
    if (!this.#needsConfirmation) return false;
    if (this.backlog(nowMs) + this.reader.suspectCount === 0) return false;
    this.#leaderGate.admits();
    return true;
  }

  /** Begins to read records that `take` lacks, if there are any. */
  readAhead(nowMs: number): void {
    this.#watchClock(nowMs);
    if (this.#mayOffer) this.reader.readAhead(nowMs);
  }

  /** Lets the worker of a taken job reclaim it, from the next save on. */
  lock(job: Job): void {
    this.jobs.lock(job, ++this.#lastLockId);
    this.saveSoon();
  }

  /** Keeps taken jobs with a lock for their worker. `end` gives back those that it leaves. */
  reserve(jobs: readonly Job[], end: (job: Job) => void): void {
    if (this.#isEnded) return;
    this.#reserved.add(jobs, (job) => {
      end(job);
      this.#owner.wake();
    });
  }

  /** Reserves a taken job for a lease, which later leaders honour, too. */
  lease(job: Job, leaseMs: number, onSaved: () => void): void {
    this.jobs.lease(job, this.#nowMs(), leaseMs);
    this.reserve([job], () => this.lose(job, 'the lease of the worker has run out', 1));
    this.#changed(onSaved);
  }

  /** The rest of a taken job's lease. Not above 0 if it has none. */
  leaseLeftMs({ dueMs, waitMs }: Job): number {
    return Math.min(Math.floor(dueMs - this.#nowMs()), waitMs);
  }

  /** Like `take`, for the job with this lock. Undefined if it has gone on without its worker. */
  reclaim(lockId: number): Job | 'later' | undefined {
    const job = this.#reserved.find(lockId);
    // Another stream of the same worker may hold the job only to extend its lease.
    if (job === undefined) return this.#reserved.isReclaimed(lockId) ? 'later' : undefined;
    if (!this.jobs.hasSuccessor(job)) return 'later';
    this.#reserved.reclaim(job);
    return job;
  }

  /** @param onSaved is called when the outcome is stored */
  acknowledge(job: Job, outcome: Outcome, onSaved: () => void): void {
    const { type, error, stack = '', delayMs, skipped } = outcome;
    const { attempts, firstBackoffMs: firstMs, maxBackoffMs: maxMs } = this.#owner.queue;
    const { clock, random, meters } = this.#deps;
    this.#count(job, -1);
    if (type === AcknowledgeType.accept) {
      this.jobs.finish(job);
      if (skipped) meters.outcomes.expired.add(1);
      // The record of a reclaimed job was read by another leader.
      else meters.accepted(job.timestampMs === 0 ? undefined : clock.wallMs() - job.timestampMs);
    } else if (type === AcknowledgeType.reject) {
      this.jobs.reject(job, storableError(error));
    } else {
      const nowMs = this.#nowMs();
      const waitMs = delayMs ?? backoffMs({ firstMs, maxMs }, job.failures, random);
      if (type === AcknowledgeType.postpone) this.jobs.postpone(job, nowMs, waitMs);
      else this.jobs.retry(job, storableError(error), attempts, nowMs, waitMs);
    }
    if (type === AcknowledgeType.retry || type === AcknowledgeType.reject) {
      this.jobs.setStack(job, stack);
      meters.outcomes.failed.add(1);
    }
    this.#changed(onSaved);
  }

  /** No handler has got the job. */
  release(job: Job): void {
    this.reader.keys.refund(job);
    this.#unhold(job);
    this.#owner.released();
  }

  /** @param together how many jobs the worker has lost */
  lose(job: Job, error: string, together: number, onSaved?: () => void, stack = ''): void {
    this.#count(job, -1);
    this.jobs.lose(job, storableError(error), this.#owner.queue.attempts, together);
    this.jobs.setStack(job, stack);
    this.#deps.meters.outcomes.failed.add(1);
    this.#changed(onSaved);
  }

  /** Finishes a job that no worker holds. */
  drop(job: Job): void {
    this.gate.returned(job);
    this.jobs.finish(job);
    this.#deps.meters.outcomes.dropped.add(1);
    this.#changed();
  }

  /** Resolves when all changes so far are stored. Rejects with `ApiError` if that is not known. */
  async save(): Promise<void> {
    const saved = new Promise<void>((resolve) => this.#changed(resolve));
    await orAbort(saved, this.#owner.signal).catch(() => {
      throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, 'the partition has got a new leader');
    });
  }

  saveSoon(): void {
    if (this.#isEnded) return;
    this.#lockTimer ??= this.#deps.timers.after(LOCK_DELAY_MS, () => this.#changed());
  }

  /** An error may quote an event, and a job may wait for longer than an erasure may take. */
  get #storesErrors(): boolean {
    return !this.gate.applies;
  }

  get #mayOffer(): boolean {
    if (!this.#copyGate.isOpen || !this.growths.isOpen) return false;
    if (this.#leaderGate.obstacle !== '') return false;
    if (this.jobs.dyingCount >= FEW_DYING && this.memory.isCramped()) return false;
    return this.#activeCount < MAX_ACTIVE;
  }

  get #activeCount(): number {
    return this.#running + this.#unsaved.length + this.jobs.dyingCount;
  }

  /** Whether it may have a job that an erasure can reach. A new leader reads none at first. */
  get #needsConfirmation(): boolean {
    if (!this.gate.applies || !this.#partition.knowsSafeRecords) return false;
    return this.jobs.size > 0 || this.jobs.nextOffset < this.#partition.log.logEndOffset;
  }

  get #isEnded(): boolean {
    return this.#owner.signal.aborted;
  }

  #count(job: Job, running: 1 | -1): void {
    this.#running += running;
    job.isRunning = running > 0;
    if (running < 0) this.gate.returned(job);
    if (running < 0) this.#reserved.returned(job);
    if (running < 0) this.jobs.throttle?.stop(job);
    if (job.failures > 0) this.#runningAgain += running;
  }

  #unhold(job: Job): void {
    this.#count(job, -1);
    if (job.lockId > 0) this.saveSoon();
    this.jobs.release(job);
  }

  #nowMs(): number {
    const nowMs = this.#deps.nowMs();
    this.#watchClock(nowMs);
    return nowMs;
  }

  #watchClock(nowMs: number): void {
    if (nowMs < this.#lastNowMs - CLOCK_STEP_MS) {
      this.jobs.limitWaits(nowMs);
      if (this.jobs.hasChanges) this.saveSoon();
    }
    this.#lastNowMs = nowMs;
  }

  /** The job's key has an earlier job in another partition. */
  #awaitEarlier({ job }: Offer, waitMs: number): void {
    this.gate.returned(job);
    this.jobs.postpone(job, this.#nowMs(), waitMs);
    this.#changed();
  }

  /** No worker could decode the job. Its save wakes the queue for the next one. */
  #refuse({ job, headerCount }: Offer): undefined {
    const error = `the record has ${headerCount} headers, and a job at most ${MAX_HEADERS}; its dead letter lacks them`;
    this.gate.returned(job);
    this.jobs.reject(job, error);
    this.#changed();
  }

  #erase(jobs: readonly Job[], others = 0): void {
    for (const job of jobs) {
      this.jobs.finish(job);
      this.#changed();
    }
    this.#deps.meters.outcomes.erased.add(jobs.length + others);
  }

  /** @param others the number of deleted records that were no jobs yet */
  #deleted(gone: readonly Job[], others = 0): void {
    const { logStartOffset } = this.#partition.log;
    let count = others;
    for (const job of gone) {
      // Only an erasure takes a record from the middle of such a log.
      if (this.gate.applies && job.offset >= logStartOffset) {
        this.#erase([job]);
        continue;
      }
      count += 1 + this.jobs.dropBlocked(job, logStartOffset);
      this.jobs.finish(job);
      this.#changed();
    }
    if (count === 0) return;
    const { meters, logger } = this.#deps;
    meters.outcomes.deleted.add(count);
    if (!this.#mayWarn()) return;
    logger.warn(
      { ...this.#partition.topicPartition, count },
      'records were deleted before their jobs were finished',
    );
  }

  #changed(onSaved?: () => void): void {
    this.#unsaved.push(onSaved);
    if (!this.#isSaving) this.#owner.run(this.#save());
  }

  /** One save is under way at a time, and the next one takes all changes that came meanwhile. */
  async #save(): Promise<void> {
    this.#isSaving = true;
    // The other acknowledgements of the same message join this save.
    await undefined;
    while (this.#unsaved.length > 0 && !this.#isEnded) {
      const count = this.#unsaved.length;
      this.#lockTimer?.cancel();
      this.#lockTimer = undefined;
      this.memory.charge();
      try {
        const { dying } = await this.#saved.save(this.#storesErrors);
        if (this.#isEnded) return;
        this.#retrier.succeeded();
        for (const onSaved of this.#unsaved.splice(0, count)) onSaved?.();
        this.#dying.add(dying);
        this.reader.charge();
      } catch (error) {
        if (error instanceof ApiError && error.error === Errors.FENCED_LEADER_EPOCH) throw error;
        await this.#retrier.failed(error);
        continue;
      }
      this.#owner.wake();
    }
    this.#isSaving = false;
  }
}
