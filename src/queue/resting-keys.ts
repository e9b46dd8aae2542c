/** Forgetting looks at the front of a map, which is slow after many deletions. */
const BETWEEN_SWEEPS_MS = 1_000;

/**
 * The keys that have no jobs, and whose rate has not recovered yet. With a rate for a day that is
 * every customer of the day, so each keeps only the time of its recovery. Times are monotonic.
 */
export class RestingKeys {
  /** When to call `sweep`. */
  sweepMs: number = Number.POSITIVE_INFINITY;
  /** By hash, about in the order of their times. */
  readonly #recoveredMs = new Map<number, number>();

  get size(): number {
    return this.#recoveredMs.size;
  }

  add(hash: number, recoveredMs: number): void {
    this.#recoveredMs.set(hash, recoveredMs);
    if (this.sweepMs === Number.POSITIVE_INFINITY) this.sweepMs = recoveredMs;
  }

  /** Removes a key, and returns when it recovers; undefined if it is not known. */
  take(hash: number): number | undefined {
    const recoveredMs = this.#recoveredMs.get(hash);
    if (recoveredMs !== undefined) this.#recoveredMs.delete(hash);
    return recoveredMs;
  }

  /** Forgets the oldest keys, as far as they have recovered. */
  sweep(nowMs: number): void {
    if (nowMs < this.sweepMs) return;
    this.sweepMs = Number.POSITIVE_INFINITY;
    for (const [hash, recoveredMs] of this.#recoveredMs) {
      if (recoveredMs > nowMs) {
        this.sweepMs = Math.max(recoveredMs, nowMs + BETWEEN_SWEEPS_MS);
        return;
      }
      this.#recoveredMs.delete(hash);
    }
  }

  /** For a new rate. `waitOf` turns the time that a key still has to wait into the new one. */
  rescale(nowMs: number, waitOf: (waitMs: number) => number): void {
    for (const [hash, recoveredMs] of this.#recoveredMs)
      this.#recoveredMs.set(hash, nowMs + waitOf(Math.max(0, recoveredMs - nowMs)));
    if (this.size > 0) this.sweepMs = nowMs;
  }
}
