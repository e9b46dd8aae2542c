import { TURN_RECORDS } from '../../consumer/consumer-pullers.ts';
import type { HeldPartition } from '../held-partition.ts';
import { JobScheduler } from './job-scheduler.ts';
import { type Job, PartitionJobs, type Usage } from './partition-jobs.ts';
import type { RunSettings } from './run-options.ts';

/** The most jobs that wait in one partition, and in all. */
const PARTITION_JOBS = 4_096;
const MEMBER_JOBS = 32_768;
/**
 * A partition may use so many times what is free of the member's limits. One alone then takes three
 * quarters, and many stalled ones still leave some to the next.
 */
const TIMES_FREE = 3;
/** Large records can take that rest, too. So the partitions divide this part on top. */
const GUARANTEED_SHARE = 1 / 8;

export interface JobQueueDeps {
  /** The most bytes of waiting records. */
  readonly maxBytes: number;
  partitionCount(): number;
  /** Whether commits list the records that were finished out of order. */
  storesGaps(): boolean;
  /** False postpones a job until the next `review`. */
  readonly mayStart: ((job: Job) => boolean) | undefined;
  /** Ends `PartitionReader.isBlocked`. */
  unblock(held: HeldPartition): void;
  /** A partition has finished the jobs before its read error. */
  onFailed(error: unknown): void;
}

/**
 * The records that `run` has read and not finished. Each partition reads ahead until a few of its
 * jobs are ready, past those that wait behind a busy key. At its limits, it alone is blocked. Pure.
 */
export class JobQueue {
  readonly #settings: RunSettings;
  readonly #deps: JobQueueDeps;
  readonly #scheduler: JobScheduler;
  readonly #partitions = new Map<HeldPartition, PartitionJobs>();
  /** Partitions that are blocked only by the member's limits. */
  readonly #crowdedOut = new Set<PartitionJobs>();
  readonly #waiting: Usage = { count: 0, bytes: 0 };
  #viewedBytes = 0;
  /**
   * How many more asynchronous decodes may run. A partition that has some begins another only while
   * it has fewer than that. So if they fail or hang, it takes at most half of what is left.
   */
  #freeDecodes: number;

  constructor(settings: RunSettings, deps: JobQueueDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#freeDecodes = 2 * settings.concurrency;
    this.#scheduler = new JobScheduler(settings.concurrency);
  }

  get partitions(): Iterable<PartitionJobs> {
    return this.#partitions.values();
  }

  /** Beyond the member's limits, even an empty partition reads only if handlers may need that. */
  get isFull(): boolean {
    return this.#scheduler.readyPartitions >= this.#settings.concurrency && this.#usedShare >= 1;
  }

  of(held: HeldPartition): PartitionJobs {
    let jobs = this.#partitions.get(held);
    if (jobs === undefined) {
      jobs = new PartitionJobs(held);
      this.#partitions.set(held, jobs);
    }
    return jobs;
  }

  /**
   * Adds a record that lies in `buffer`. The caller copies it unless the job `isView`: the few
   * records of a slow key would otherwise keep every buffer of their partition in memory.
   */
  add(jobs: PartitionJobs, offset: number, bytes: number, buffer: ArrayBufferLike): Job {
    const job = jobs.add(offset, bytes);
    this.#charge(job, true);
    if (jobs.viewed === undefined && this.#viewedBytes < 2 * this.#deps.maxBytes) {
      jobs.viewed = buffer;
      this.#viewedBytes += buffer.byteLength;
    }
    job.isView = jobs.viewed === buffer;
    if (job.isView) jobs.viewCount++;
    return job;
  }

  /** The job waits for its deserializers, or behind a job that does. Call `endDecode` afterwards. */
  beginDecode(job: Job): void {
    job.partition.decoding.push(job);
    this.#freeDecodes--;
  }

  endDecode(): void {
    this.#freeDecodes++;
  }

  /** The job is decoded. Without a key it waits for no other. */
  admit(job: Job, key: string | undefined): void {
    if (key === undefined || job.partition.joinKey(job, key)) this.setReady(job);
  }

  setReady(job: Job): void {
    this.#scheduler.add(job, this.#waiting.count);
  }

