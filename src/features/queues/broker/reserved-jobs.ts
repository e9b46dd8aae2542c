import type { Timer } from '../../../base/env/ports.ts';
import { GRACE_MS, MAX_RESERVE_MS } from '../../../base/rpc/api/queue-service.ts';
import type { Job } from '../rules/job-chunks.ts';
import type { QueueDeps } from './queue-deps.ts';

/** The running jobs of a partition whose workers have no stream here, and may still reclaim them. */
export class ReservedJobs {
  readonly #deps: QueueDeps;
  /** By lock id. Jobs that were reserved together, and for as long, share a timer. */
  readonly #jobs = new Map<number, { readonly job: Job; readonly group: Group }>();
  /** The lock ids of the jobs that were reclaimed, and still run. */
  readonly #reclaimed = new Set<number>();

  constructor(deps: QueueDeps, signal: AbortSignal) {
    this.#deps = deps;
    signal.addEventListener('abort', () => {
      for (const { group } of this.#jobs.values()) group.timer.cancel();
      this.#jobs.clear();
    });
  }

  /** Keeps each job for the rest of its lease (`PartitionJobs.lease`), and at least `GRACE_MS`. */
  add(jobs: readonly Job[], onExpired: (job: Job) => void): void {
    const nowMs = this.#deps.nowMs();
    const leftMs = ({ dueMs, waitMs }: Job): number =>
      Math.max(GRACE_MS, Math.min(Math.ceil(dueMs - nowMs), waitMs, MAX_RESERVE_MS));
    for (const [ms, alike] of Map.groupBy(jobs, leftMs)) {
      const timer = this.#deps.timers.after(ms, () => {
        for (const job of alike) {
          if (this.#jobs.get(job.lockId)?.group !== group) continue;
          this.reclaim(job);
          onExpired(job);
        }
      });
      const group = { timer, size: alike.length };
      for (const job of alike) this.#jobs.set(job.lockId, { job, group });
    }
  }

  find(lockId: number): Job | undefined {
    return this.#jobs.get(lockId)?.job;
  }

  reclaim({ lockId }: Job): void {
    const { group } = this.#jobs.get(lockId)!;
    if (--group.size === 0) group.timer.cancel();
    this.#jobs.delete(lockId);
    this.#reclaimed.add(lockId);
  }

  isReclaimed(lockId: number): boolean {
    return this.#reclaimed.has(lockId);
  }

  /** The job no longer runs. The rest of a lease must not delay its next attempt. */
  returned(job: Job): void {
    if (this.#reclaimed.size > 0 && this.#reclaimed.delete(job.lockId))
      job.dueMs = Math.min(job.dueMs, Math.floor(this.#deps.nowMs()));
  }
}

interface Group {
  readonly timer: Timer;
  size: number;
}
