import { isSuspect, type Job } from '../rules/job-chunks.ts';
import { isUnblocked } from '../rules/waiting-jobs.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';

/** A reader keeps jobs of each kind at hand. */
export type Kind = 'suspects' | 'retries' | 'unblocked';
export const KINDS: readonly Kind[] = ['suspects', 'retries', 'unblocked'];

export function kindOf(job: Job): Kind {
  if (isSuspect(job)) return 'suspects';
  return isUnblocked(job) ? 'unblocked' : 'retries';
}

/** The most jobs of one read. */
export const AT_A_TIME: Readonly<Record<Kind, number>> = {
  suspects: 16,
  retries: 1_000,
  unblocked: 1_000,
};

interface Reader {
  /** Takes the jobs over, unless it rejects. */
  load(jobs: readonly Job[]): Promise<void>;
  /** Finishes the job if it was dropped. */
  endsDropped(job: Job): boolean;
}

/**
 * The due jobs of a partition whose records only the bucket has. They have reads of their own, so
 * that a bucket which is slow or away holds up no other job. They count as taken.
 */
export class EvictedJobs {
  readonly #due: Readonly<Record<Kind, Job[]>> = { suspects: [], retries: [], unblocked: [] };
  readonly #reader: Reader;
  readonly #owner: PartitionOwner;
  readonly #retrier: QueueRetrier;
  #beingRead = 0;
  #nextIndex = 0;
  #isBusy = false;

  constructor(reader: Reader, owner: PartitionOwner, deps: QueueDeps) {
    this.#reader = reader;
    this.#owner = owner;
    this.#retrier = new QueueRetrier('old jobs cannot be read', deps, owner.signal);
  }

  get obstacle(): string {
    return this.#retrier.obstacle;
  }

  get isReading(): boolean {
    return this.#beingRead > 0;
  }

  get isWaiting(): boolean {
    return KINDS.some((kind) => this.#due[kind].length > 0);
  }

  get suspectCount(): number {
    return this.obstacle === '' ? this.#due.suspects.length : 0;
  }

  /** The most jobs that it can give soon, without suspects. */
  get backlog(): number {
    const { retries, unblocked } = this.#due;
    return this.obstacle === '' ? retries.length + unblocked.length + this.#beingRead : 0;
  }

  add(job: Job): void {
    // A dropped job must not wait for its record, which may be lost.
    if (!this.#reader.endsDropped(job)) this.#due[kindOf(job)].push(job);
  }

  /** Removes and returns the jobs that are not being read. */
  takeAll(): Job[] {
    return KINDS.flatMap((kind) => this.#due[kind].splice(0));
  }

  /** Begins a read for one of these kinds, which take turns. */
  read(kinds: readonly Kind[]): void {
    if (this.#isBusy) return;
    // The job that has failed may have been dropped.
    if (!this.isWaiting) this.#retrier.succeeded();
    const ready = kinds.filter((kind) => this.#due[kind].length > 0);
    const kind = ready[this.#nextIndex % ready.length];
    if (kind === undefined) return;
    this.#nextIndex++;
    // Alone after a failure, so that the jobs of other objects get past those of a lost one.
    const limit = this.obstacle === '' ? AT_A_TIME[kind] : 1;
    this.#owner.run(this.#read(this.#due[kind].splice(0, limit)));
  }

  async #read(jobs: readonly Job[]): Promise<void> {
    this.#isBusy = true;
    this.#beingRead = jobs.length;
    try {
      await this.#reader.load(jobs).finally(() => {
        this.#beingRead = 0;
      });
      this.#retrier.succeeded();
    } catch (error) {
      for (const job of jobs) this.add(job);
      // Lower priorities and other partitions may have waited for this read.
      this.#owner.wake();
      await this.#retrier.failed(error);
    }
    this.#isBusy = false;
    this.#owner.wake();
  }
}
