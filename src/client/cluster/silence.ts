/** A broker that is silent for longer may hang, so the client asks whether it is fenced. */
export const SUSPECT_MS: number = 1_000;

/**
 * How long a broker has been silent on a stream. It counts the ticks of a timer and reads no clock.
 * After a program has blocked its event loop, timers fire before the waiting answers are read. The
 * whole block counts as one tick, so the client does not blame the broker for it.
 */
export class Silence {
  #ms = 0;

  /** The broker has spoken, or begins to owe an answer. */
  reset(): void {
    this.#ms = 0;
  }

  /** @param intervalMs what the tick counts as; it must be bounded, however late the timer is */
  tick(intervalMs: number): void {
    this.#ms += intervalMs;
  }

  exceeds(limitMs: number): boolean {
    return this.#ms > limitMs;
  }
}
