import type { Clock, Timer, Timers } from '../env/ports.ts';

/** Reads one stretch of old records for a follower; the bytes that it was, 0 if nothing could be sent. */
export type CopyTurn = () => number | Promise<number>;

/** Time that was lost, as a timer came late or nobody copied, is made up for as far as this. */
const MAKE_UP_MS = 100;

/**
 * Lets the followers of this broker that lack old records copy them by turns, so that all of them together take no
 * more than a rate.
 */
export class CopyThrottle {
  /** 0 for no limit. */
  #bytesPerSecond: number;
  readonly #clock: Clock;
  readonly #timers: Timers;
  #waiting: CopyTurn[] = [];
  #isBusy = false;
  #pause: Timer | undefined;
  /** When the rate allows what was copied so far. */
  #allowedAtMs = 0;

  constructor(bytesPerSecond: number, clock: Clock, timers: Timers) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#clock = clock;
    this.#timers = timers;
  }

  get hasLimit(): boolean {
    return this.#bytesPerSecond > 0;
  }

  /** Most that a turn is to read: about a second's worth, so that nobody waits for long. */
  get bytesPerTurn(): number {
    return this.#bytesPerSecond || Number.POSITIVE_INFINITY;
  }

  /** Takes effect at once: a pause under a very low rate could last for hours. */
  setRate(bytesPerSecond: number): void {
    if (bytesPerSecond === this.#bytesPerSecond) return;
    this.#bytesPerSecond = bytesPerSecond;
    this.#allowedAtMs = 0;
    if (this.#pause === undefined) return;
    this.#pause.cancel();
    this.#pause = this.#timers.after(0, () => this.#next());
  }

  /** Calls `turn` when all that asked before have had theirs; never inside this call. */
  queue(turn: CopyTurn): void {
    this.#waiting.push(turn);
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#nextTurnAfter(0);
  }

  #nextTurnAfter(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = Math.max(this.#allowedAtMs, nowMs - MAKE_UP_MS);
    this.#allowedAtMs = sinceMs + (bytes * 1000) / this.bytesPerTurn;
    const waitMs = this.#allowedAtMs - nowMs;
    if (waitMs > 0) this.#pause = this.#timers.after(waitMs, () => this.#next());
    else this.#timers.nextTurn(() => this.#next());
  }

  #next(): void {
    this.#pause = undefined;
    const turn = this.#waiting.shift();
    if (turn === undefined) {
      this.#isBusy = false;
      return;
    }
    const bytes = turn();
    if (typeof bytes === 'number') this.#nextTurnAfter(bytes);
    else void bytes.then((copied) => this.#nextTurnAfter(copied));
  }
}
