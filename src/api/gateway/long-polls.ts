import type { Timers } from '../../base/env/ports.ts';

/** The calls that wait for one source of records. */
export class LongPolls {
  readonly #timers: Timers;
  readonly #changed: () => Promise<unknown>;
  readonly #waiting = new Set<() => void>();
  #isWatching = false;

  /** @param changed resolves when the source may have records */
  constructor(timers: Timers, changed: () => Promise<unknown>) {
    this.#timers = timers;
    this.#changed = changed;
  }

  /** Resolves at a change, after `ms`, or when the signal aborts. */
  async wait(ms: number, signal: AbortSignal): Promise<void> {
    // Each race with the promise of an idle source would stay in memory.
    if (!this.#isWatching)
      void this.#changed().then(() => {
        this.#isWatching = false;
        this.wake();
      });
    this.#isWatching = true;
    const { promise, resolve } = Promise.withResolvers<void>();
    const end = (): void => resolve();
    const timer = this.#timers.after(ms, end);
    signal.addEventListener('abort', end);
    this.#waiting.add(end);
    await promise;
    this.#waiting.delete(end);
    signal.removeEventListener('abort', end);
    timer.cancel();
  }

  wake(): void {
    for (const end of this.#waiting) end();
  }
}
