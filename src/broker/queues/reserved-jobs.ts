import type { Timer, Timers } from '../../env/ports.ts';
import type { Job } from '../../queue/job-chunks.ts';
import { GRACE_MS } from '../../rpc/api/queue-service.ts';

/** The running jobs of a partition whose workers have no stream here, and may still reclaim them. */
export class ReservedJobs {
  readonly #timers: Timers;
  /** By lock id. Jobs that were reserved together share a timer. */
  readonly #jobs = new Map<number, { readonly job: Job; readonly timer: Timer }>();

  constructor(timers: Timers, signal: AbortSignal) {
    this.#timers = timers;
    signal.addEventListener('abort', () => {
      for (const { timer } of this.#jobs.values()) timer.cancel();
      this.#jobs.clear();
    });
  }

  add(jobs: readonly Job[], onExpired: (job: Job) => void): void {
    if (jobs.length === 0) return;
    const timer = this.#timers.after(GRACE_MS, () => {
      for (const job of jobs)
        if (this.#jobs.get(job.lockId)?.timer === timer && this.delete(job)) onExpired(job);
    });
    for (const job of jobs) this.#jobs.set(job.lockId, { job, timer });
  }

  find(lockId: number): Job | undefined {
    return this.#jobs.get(lockId)?.job;
  }

  delete({ lockId }: Job): boolean {
    return this.#jobs.delete(lockId);
  }
}
