import { assert } from '../../../base/model/assert.ts';
import { firstIndex } from '../../../base/model/first-index.ts';
import { boundedStack } from '../../../base/model/stack-trace.ts';
import type { KeyLimits } from '../../../core/metadata/metadata-records.ts';
import { BusyKey } from './busy-key.ts';
import { endOfError } from './dead-letters.ts';
import {
  type Chunk,
  chunkOf,
  type Drop,
  decodeChunk,
  encodeJobs,
  isSuspect,
  type Job,
  newJob,
} from './job-chunks.ts';
import { KeyThrottle } from './key-throttle.ts';
import { SharedTexts } from './shared-texts.ts';
import { WaitingJobs } from './waiting-jobs.ts';
import { WEIGHTS, weighLayout } from './weights.ts';

/** The state of a partition is loaded in one message and one turn. These two bound its size. */
export const MAX_UNFINISHED = 100_000;
/** Beyond this many bytes of last errors, a partition keeps only the end of each further one. */
const MAX_ERROR_BYTES = 2 * 1024 * 1024;
/** With each lost worker, suspects run in groups that are this many times smaller. */
const SUSPECTS_DIVISOR = 8;

/** What has to be stored. */
export interface JobChanges {
  readonly nextOffset: number;
  readonly chunks: readonly Chunk[];
  /** The oldest unfinished offset. */
  readonly startOffset: number;
  /** These may be copied to the dead letters once the changes are stored. */
  readonly dying: readonly Job[];
  /** The keys whose job is finished. Their next one may begin once the changes are stored. */
  readonly freed: readonly BusyKey[];
}

/** Arrays keep spare slots when they change in place, so shorter chunks are copied instead. */
const FEW_JOBS = 32;
/** A partition always keeps so much of its errors. That is enough while its jobs share them. */
const FEW_ERROR_BYTES = 4_096;
const ERROR_NOT_KEPT = 'the error was not kept, as the broker was short of memory';

/** Where an offset is, or belongs, among jobs in order. */
const placeOf = (jobs: readonly Job[], offset: number): number =>
  firstIndex(jobs.length, (at) => jobs[at]!.offset >= offset);

/**
 * The unfinished jobs of one partition of a queue. All offsets below `nextOffset` that it does not
 * hold are finished, except the blocked ones: those that follow a job with their key hash.
 *
 * A job either waits here, or the caller has taken it. The caller gives a taken job back with
 * exactly one of `finish`, `retry`, `postpone`, `reject`, `release` and `lose`.
 */
export class PartitionJobs {
  #nextOffset: number;
  /** The number of unfinished jobs. */
  size = 0;
  /** How many of them are to become dead letters. */
  dyingCount = 0;
  /** How many of the others have failed before. */
  failedCount = 0;
  /** The number of blocked records that are known. */
  blockedCount = 0;
  /** Set while memory is so short that jobs which have begun must not grow. */
  isCramped = false;
  /** The jobs that were loaded with a lock. They count as taken. */
  readonly locked: Job[] = [];
  /** Set under `perKey`. The jobs that it holds count as taken. */
  throttle: KeyThrottle | undefined;
  /** In order and without gaps, as the next job of each key may be alone in its chunk. */
  readonly #chunks = new Map<number, Job[]>();
  /** The lowest index of a chunk; undefined if it has to be searched. */
  #firstChunk: number | undefined;
  readonly #keys = new Map<number, BusyKey>();
  /** How many jobs have `blocksOthers`. */
  #blockingCount = 0;
  #scanOffset: number | undefined;
  #freed: BusyKey[] = [];
  readonly #waiting = new WaitingJobs();
  readonly #drops = new Map<number, Drop>();
  #errorBytes = 0;
  readonly #errors = new SharedTexts();
  readonly #stacks = new SharedTexts();
  #changed = new Set<number>();
  /** The index that was added to `#changed` last, as the next change mostly has the same. */
  #lastChanged = -1;
  #dying: Job[] = [];

  /**
   * Offers everything again that was unfinished and has no lock.
   *
   * @param nextOffset at most where the log diverges from the one that the state describes. Later
   *   offsets have other records now.
   * @throws CorruptError
   */
  constructor(nextOffset: number, chunks: readonly Chunk[]) {
    this.#nextOffset = nextOffset;
    for (const chunk of chunks.toSorted((a, b) => a.index - b.index)) {
      const { jobs, drops } = decodeChunk(chunk);
      for (const drop of drops) this.#drops.set(drop.offset, drop);
      for (const job of jobs) {
        if (job.offset >= this.nextOffset) {
          this.#changed.add(chunk.index);
          continue;
        }
        this.#add(job);
        this.#errorBytes += Buffer.byteLength(job.lastError);
        job.lastError = this.#errors.replace('', job.lastError);
        if (job.fatalError !== undefined) this.dyingCount++;
        else if (job.failures > 0) this.failedCount++;
        const key = job.keyHash === undefined ? undefined : this.#occupy(job.keyHash, job);
        if (key?.isScanning) this.#scanOffset ??= job.offset + 1;
        if (job.lockId > 0) this.locked.push(job);
        else this.#admit(job, key);
      }
    }
    this.scanTo(0);
  }

