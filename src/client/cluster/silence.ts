/** A late tick counts as at most this share of the time limit. */
const MAX_TICK_SHARE = 0.1;

/**
 * How long a broker has been silent on a stream. It adds up the time between the ticks of a timer,
 * so also an application that is always busy replaces a dead stream before its calls expire.
 *
 * After an application has blocked its event loop, timers fire before the waiting responses are
 * read. A late tick is capped, so the client does not blame the broker for the block.
 */
export class SilenceWatch {
  #ms = 0;
  #lastTickMs: number | undefined;

  /** The broker has spoken, or begins to owe a response. */
  reset(): void {
    this.#ms = 0;
    this.#lastTickMs = undefined;
  }

  /**
   * @param intervalMs what the timer was set to; a tick never counts as less
   * @param nowMs the monotonic clock
   * @param limitMs the silence at which the caller acts
   */
  tick(intervalMs: number, nowMs: number, limitMs: number): void {
    const passedMs = nowMs - (this.#lastTickMs ?? nowMs);
    this.#lastTickMs = nowMs;
    this.#ms += Math.max(intervalMs, Math.min(passedMs, limitMs * MAX_TICK_SHARE));
  }

  exceeds(limitMs: number): boolean {
    return this.#ms > limitMs;
  }
}
