import type { Clock } from '../../base/env/ports.ts';

const MAX_JOBS = 2_000;
/** A worker holds about so much work beyond its concurrency. */
const WORK_MS = 50;
/** A few quick jobs say little about the next ones. */
const MAX_PER_FINISHED = 4;
/** A message costs as much as some ten quick jobs, so a larger batch would save little. */
const MAX_BATCH_SIZE = 100;
const BATCHES = 4;

/**
 * How many jobs a worker takes ahead. It goes by the time in which the worker had jobs. By the
 * whole time, a worker that waits for a distant or busy broker would seem slow, and so would keep
 * waiting.
 */
export class Prefetch {
  jobs = 0;
  readonly #clock: Clock;
  #finished = 0;
  #busyMs = 0;
  #busySinceMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * How many jobs it asks to get in each round. One at a time would spread a burst over all
   * workers, and cost each of them three messages.
   */
  get batchSize(): number {
    return Math.min(MAX_BATCH_SIZE, Math.floor(this.jobs / BATCHES));
  }

  began(): void {
    this.#busySinceMs ??= this.#clock.monotonicMs();
  }

  /** @param isLast whether the worker has no other job now */
  finished(isLast: boolean): void {
    this.#finished++;
    if (isLast) this.#count(undefined);
  }

  /** Sets `jobs` by what has happened since the last call. */
  update(): void {
    if (this.#busySinceMs !== undefined) this.#count(this.#clock.monotonicMs());
    const share = Math.min(MAX_PER_FINISHED, WORK_MS / this.#busyMs);
    const wasIdle = this.#finished === 0 && this.#busyMs === 0;
    this.jobs = Math.floor(wasIdle ? this.jobs / 2 : Math.min(MAX_JOBS, this.#finished * share));
    this.#finished = 0;
    this.#busyMs = 0;
  }

  #count(nextSinceMs: number | undefined): void {
    this.#busyMs += this.#clock.monotonicMs() - this.#busySinceMs!;
    this.#busySinceMs = nextSinceMs;
  }
}
