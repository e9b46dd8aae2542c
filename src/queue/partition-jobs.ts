import { assert } from '../model/assert.ts';
import { Heap } from '../model/heap.ts';
import { BusyKey } from './busy-key.ts';
import {
  CHUNK_OFFSETS,
  type Chunk,
  decodeJobs,
  encodeJobs,
  isSuspect,
  type Job,
  newJob,
} from './job-chunks.ts';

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

interface OpenChunk {
  readonly jobs: (Job | undefined)[];
  count: number;
}

/**
 * The unfinished jobs of one partition of a queue. All offsets below `nextOffset` that it does not
 * hold are finished, except the blocked ones: those that follow a job with their key hash.
 *
 * A job either waits here, or the caller has taken it. The caller gives a taken job back with
 * exactly one of `finish`, `retry`, `reject`, `release` and `lose`.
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
  readonly #chunks = new Map<number, OpenChunk>();
  /** The lowest index of a chunk; undefined if it has to be searched. */
  #firstChunk: number | undefined;
  readonly #keys = new Map<number, BusyKey>();
  #scanOffset: number | undefined;
  /**
   * The jobs whose key has let them go. They have no due time, and would starve retries in the
   * heap.
   */
  readonly #unblocked = new Set<Job>();
  #freed: BusyKey[] = [];
  readonly #waiting = new Heap<Job>(
    (a, b) => a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.offset < b.offset),
  );
  readonly #suspects: Job[] = [];
  #changed = new Set<number>();
  #dying: Job[] = [];

  /**
   * Offers everything again that was unfinished.
   *
   * @param endOffset where the log parts from the one that the state describes. Later offsets have
   *   other records now.
   * @throws CorruptError
   */
  constructor(nextOffset: number, chunks: readonly Chunk[], endOffset: number) {
    this.#nextOffset = Math.min(nextOffset, endOffset);
    for (const chunk of chunks.toSorted((a, b) => a.index - b.index)) {
      for (const job of decodeJobs(chunk)) {
        if (job.offset >= this.nextOffset) {
          this.#changed.add(chunk.index);
          continue;
        }
        this.#add(job);
        if (job.fatalError !== undefined) this.dyingCount++;
        else if (job.failures > 0) this.failedCount++;
        const key = job.keyHash === undefined ? undefined : this.#occupy(job.keyHash, job);
        if (key?.isScanning) this.#scanOffset ??= job.offset + 1;
        this.#admit(job, key);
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

  /** When the next waiting job is due; infinite if none waits. */
  get nextDueMs(): number {
    return this.#waiting.peek()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** The oldest unfinished offset. */
  get startOffset(): number {
    if (this.size === 0) return this.nextOffset;
    this.#firstChunk ??= [...this.#chunks.keys()].reduce((a, b) => Math.min(a, b));
    return this.#chunks.get(this.#firstChunk)!.jobs.find((job) => job)!.offset;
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

  /** Takes a new record if its key is busy. It returns through `takeDue` when its turn has come. */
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
      job.blocksOthers = true;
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
      this.#waiting.push(next);
    }
    job.keyHash = undefined;
    job.blocksOthers = false;
    this.#touch(job);
    this.#free(key);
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

  takeDue(nowMs: number, limit: number): Job[] {
    const due: Job[] = [];
    while (due.length < limit && this.nextDueMs <= nowMs) due.push(this.#waiting.pop()!);
    for (const job of this.#unblocked) {
      if (due.length === limit) break;
      this.#unblocked.delete(job);
      due.push(job);
    }
    return due;
  }

  takeSuspects(limit: number): Job[] {
    return this.#suspects.splice(0, limit);
  }

  /** The job was accepted, or is a dead letter now, or the log no longer has it. */
  finish(job: Job): void {
    const index = this.#touch(job);
    const chunk = this.#chunks.get(index);
    assert(chunk?.jobs[job.offset % CHUNK_OFFSETS] === job, 'a job is finished once');
    chunk.jobs[job.offset % CHUNK_OFFSETS] = undefined;
    if (--chunk.count === 0) {
      this.#chunks.delete(index);
      if (index === this.#firstChunk) this.#firstChunk = undefined;
    }
    this.size--;
    if (job.fatalError !== undefined) this.dyingCount--;
    else if (job.failures > 0) this.failedCount--;
    if (job.keyHash !== undefined) this.#free(this.#keys.get(job.keyHash)!);
  }

  /** The attempt has failed. The job dies if it was the last of `attempts`. */
  retry(job: Job, error: string, attempts: number, dueMs: number): void {
    if (job.failures + 1 >= attempts) {
      this.reject(job, error);
      return;
    }
    this.#fail(job);
    job.dueMs = dueMs;
    job.losses = 0;
    this.#touch(job);
    this.#waiting.push(job);
  }

  reject(job: Job, error: string): void {
    if (job.failures++ > 0) this.failedCount--;
    job.fatalError = error;
    this.#touch(job);
    this.#dying.push(job);
    this.dyingCount++;
  }

  /** No worker has begun the job. */
  release(job: Job): void {
    if (isSuspect(job)) this.#suspects.push(job);
    else this.#waiting.push(job);
  }

  /**
   * The worker has died or fallen silent, and any of its jobs may be the cause. So only a suspect
   * dies of that. A worker runs one suspect at a time, so the jobs that were lost with a deadly one
   * get away from it.
   */
  lose(job: Job, error: string, attempts: number): void {
    if (isSuspect(job) && job.failures + 1 >= attempts) {
      this.reject(job, error);
      return;
    }
    this.#fail(job);
    job.losses++;
    this.#touch(job);
    this.release(job);
  }

  /**
   * The changes since the last call. Give them to `confirm` when they are stored, and to `restore`
   * if that is not known.
   */
  takeChanges(): JobChanges {
    const chunks = [...this.#changed].map((index) => ({
      index,
      jobs: encodeJobs(this.#chunks.get(index)?.jobs ?? []),
    }));
    const [dying, freed] = [this.#dying, this.#freed];
    this.#changed = new Set();
    this.#dying = [];
    this.#freed = [];
    return { nextOffset: this.nextOffset, chunks, startOffset: this.startOffset, dying, freed };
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

  #fail(job: Job): void {
    if (job.failures++ === 0) this.failedCount++;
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
    else if (key !== undefined && job.failures === 0) this.#unblocked.add(job);
    else this.#waiting.push(job);
  }

  #add(job: Job): void {
    const index = Math.floor(job.offset / CHUNK_OFFSETS);
    let chunk = this.#chunks.get(index);
    if (chunk === undefined) {
      chunk = { jobs: [], count: 0 };
      this.#chunks.set(index, chunk);
      if (this.#firstChunk !== undefined && index < this.#firstChunk) this.#firstChunk = index;
    }
    chunk.jobs[job.offset % CHUNK_OFFSETS] = job;
    chunk.count++;
    this.size++;
  }

  /** Marks the chunk of a job as changed, and returns its index. */
  #touch({ offset }: Job): number {
    const index = Math.floor(offset / CHUNK_OFFSETS);
    this.#changed.add(index);
    return index;
  }
}
