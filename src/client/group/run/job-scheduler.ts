import { TURN_RECORDS } from '../../consumer/consumer-pullers.ts';
import { Fifo } from '../../fifo.ts';
import type { Job, PartitionJobs } from './partition-jobs.ts';

/**
 * Decides which ready job gets the next free handler. Partitions take turns, so a backlog delays no
 * other partition. A hot key would then wait for a turn with each record, and be left to finish
 * alone. So it goes first, but at most every second time. Pure.
 */
export class JobScheduler {
  readonly #concurrency: number;
  readonly #turns = new Fifo<PartitionJobs>();
  readonly #hot = new Fifo<Job>();
  #wasHot = false;

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  get readyPartitions(): number {
    return this.#turns.size;
  }

  /** @param waitingCount all jobs of the member that do not run */
  add(job: Job, waitingCount: number): void {
    const length = job.chain?.length ?? 0;
    // Such a key needs longer than all waiting jobs would, if they were spread over the handlers.
    if (length > 2 * TURN_RECORDS && length * this.#concurrency > waitingCount) this.#hot.push(job);
    else {
      job.partition.ready.push(job);
      this.#enqueue(job.partition);
    }
  }

  /** Needs a free handler. The job may have been recalled while it waited. */
  next(): Job | undefined {
    const inTurn = this.#wasHot || this.#hot.size === 0 ? this.#nextInTurn() : undefined;
    const job = inTurn ?? this.#hot.shift();
    this.#wasHot = job !== inTurn;
    return job;
  }

  #nextInTurn(): Job | undefined {
    for (let jobs = this.#turns.shift(); jobs !== undefined; jobs = this.#turns.shift()) {
      // Slow handlers would collect every slot. As one is free, some partition is below its share.
      // One handler does not count, or a hot key would slow its partition, and so its own supply.
      if ((jobs.runningCount - 1) * (this.#turns.size + 1) >= this.#concurrency) {
        this.#turns.push(jobs);
        continue;
      }
      jobs.isQueued = false;
      const job = jobs.ready.shift();
      if (jobs.ready.size > 0) this.#enqueue(jobs);
      if (job !== undefined) return job;
    }
    return undefined;
  }

  #enqueue(jobs: PartitionJobs): void {
    if (jobs.isQueued) return;
    jobs.isQueued = true;
    this.#turns.push(jobs);
  }
}
