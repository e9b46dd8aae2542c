import Heap from 'tinyqueue';
import { isSuspect, type Job } from './job-chunks.ts';

const newHeap = (): Heap<Job> =>
  new Heap<Job>([], (a, b) => a.dueMs - b.dueMs || a.offset - b.offset);

/** Whether its key has let it go, and no handler has had it. */
export const isUnblocked = ({ keyHash, failures, dueMs }: Job): boolean =>
  keyHash !== undefined && failures === 0 && dueMs === 0;

/** The jobs of a partition that wait for their time, or for a worker. */
export class WaitingJobs {
  #byDue = newHeap();
  /** Unblocked jobs have no due time, and would starve retries in the heap. */
  readonly #unblocked = new Set<Job>();
  /** Unblocked jobs that were passed over. */
  readonly #overdue = new Set<Job>();
  #suspects: Job[] = [];

  /** When the next job is due; infinite if none waits for that. */
  get nextDueMs(): number {
    return this.#byDue.peek()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  get suspectCount(): number {
    return this.#suspects.length;
  }

  get unblockedCount(): number {
    return this.#unblocked.size + this.#overdue.size;
  }

  /** The most jobs that `takeDue` and `takeUnblocked` could give. */
  mostDue(nowMs: number): number {
    return this.unblockedCount + (this.nextDueMs <= nowMs ? this.#byDue.length : 0);
  }

  /** A suspect is due at once. */
  add(job: Job): void {
    if (isSuspect(job)) this.#suspects.push(job);
    else if (isUnblocked(job)) this.#unblocked.add(job);
    else this.#byDue.push(job);
  }

  /**
   * Takes back an unblocked job that was passed over. No others are taken with such jobs, as a
   * read prefers low offsets, and would leave the same ones out again.
   */
  addOverdue(job: Job): void {
    this.#overdue.add(job);
  }

  takeDue(nowMs: number, limit: number): Job[] {
    const due: Job[] = [];
    while (due.length < limit && this.nextDueMs <= nowMs) due.push(this.#byDue.pop()!);
    return due;
  }

  takeUnblocked(limit: number): Job[] {
    const from = this.#overdue.size > 0 ? this.#overdue : this.#unblocked;
    const jobs = from.values().take(limit).toArray();
    for (const job of jobs) from.delete(job);
    return jobs;
  }

  /** Takes the next unblocked job, if it is a chosen one. */
  takeUnblockedIf(isChosen: (job: Job) => boolean): Job | undefined {
    const from = this.#overdue.size > 0 ? this.#overdue : this.#unblocked;
    const [job] = from;
    return job !== undefined && isChosen(job) && from.delete(job) ? job : undefined;
  }

  takeSuspects(limit: number): Job[] {
    return this.#suspects.splice(0, limit);
  }

  /** Removes and returns the chosen jobs. Scans every job. */
  takeAll(isChosen: (job: Job) => boolean): Job[] {
    const chosen: Job[] = [];
    const stays = (job: Job): boolean => !isChosen(job) || chosen.push(job) === 0;
    const others = this.#byDue.data.filter(stays);
    this.#byDue = newHeap();
    for (const job of others) this.#byDue.push(job);
    this.#suspects = this.#suspects.filter(stays);
    for (const jobs of [this.#overdue, this.#unblocked])
      for (const job of jobs) if (!stays(job)) jobs.delete(job);
    return chosen;
  }
}
