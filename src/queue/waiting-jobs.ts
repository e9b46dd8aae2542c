import { Heap } from '../model/heap.ts';
import { isSuspect, type Job } from './job-chunks.ts';

const newHeap = (): Heap<Job> =>
  new Heap((a, b) => a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.offset < b.offset));

/** The jobs of a partition that wait for their time, or for a worker. */
export class WaitingJobs {
  #byDue = newHeap();
  /**
   * The jobs whose key has let them go. They have no due time, and would starve retries in the
   * heap.
   */
  readonly #unblocked = new Set<Job>();
  #suspects: Job[] = [];

  /** When the next job is due; infinite if none waits for that. */
  get nextDueMs(): number {
    return this.#byDue.peek()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  get suspectCount(): number {
    return this.#suspects.length;
  }

  /** The most jobs that `takeDue` could give. */
  mostDue(nowMs: number): number {
    return this.#unblocked.size + (this.nextDueMs <= nowMs ? this.#byDue.size : 0);
  }

  /** A suspect is due at once. */
  add(job: Job): void {
    if (isSuspect(job)) this.#suspects.push(job);
    else this.#byDue.push(job);
  }

  addUnblocked(job: Job): void {
    this.#unblocked.add(job);
  }

  takeDue(nowMs: number, limit: number): Job[] {
    const due: Job[] = [];
    while (due.length < limit && this.nextDueMs <= nowMs) due.push(this.#byDue.pop()!);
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

  /** It looks at every job. */
  takeAll(isChosen: (job: Job) => boolean): Job[] {
    const chosen: Job[] = [];
    const stays = (job: Job): boolean => !isChosen(job) || chosen.push(job) === 0;
    const others = this.#byDue.unordered().filter(stays);
    this.#byDue = newHeap();
    for (const job of others) this.#byDue.push(job);
    this.#suspects = this.#suspects.filter(stays);
    for (const job of this.#unblocked) if (!stays(job)) this.#unblocked.delete(job);
    return chosen;
  }
}