  /**
   * Where the search for blocked records goes on; undefined if all are known. Continue it with
   * `found` and `scanTo`.
   */
  get scanOffset(): number | undefined {
    return this.#scanOffset;
  }

  /** Without stack traces. 0 if it holds nothing but its next offset. */
  get heapBytes(): number {
    return (
      this.size * WEIGHTS.job +
      weighLayout(this.#chunks.size, this.#blockingCount) +
      this.dyingCount * WEIGHTS.fatalError +
      this.#drops.size * WEIGHTS.drop +
      this.#keys.size * WEIGHTS.busyKey +
      (this.throttle?.bytes ?? 0) +
      this.#errors.bytes
    );
  }

  get stackBytes(): number {
    return this.#stacks.bytes;
  }

  get busyKeyCount(): number {
    return this.#keys.size;
  }

  get hasBusyKeys(): boolean {
    return this.#keys.size > 0;
  }

  /** Whether jobs wait for the save that lets them die. */
  get hasDying(): boolean {
    return this.#dying.length > 0;
  }

  /** The first offset that the queue has not looked at. */
  get nextOffset(): number {
    return this.#nextOffset;
  }

  /** Whether a save would store anything new about a job. */
  get hasChanges(): boolean {
    return this.#changed.size > 0;
  }

  get waiting(): Omit<WaitingJobs, 'add'> {
    return this.#waiting;
  }

  /** By offset, the records that are to end when the queue reaches them. */
  get drops(): ReadonlyMap<number, Drop> {
    return this.#drops;
  }

  /** The oldest unfinished offset. */
  get startOffset(): number {
    if (this.size === 0) return this.nextOffset;
    this.#firstChunk ??= [...this.#chunks.keys()].reduce((a, b) => Math.min(a, b));
    return this.#chunks.get(this.#firstChunk)![0]!.offset;
  }

  /**
   * Takes a new record as a job. The offsets before it that have no record are finished.
   *
   * @param keyHash blocks later records until the job is finished. Ask `block` first.
   */
  begin(offset: number, keyHash?: number): Job {
    assert(offset >= this.nextOffset, 'a record becomes a job once');
    const job = newJob(offset, keyHash);
    this.#nextOffset = offset + 1;
    this.#add(job);
    this.#touch(job);
    if (keyHash !== undefined) this.#occupy(keyHash, job);
    return job;
  }

  /**
   * Takes a new record if its key is busy. It waits with the other jobs once it is the next of its
   * key.
   */
  block(offset: number, keyHash: number): boolean {
    const key = this.#keys.get(keyHash);
    if (key === undefined) return false;
    assert(offset >= this.nextOffset, 'a record is blocked once');
    this.#nextOffset = offset + 1;
    const { job } = key;
    if (job === undefined) this.#succeed(key, offset);
    // Otherwise the search comes by later, and keeps the records in order.
    else if (!key.isScanning) {
      key.push(offset);
      this.blockedCount++;
      if (!job.blocksOthers) this.#touch(job);
      this.#setBlocking(job, true);
    }
    return true;
  }

  /** The search has come to a record with this key hash. */
  found(offset: number, keyHash: number): void {
    const key = this.#keys.get(keyHash);
    if (!key?.isScanning || offset <= key.job!.offset || offset >= this.nextOffset) return;
    key.push(offset);
    this.blockedCount++;
    if (key.isParked) this.#admit(key.job!, key);
  }

  /** The search has seen all records before this offset. */
  scanTo(offset: number): void {
    if (this.#scanOffset === undefined) return;
    this.#scanOffset = Math.max(this.#scanOffset, offset);
    if (this.#scanOffset < this.nextOffset) return;
    this.#scanOffset = undefined;
    for (const key of this.#keys.values()) {
      key.isScanning = false;
      if (key.isParked) this.#admit(key.job!, key);
    }
  }

  /**
   * A taken job no longer holds up its key. Up to `limit` of the records behind it become jobs
   * without an order, until one that `keepsOrder`. The next one takes the key over.
   */
  unblock(job: Job, limit: number, keepsOrder: (offset: number) => boolean): void {
    const key = this.#keys.get(job.keyHash!)!;
    // During the search one stays, as the cursor of those that it has not found yet.
    for (let left = limit; left > 0 && key.size > Number(key.isScanning); left--) {
      if (keepsOrder(key.peek()!)) break;
      const next = newJob(key.shift()!, undefined);
      this.blockedCount--;
      this.#add(next);
      this.#touch(next);
      this.#waiting.add(next);
    }
    job.keyHash = undefined;
    this.#setBlocking(job, false);
    this.#touch(job);
    this.#free(key);
  }

  /**
   * The next record of a taken job's key becomes its cursor, and may start at once. No save need
   * come between them, as they have no order, and any save has both changes or neither.
   */
  passCursor(job: Job): void {
    const key = this.#keys.get(job.keyHash!)!;
    assert(this.hasSuccessor(job), 'a job starts only when its successor is known');
    job.keyHash = undefined;
    this.#setBlocking(job, false);
    this.#touch(job);
    if (key.size === 0) {
      this.#keys.delete(key.hash);
      return;
    }
    this.blockedCount--;
    this.#succeed(key, key.shift()!);
    this.#admit(key.job!, key);
  }

  /** Sets, changes or lifts the limits of each key. The time is monotonic. */
  limitKeys(limits: KeyLimits | undefined, nowMs: number): void {
    if (limits === undefined) {
      for (const job of this.throttle?.takeAll(() => true) ?? []) this.release(job);
      this.throttle = undefined;
    } else if (this.throttle === undefined) {
      this.throttle = new KeyThrottle(limits);
      for (const job of this.jobsFrom(0)) {
        const hash = job.startedKeyHash;
        if (hash !== undefined) this.throttle.adopt(job, hash, nowMs);
      }
    } else this.throttle.setLimits(limits, nowMs);
  }

  /** The keys with the most blocked records, the largest first. */
  largestKeys(limit: number): BusyKey[] {
    let largest: BusyKey[] = [];
    for (const key of this.#keys.values())
      if (key.size > (largest[limit - 1]?.size ?? 0))
        largest = [...largest, key].sort((a, b) => b.size - a.size).slice(0, limit);
    return largest;
  }

  /** Forgets records before an offset that a job blocks, and returns their number. */
  dropBlocked({ keyHash }: Job, before: number): number {
    const key = keyHash === undefined ? undefined : this.#keys.get(keyHash);
    let count = 0;
    // One stays, as the cursor of those that the search has not found yet.
    for (; key !== undefined && key.size > 1 && key.peek()! < before; count++) key.shift();
    this.blockedCount -= count;
    return count;
  }

  /** The offsets before this one have no more records. Returns false if that is nothing new. */
  skipTo(offset: number): boolean {
    if (offset <= this.#nextOffset) return false;
    this.#nextOffset = offset;
    return true;
  }

  jobAt(offset: number): Job | undefined {
    const jobs = this.#chunks.get(chunkOf(offset));
    const job = jobs?.[placeOf(jobs, offset)];
    return job?.offset === offset ? job : undefined;
  }

  /** The jobs from an offset on, in order. */
  *jobsFrom(offset: number): Generator<Job, undefined> {
    const indexes = [...this.#chunks.keys()].filter((index) => index >= chunkOf(offset));
    for (const index of Float64Array.from(indexes).sort())
      for (const job of this.#chunks.get(index)!) if (job.offset >= offset) yield job;
  }

  /** The offsets of the blocked records that are known, for each key in order. */
  blocked(): IteratorObject<Iterable<number>> {
    return this.#keys.values();
  }

  /** The first offsets that wait behind a job. */
  blockedBy({ keyHash }: Job, limit: number): number[] {
    const key = keyHash === undefined ? undefined : this.#keys.get(keyHash);
    return key === undefined ? [] : key[Symbol.iterator]().take(limit).toArray();
  }

  addDrop(drop: Drop): void {
    this.#drops.set(drop.offset, drop);
    this.#touch(drop);
  }

  removeDrop(drop: Pick<Drop, 'offset'>): void {
    if (this.#drops.delete(drop.offset)) this.#touch(drop);
  }

  /** A worker gets the taken job, and may reclaim it from a later leader. */
  lock(job: Job, lockId: number): void {
    job.lockId = lockId;
    this.#touch(job);
  }

  /** The worker of a locked job may take this long to reclaim it. The job stays taken. */
  lease(job: Job, nowMs: number, leaseMs: number): void {
    [job.dueMs, job.waitMs] = [Math.ceil(nowMs + leaseMs), leaseMs];
    this.#touch(job);
  }

  /** Whether the job may end. A key's next job must be known by then. */
  hasSuccessor({ keyHash }: Job): boolean {
    const key = keyHash === undefined ? undefined : this.#keys.get(keyHash);
    return key === undefined || !key.isScanning || key.size > 0;
  }

  /** The job was accepted, or is a dead letter now, or the log no longer has it. */
  finish(job: Job): void {
    const index = this.#touch(job);
    const jobs = this.#chunks.get(index) ?? [];
    const at = jobs.indexOf(job);
    assert(at >= 0, 'a job is finished once');
    if (jobs.length > FEW_JOBS && at === 0) jobs.shift();
    else if (jobs.length > FEW_JOBS) jobs.splice(at, 1);
    else if (jobs.length > 1) this.#chunks.set(index, jobs.toSpliced(at, 1));
    else {
      this.#chunks.delete(index);
      if (index === this.#firstChunk) this.#firstChunk = undefined;
    }
    this.size--;
    if (job.blocksOthers) this.#blockingCount--;
    this.throttle?.finish(job);
    this.#setError(job, '');
    if (this.#drops.size > 0) this.removeDrop(job);
    if (job.fatalError !== undefined) this.dyingCount--;
    else if (job.failures > 0) this.failedCount--;
    if (job.keyHash !== undefined) this.#free(this.#keys.get(job.keyHash)!);
  }

  /** The attempt has failed. The job dies if it was the last of `attempts`. */
  retry(job: Job, error: string, attempts: number, nowMs: number, waitMs: number): void {
    if (job.failures + 1 >= attempts) {
      this.reject(job, error);
      return;
    }
    this.#fail(job, error);
    this.postpone(job, nowMs, waitMs);
  }

  /** Adds the stack trace to the error with which a job has just failed. */
  setStack(job: Job, stack: string): void {
    job.stack = this.#stacks.replace(job.stack, boundedStack(stack));
  }

  /** Returns the freed bytes. Those of dying jobs go only if the others free nothing. */
  dropStacks(): number {
    const before = this.stackBytes;
    const jobs = [...this.jobsFrom(0).filter(({ stack }) => stack !== '')];
    for (const job of jobs) if (job.fatalError === undefined) this.setStack(job, '');
    if (this.stackBytes === before) for (const job of jobs) this.setStack(job, '');
    return before - this.stackBytes;
  }

  /** The job has not killed its worker, and returns after a wait. */
  postpone(job: Job, nowMs: number, waitMs: number): void {
    job.dueMs = Math.ceil(nowMs + waitMs);
    job.waitMs = Math.ceil(waitMs);
    job.losses = 0;
    job.maxSuspects = Number.MAX_SAFE_INTEGER;
    this.#touch(job);
    this.release(job);
  }

  /**
   * No job waits longer from now on than it was meant to. Its due time may come from a clock that
   * was ahead.
   */
  limitWaits(nowMs: number): void {
    const isLate = ({ dueMs, waitMs }: Job): boolean => waitMs > 0 && dueMs > nowMs + waitMs + 1;
    for (const job of this.#waiting.takeAll(isLate)) this.postpone(job, nowMs, job.waitMs);
  }

  reject(job: Job, error: string): void {
    if (job.failures++ > 0) this.failedCount--;
    job.fatalError = error;
    job.lockId = 0;
    this.#setError(job, '');
    this.#touch(job);
    this.#dying.push(job);
    this.dyingCount++;
  }

  /** A dying job is tried again after a wait, as it must not become a dead letter. */
  revive(job: Job, nowMs: number, waitMs: number): void {
    const error = job.fatalError!;
    job.fatalError = undefined;
    this.dyingCount--;
    this.failedCount++;
    this.#setError(job, error);
    this.postpone(job, nowMs, waitMs);
  }

  /** No worker has begun the job. */
  release(job: Job): void {
    if (job.lockId > 0) this.lock(job, 0);
    if (this.hasSuccessor(job)) this.#waiting.add(job);
    else this.#admit(job, this.#keys.get(job.keyHash!));
  }

  /**
   * The worker has died or fallen silent, and any of its jobs may be the cause. So only a suspect
   * that ran without other suspects dies of that. Suspects run in ever smaller groups, so the jobs
   * that were lost with a deadly one get away from it.
   *
   * @param together how many jobs the worker has lost
   */
  lose(job: Job, error: string, attempts: number, together: number): void {
    if (isSuspect(job) && job.maxSuspects === 1 && job.failures + 1 >= attempts) {
      this.reject(job, error);
      return;
    }
    this.#fail(job, error);
    job.losses++;
    if (isSuspect(job))
      job.maxSuspects = Math.ceil(Math.min(job.maxSuspects, together) / SUSPECTS_DIVISOR);
    this.#touch(job);
    this.release(job);
  }

  /**
   * The changes since the last call. Give them to `confirm` when they are stored, and to `restore`
   * if that is not known.
   */
  takeChanges({ hasErrors }: { readonly hasErrors: boolean }): JobChanges {
    const { startOffset } = this;
    // A filter passes over some records, so they are never reached.
    for (const drop of this.#drops.values()) if (drop.offset < startOffset) this.removeDrop(drop);
    const drops = Map.groupBy(this.#drops.values(), ({ offset }) => chunkOf(offset));
    const chunks = [...this.#changed].map((index) => ({
      index,
      jobs: encodeJobs(this.#chunks.get(index) ?? [], { hasErrors, drops: drops.get(index) ?? [] }),
    }));
    const [dying, freed] = [this.#dying, this.#freed];
    this.#changed = new Set();
    this.#lastChanged = -1;
    this.#dying = [];
    this.#freed = [];
    return { nextOffset: this.nextOffset, chunks, startOffset, dying, freed };
  }

  confirm({ freed }: JobChanges): void {
    for (const key of freed) {
      if (key.job === undefined) this.#keys.delete(key.hash);
      else this.#admit(key.job, key);
    }
  }

  restore({ chunks, dying, freed }: JobChanges): void {
    for (const { index } of chunks) this.#changed.add(index);
    this.#dying = dying.concat(this.#dying);
    this.#freed = freed.concat(this.#freed);
  }

  #fail(job: Job, error: string): void {
    if (job.failures++ === 0) this.failedCount++;
    const hasCapacity = this.#errorBytes < MAX_ERROR_BYTES;
    if (this.isCramped && this.#errors.bytes > FEW_ERROR_BYTES) this.#setError(job, ERROR_NOT_KEPT);
    else this.#setError(job, hasCapacity ? error : endOfError(error));
  }

  #setError(job: Job, error: string): void {
    if (job.stack !== '') this.setStack(job, '');
    if (error === job.lastError) return;
    this.#errorBytes += Buffer.byteLength(error) - Buffer.byteLength(job.lastError);
    job.lastError = this.#errors.replace(job.lastError, error);
  }

  #occupy(keyHash: number, job: Job): BusyKey {
    const key = new BusyKey(keyHash, job);
    this.#keys.set(keyHash, key);
    return key;
  }

  /**
   * The same save stores the end of a key's job and its next one, so the key always has a cursor.
   */
  #free(key: BusyKey): void {
    const offset = key.shift();
    assert(offset !== undefined || !key.isScanning, 'a job ends only when its successor is known');
    key.job = undefined;
    this.#freed.push(key);
    if (offset === undefined) return;
    this.blockedCount--;
    this.#succeed(key, offset);
  }

  #succeed(key: BusyKey, offset: number): void {
    const job = newJob(offset, key.hash);
    job.blocksOthers = key.size > 0 || key.isScanning;
    key.job = job;
    this.#add(job);
    this.#touch(job);
  }

  /** Lets a job go on, unless the search has still to find its successor. */
  #admit(job: Job, key: BusyKey | undefined): void {
    if (key !== undefined) key.isParked = key.isScanning && key.size === 0;
    if (key?.isParked) return;
    if (job.fatalError !== undefined) this.#dying.push(job);
    else this.#waiting.add(job);
  }

  #add(job: Job): void {
    const index = chunkOf(job.offset);
    const jobs = this.#chunks.get(index) ?? [];
    const isLast = jobs.length === 0 || jobs[jobs.length - 1]!.offset < job.offset;
    const at = isLast ? jobs.length : placeOf(jobs, job.offset);
    if (isLast && at >= FEW_JOBS) jobs.push(job);
    else this.#chunks.set(index, jobs.toSpliced(at, 0, job));
    if (this.#firstChunk !== undefined && index < this.#firstChunk) this.#firstChunk = index;
    this.size++;
    if (job.blocksOthers) this.#blockingCount++;
  }

  #setBlocking(job: Job, blocksOthers: boolean): void {
    this.#blockingCount += Number(blocksOthers) - Number(job.blocksOthers);
    job.blocksOthers = blocksOthers;
  }

  /** Marks the chunk of a job as changed, and returns its index. */
  #touch({ offset }: Pick<Job, 'offset'>): number {
    const index = chunkOf(offset);
    if (index !== this.#lastChanged) this.#changed.add(index);
    this.#lastChanged = index;
    return index;
  }
}
