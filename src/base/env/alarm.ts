import type { Clock, Timer, Timers } from './ports.ts';
import { afterOrSkip } from './test-time.ts';

interface AlarmDeps {
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * One timer for the earliest of many deadlines. When it rings, its owner looks at what is due, and
 * sets it again. So a deadline that moves later or goes away needs no call.
 */
export class Alarm {
  readonly #deps: AlarmDeps;
  readonly #ring: () => unknown;
  readonly #firesOnSkip: boolean;
  #atMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;

  /** With `firesOnSkip`, a test's skip of time makes it ring, and waits for what `ring` returns. */
  constructor(
    deps: AlarmDeps,
    ring: () => unknown,
    { firesOnSkip = false }: { firesOnSkip?: boolean } = {},
  ) {
    this.#deps = deps;
    this.#ring = ring;
    this.#firesOnSkip = firesOnSkip;
  }

  /** Makes it ring at this monotonic time, unless it rings earlier anyway. `Infinity` is never. */
  ringBy(atMs: number): void {
    if (atMs >= this.#atMs) return;
    this.#timer?.cancel();
    this.#atMs = atMs;
    const ms = Math.max(0, Math.ceil(atMs - this.#deps.clock.monotonicMs()));
    const ring = (): unknown => {
      this.cancel();
      return this.#ring();
    };
    this.#timer = this.#firesOnSkip
      ? afterOrSkip(this.#deps, ms, ring)
      : this.#deps.timers.after(ms, ring);
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#atMs = Number.POSITIVE_INFINITY;
  }
}