  /** The job for a free handler. It counts as running. */
  take(): Job | undefined {
    for (let job = this.#scheduler.next(); job !== undefined; job = this.#scheduler.next()) {
      if (!job.isWanted) continue;
      if (this.#deps.mayStart?.(job) === false) {
        job.partition.postponed.push(job);
        continue;
      }
      job.state = 'running';
      job.partition.runningCount++;
      // A retry will probably wait again, so nothing may take its place.
      if (job.retryTimer === undefined) this.#charge(job, false);
      this.update(job.partition);
      if (this.#crowdedOut.size > 0) this.#offerRoom();
      return job;
    }
    return undefined;
  }

  /** The job no longer runs, but keeps its key. `setReady` lets it run again. */
  suspend(job: Job): void {
    job.state = 'waiting';
    job.partition.runningCount--;
    this.#charge(job, true);
  }

  /** The job has run, or was never admitted. */
  remove(job: Job): void {
    const { partition } = job;
    if (job.state === 'running') partition.runningCount--;
    this.#charge(job, false);
    this.#endView(job);
    const next = partition.remove(job);
    if (next !== undefined) this.setReady(next);
    this.update(partition);
  }

  /** Removes recalled jobs, and applies the limits again after they have changed from outside. */
  review(): void {
    for (const jobs of this.#partitions.values()) {
      if (jobs.isRecalled) this.#removeWaiting(jobs);
      if (jobs.held.isLost && jobs.size === 0) this.#partitions.delete(jobs.held);
    }
    for (const jobs of this.#partitions.values()) {
      for (const job of jobs.postponed.splice(0)) this.setReady(job);
      this.update(jobs);
    }
  }

  /** Leaves the partitions as the next loop needs them. */
  close(): void {
    for (const jobs of this.#partitions.values()) {
      this.#removeWaiting(jobs);
      jobs.held.retries.clear();
      this.#deps.unblock(jobs.held);
    }
  }

  /** Blocks or unblocks a partition whose jobs have changed. */
  update(jobs: PartitionJobs): void {
    const { held, failure } = jobs;
    if (failure !== undefined || !this.#wantsMore(jobs)) held.isBlocked = true;
    else if (held.isBlocked) this.#deps.unblock(held);
    // A program that seeks past the error must have had all records before it.
    if (failure !== undefined && jobs.size === 0 && !jobs.isRecalled)
      this.#deps.onFailed(failure.error);
  }

  get #usedShare(): number {
    return this.#shareOf(this.#waiting);
  }

  #shareOf({ count, bytes }: Usage): number {
    return Math.max(count / MEMBER_JOBS, bytes / this.#deps.maxBytes);
  }

  #wantsMore(jobs: PartitionJobs): boolean {
    if (jobs.waiting.count > 0 && !this.#hasRoom(jobs)) return false;
    if (this.#deps.storesGaps()) return jobs.window.isOpen(jobs);
    // All that follows the first unfinished record is repeated after a rebalance.
    const ahead = jobs.addedCount - (jobs.oldest?.serial ?? jobs.addedCount);
    return ahead < Math.max(PARTITION_JOBS, this.#settings.concurrency);
  }

  #hasRoom(jobs: PartitionJobs): boolean {
    const { order } = this.#settings;
    const room = Math.min(
      TURN_RECORDS - jobs.ready.size - jobs.postponed.length,
      (order === 'partition' ? TURN_RECORDS : PARTITION_JOBS) - jobs.waiting.count,
    );
    // A blocked partition goes on only when that is worth a turn.
    if (room <= (jobs.held.isBlocked ? TURN_RECORDS / 2 : 0)) return false;
    if (jobs.decoding.size >= Math.max(1, this.#freeDecodes)) return false;
    const own = this.#shareOf(jobs.waiting);
    if (own < TIMES_FREE * (1 - this.#usedShare)) return true;
    if (own * this.#deps.partitionCount() < GUARANTEED_SHARE) return true;
    this.#crowdedOut.add(jobs);
    return false;
  }

  #offerRoom(): void {
    const [first] = this.#crowdedOut;
    this.#crowdedOut.delete(first!);
    this.update(first!);
  }

  #removeWaiting(jobs: PartitionJobs): void {
    for (const job of jobs.removeWaiting()) {
      job.retryTimer?.cancel();
      this.#charge(job, false);
      this.#endView(job);
    }
  }

  /** Counts the job against the limits, or no longer. */
  #charge(job: Job, isCharged: boolean): void {
    if (job.isCharged === isCharged) return;
    job.isCharged = isCharged;
    const sign = isCharged ? 1 : -1;
    const { waiting } = job.partition;
    waiting.count += sign;
    waiting.bytes += sign * job.bytes;
    this.#waiting.count += sign;
    this.#waiting.bytes += sign * job.bytes;
  }

  #endView({ isView, partition }: Job): void {
    if (!isView || --partition.viewCount > 0) return;
    this.#viewedBytes -= partition.viewed!.byteLength;
    partition.viewed = undefined;
  }
}
