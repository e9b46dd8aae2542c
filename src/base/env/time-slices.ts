import type { Clock, Timers } from './ports.ts';

const SLICE_MS = 10;

/**
 * Shares the event loop between many small tasks and everything else. Tasks run at once, until they
 * have had about 10 ms of a turn. Further ones run in later turns, in order.
 */
export class TimeSlices {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #waiting: (() => void)[] = [];
  /** When the first task of this turn began. */
  #beganMs: number | null = null;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** Only the time until `task` first waits counts. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const start = (): void => {
        try {
          resolve(task());
        } catch (error) {
          reject(error);
        }
      };
      if (this.#waiting.length === 0 && this.#hasTime()) start();
      else this.#waiting.push(start);
    });
  }

  #hasTime(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#beganMs === null) {
      this.#beganMs = nowMs;
      this.#timers.nextTurn(() => this.#nextSlice());
    }
    return nowMs - this.#beganMs < SLICE_MS;
  }

  #nextSlice(): void {
    this.#beganMs = null;
    while (this.#waiting.length > 0 && this.#hasTime()) this.#waiting.shift()!();
  }
}
