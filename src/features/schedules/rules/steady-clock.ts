/** Smaller steps of the wall clock count at once. */
const TOLERANCE_MS = 1_000;
/** A larger step counts when it has lasted this long. */
export const PROBATION_MS = 60_000;

/** What time it is, in ms since 1970. The two differ only after a jump of the clock. */
export interface Now {
  /** A record may leave if it is due by this time. */
  readonly earliestMs: number;
  /** A delay counts from this time. */
  readonly latestMs: number;
}

/**
 * The wall clock, without the jumps that are soon taken back: a record that has left cannot be
 * called back. After a jump the old time goes on at the pace of the monotonic clock, and for a
 * while either time may be the right one.
 */
export class SteadyClock {
  /** The wall clock minus the monotonic clock, as far as it is believed. */
  #trustedMs: number;
  #jump: { readonly aheadMs: number; readonly sinceMs: number } | null = null;

  constructor(wallMs: number, monotonicMs: number) {
    this.#trustedMs = wallMs - monotonicMs;
  }

  now(wallMs: number, monotonicMs: number): Now {
    const aheadMs = wallMs - monotonicMs - this.#trustedMs;
    if (Math.abs(aheadMs) > TOLERANCE_MS) {
      if (this.#jump === null || Math.abs(aheadMs - this.#jump.aheadMs) > TOLERANCE_MS)
        this.#jump = { aheadMs, sinceMs: monotonicMs };
      if (monotonicMs - this.#jump.sinceMs < PROBATION_MS) {
        const oldMs = wallMs - aheadMs;
        return {
          earliestMs: Math.min(wallMs, Math.floor(oldMs)),
          latestMs: Math.max(wallMs, Math.ceil(oldMs)),
        };
      }
    }
    this.#jump = null;
    this.#trustedMs += aheadMs;
    return { earliestMs: wallMs, latestMs: wallMs };
  }
}
