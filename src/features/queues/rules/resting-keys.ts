/** Forgetting looks at the front of a map, which is slow after many deletions. */
const BETWEEN_SWEEPS_MS = 1_000;

/**
 * The keys that have no jobs, and whose rate has not recovered yet. With a rate for a day that is
 * every customer of the day, so each keeps only the time of its recovery. Times are monotonic.
 */
export class RestingKeys {
  size = 0;
  /** When to call `sweep`. */
  sweepMs: number = Number.POSITIVE_INFINITY;
  /**
   * Times of recovery by hash, the oldest first. Keys share a line if their waits lie within a factor
   * of two, so one that has used a large burst keeps no others from being forgotten.
   */
  readonly #lines = new Map<number, Map<number, number>>();

  add(hash: number, recoveredMs: number, nowMs: number): void {
    const length = Math.ceil(Math.log2(Math.max(BETWEEN_SWEEPS_MS, recoveredMs - nowMs)));
    let line = this.#lines.get(length);
    if (line === undefined) {
      line = new Map();
      this.#lines.set(length, line);
      this.sweepMs = Math.min(this.sweepMs, recoveredMs);
    }
    line.set(hash, recoveredMs);
    this.size++;
  }

  /** Removes a key, and returns when it recovers; undefined if it is not known. */
  take(hash: number): number | undefined {
    for (const line of this.#lines.values()) {
      const recoveredMs = line.get(hash);
      if (recoveredMs === undefined) continue;
      line.delete(hash);
      this.size--;
      return recoveredMs;
    }
    return undefined;
  }

  /** Forgets the oldest keys of each line, as far as they have recovered. */
  sweep(nowMs: number): void {
    if (nowMs < this.sweepMs) return;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [length, line] of this.#lines) {
      for (const [hash, recoveredMs] of line) {
        if (recoveredMs > nowMs) {
          nextMs = Math.min(nextMs, recoveredMs);
          break;
        }
        line.delete(hash);
        this.size--;
      }
      if (line.size === 0) this.#lines.delete(length);
    }
    this.sweepMs = Math.max(nextMs, nowMs + BETWEEN_SWEEPS_MS);
  }

  /** For a new rate. `waitOf` turns the time that a key still has to wait into the new one. */
  rescale(nowMs: number, waitOf: (waitMs: number) => number): void {
    const lines = [...this.#lines.values()];
    this.#lines.clear();
    [this.size, this.sweepMs] = [0, Number.POSITIVE_INFINITY];
    for (const line of lines)
      for (const [hash, recoveredMs] of line) {
        const waitMs = waitOf(recoveredMs - nowMs);
        if (waitMs > 0) this.add(hash, nowMs + waitMs, nowMs);
      }
  }
}
