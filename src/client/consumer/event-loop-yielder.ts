import type { Clock, Timers } from '../../base/env/ports.ts';

/** How long readers may keep the event loop. Timers then run at least every second slice. */
const SLICE_MS = 10;
/**
 * A fast loop reads the clock once for this many records. Once for four still slows it by a tenth.
 * This many records may run without a pause if the loop suddenly gets slow. With 16, records of 3
 * ms pass the 50 ms that the client simulation allows.
 */
const FAST_STRIDE = 12;
const FAST_MS = 0.1;
const CHECKS_UNTIL_FAST = 64;

/**
 * Makes the readers of a client return to the event loop. A loop that has records at hand runs on
 * promise reactions alone, and would starve heartbeats, commits and the application's own timers.
 */
export class EventLoopYielder {
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** Resolves when the event loop has had its next turn. */
  #turn: Promise<void> | undefined;
  #sliceEndMs = 0;
  #checkedMs = 0;
  #fastChecks = 0;
  #callsToSkip = 0;

  constructor(env: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = env.clock;
    this.#timers = env.timers;
  }

  /** The last records have taken only microseconds each. */
  get isFast(): boolean {
    return this.#fastChecks >= CHECKS_UNTIL_FAST;
  }

  /** What to wait for before the next record; undefined if the reader may go on. */
  pause(): Promise<void> | undefined {
    if (this.#callsToSkip === 0) return this.#checkClock();
    this.#callsToSkip--;
    return undefined;
  }

  #checkClock(): Promise<void> | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (this.#turn === undefined) this.#beginSlice(nowMs);
    if (nowMs >= this.#sliceEndMs) return this.#turn;
    this.#fastChecks = nowMs - this.#checkedMs < FAST_MS ? this.#fastChecks + 1 : 0;
    this.#checkedMs = nowMs;
    if (this.isFast) this.#callsToSkip = FAST_STRIDE - 1;
    return undefined;
  }

  #beginSlice(nowMs: number): void {
    this.#sliceEndMs = nowMs + SLICE_MS;
    this.#turn = new Promise((resolve) => {
      this.#timers.nextTurn(() => {
        this.#turn = undefined;
        this.#fastChecks = 0;
        this.#callsToSkip = 0;
        resolve();
      });
    });
  }
}
