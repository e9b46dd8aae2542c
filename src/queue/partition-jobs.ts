import { assert } from '../model/assert.ts';
import { Heap } from '../model/heap.ts';
import {
  CHUNK_OFFSETS,
  type Chunk,
  decodeJobs,
  encodeJobs,
  isSuspect,
  type Job,
} from './job-chunks.ts';

/** What has to be stored. */
export interface JobChanges {
  readonly nextOffset: number;
  readonly chunks: readonly Chunk[];
  /** The oldest unfinished offset. */
  readonly startOffset: number;
  /** These may be copied to the dead letters once the changes are stored. */
  readonly dying: readonly Job[];
}

interface OpenChunk {
  readonly jobs: (Job | undefined)[];
  count: number;
}

/**
 * The unfinished jobs of one partition of a queue. All offsets below `nextOffset` that it does not hold are finished.
 *
 * A job either waits here, or the caller has taken it. The caller gives a taken job back with exactly one of
 * `finish`, `retry`, `reject`, `release` and `lose`.
 */
export class PartitionJobs {
  #nextOffset: number;
  /** The number of unfinished jobs. */
  size = 0;
  /** How many of them are to become dead letters. */
  dyingCount = 0;
  /** In the order of their offsets. */
  readonly #chunks = new Map<number, OpenChunk>();
  readonly #waiting = new Heap<Job>(
    (a, b) => a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.offset < b.offset),
  );
  readonly #suspects: Job[] = [];
  #changed = new Set<number>();
  #dying: Job[] = [];

  /**
   * Offers everything again that was unfinished.
   *
   * @param endOffset where the log parts from the one that the state describes. Later offsets have other records now.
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
        if (job.fatalError === undefined) this.#waiting.push(job);
        else this.dyingCount = this.#dying.push(job);
      }
    }
  }

  /** The first offset that no worker has got. */
  get nextOffset(): number {
    return this.#nextOffset;
  }

  /** When the next waiting job is due; infinite if none waits. */
  get nextDueMs(): number {
    return this.#waiting.peek()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  get hasSuspects(): boolean {
    return this.#suspects.length > 0;
  }

  /** The oldest unfinished offset. */
  get startOffset(): number {
    for (const { jobs } of this.#chunks.values()) return jobs.find((job) => job)!.offset;
    return this.nextOffset;
  }

  /** Takes a new record as a job. The offsets before it that have no record are finished. */
  begin(offset: number): Job {
    assert(offset >= this.nextOffset, 'a record becomes a job once');
    const job = { offset, failures: 0, dueMs: 0, fatalError: undefined, losses: 0 };
    this.#nextOffset = offset + 1;
    this.#add(job);
    this.#touch(job);
    return job;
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
    if (--chunk.count === 0) this.#chunks.delete(index);
    this.size--;
    if (job.fatalError !== undefined) this.dyingCount--;
  }

  /** The attempt has failed. The job dies if it was the last of `attempts`. */
  retry(job: Job, error: string, attempts: number, dueMs: number): void {
    if (job.failures + 1 >= attempts) {
      this.reject(job, error);
      return;
    }
    job.failures++;
    job.dueMs = dueMs;
    job.losses = 0;
    this.#touch(job);
    this.#waiting.push(job);
  }

  reject(job: Job, error: string): void {
    job.failures++;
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
   * The worker has died or fallen silent, and any of its jobs may be the cause. So only a suspect dies of that.
   * A worker runs one suspect at a time, so the jobs that were lost with a deadly one get away from it.
   */
  lose(job: Job, error: string, attempts: number): void {
    if (isSuspect(job) && job.failures + 1 >= attempts) {
      this.reject(job, error);
      return;
    }
    job.failures++;
    job.losses++;
    this.#touch(job);
    this.release(job);
  }

  /** The changes since the last call. Give them to `restore` unless they are known to be stored. */
  takeChanges(): JobChanges {
    const chunks = [...this.#changed].map((index) => ({
      index,
      jobs: encodeJobs(this.#chunks.get(index)?.jobs ?? []),
    }));
    const dying = this.#dying;
    this.#changed = new Set();
    this.#dying = [];
    return { nextOffset: this.nextOffset, chunks, startOffset: this.startOffset, dying };
  }

  restore({ chunks, dying }: JobChanges): void {
    for (const { index } of chunks) this.#changed.add(index);
    this.#dying = dying.concat(this.#dying);
  }

  #add(job: Job): void {
    const index = Math.floor(job.offset / CHUNK_OFFSETS);
    let chunk = this.#chunks.get(index);
    if (chunk === undefined) {
      chunk = { jobs: [], count: 0 };
      this.#chunks.set(index, chunk);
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
