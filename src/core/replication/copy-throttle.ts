import type { Clock, Timer, Timers } from '../../base/env/ports.ts';

/**
 * Reads one range of old records for a follower. Returns the bytes that were sent; 0 if none could
 * be.
 */
export type CopyStep = () => number | Promise<number>;

/** The throttle makes up for at most this much lost time, after a late timer or an idle period. */
const MAKE_UP_MS = 100;

/**
 * Limits the rate at which all followers of this broker together copy old records. They take turns.
 */
export class CopyThrottle {
  /** 0 for no limit. */
  #bytesPerSecond: number;
  readonly #clock: Clock;
  readonly #timers: Timers;
  #waiting: CopyStep[] = [];
  #isBusy = false;
  #pause: Timer | undefined;
  /** The time at which the rate allows the bytes that were copied so far. */
  #allowedAtMs = 0;

  constructor(bytesPerSecond: number, clock: Clock, timers: Timers) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#clock = clock;
    this.#timers = timers;
  }

  get hasLimit(): boolean {
    return this.#bytesPerSecond > 0;
  }

  /** The most bytes of one step: about a second's worth, so that no follower waits long. */
  get bytesPerStep(): number {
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

  /** Calls `step` after all steps that were queued earlier; never inside this call. */
  queue(step: CopyStep): void {
    this.#waiting.push(step);
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#nextStepAfter(0);
  }

  /** Resolves at its step, in which it counts the bytes. */
  take(bytes: () => number): Promise<void> {
    return new Promise((resolve) =>
      this.queue(() => {
        resolve();
        return bytes();
      }),
    );
  }

  #nextStepAfter(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = Math.max(this.#allowedAtMs, nowMs - MAKE_UP_MS);
    this.#allowedAtMs = sinceMs + (bytes * 1000) / this.bytesPerStep;
    const waitMs = this.#allowedAtMs - nowMs;
    if (waitMs > 0) this.#pause = this.#timers.after(waitMs, () => this.#next());
    else this.#timers.nextTurn(() => this.#next());
  }

  #next(): void {
    this.#pause = undefined;
    const step = this.#waiting.shift();
    if (step === undefined) {
      this.#isBusy = false;
      return;
    }
    const bytes = step();
    if (typeof bytes === 'number') this.#nextStepAfter(bytes);
    else void bytes.then((copied) => this.#nextStepAfter(copied));
  }
}
