import type { Clock, Timer, Timers } from '../../../base/env/ports.ts';

/** A quota may be raised while a client waits for it. */
export const LOOK_MS = 1_000;

export interface QuotaWaitDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  /** The milliseconds for which the client is over its quota now. */
  debtMs(): number;
  /** Called after each look at the debt, also the last. */
  onLook(): void;
}

/**
 * Waits off a debt as it was when the wait began, so that clients which share a quota take turns.
 */
export class QuotaWait {
  readonly #deps: QuotaWaitDeps;
  #untilMs = 0;
  #timer: Timer | undefined;

  constructor(deps: QuotaWaitDeps) {
    this.#deps = deps;
  }

  get isOn(): boolean {
    return this.#timer !== undefined;
  }

  /** Begins a wait, or gives the one that is on a new end. */
  waitFor(ms: number): void {
    this.#untilMs = this.#deps.clock.monotonicMs() + ms;
    this.#timer ??= this.#lookAfter(ms);
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #lookAfter(ms: number): Timer {
    const { clock, timers, debtMs, onLook } = this.#deps;
    return timers.after(Math.min(ms, LOOK_MS), () => {
      const restMs = Math.min(debtMs(), this.#untilMs - clock.monotonicMs());
      this.#timer = restMs >= 1 ? this.#lookAfter(restMs) : undefined;
      onLook();
    });
  }
}
