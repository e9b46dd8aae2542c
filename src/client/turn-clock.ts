import type { Clock, Timers } from '../base/env/ports.ts';

/** Reading the clock costs about as much as writing a short record. */
const MAX_SHARED = 16;

/**
 * Wall time for hot paths: a few calls in one turn of the event loop share one clock read. The time
 * is never older than the turn.
 */
export class TurnClock {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #endTurn = (): void => {
    this.#turnEndIsDue = false;
    this.#left = 0;
  };
  #wallMs = 0;
  /** How many more calls reuse the last clock read. */
  #left = 0;
  #turnEndIsDue = false;

  constructor(env: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = env.clock;
    this.#timers = env.timers;
  }

  wallMs(): number {
    if (this.#left > 0) {
      this.#left--;
      return this.#wallMs;
    }
    this.#left = MAX_SHARED - 1;
    this.#wallMs = this.#clock.wallMs();
    if (!this.#turnEndIsDue) {
      this.#turnEndIsDue = true;
      this.#timers.nextTurn(this.#endTurn);
    }
    return this.#wallMs;
  }
}
