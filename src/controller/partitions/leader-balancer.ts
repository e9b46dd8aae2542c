import type { Timer, Timers } from '../../env/ports.ts';

/** While this node is the active controller, returns partitions to their preferred leaders. */
export class LeaderBalancer {
  readonly #intervalMs: number;
  readonly #timers: Timers;
  /** Rejects if this node is no longer the active controller. */
  readonly #balance: () => Promise<unknown>;
  #timer: Timer | null = null;

  constructor(intervalMs: number, timers: Timers, balance: () => Promise<unknown>) {
    this.#intervalMs = intervalMs;
    this.#timers = timers;
    this.#balance = balance;
  }

  setActive(isActive: boolean): void {
    this.#timer?.cancel();
    this.#timer = isActive ? this.#next() : null;
  }

  #next(): Timer {
    return this.#timers.after(this.#intervalMs, () => {
      this.#timer = this.#next();
      // Either another node is the active controller now, or there was too much to do. The timer
      // will try again.
      this.#balance().catch(() => {});
    });
  }
}
