/**
 * A fetch waits for this many loads from the bucket at most. More would push each other out of the
 * cache.
 */
export const COLD_READS_MAX = 8;

/** Limits how many partitions of a `FetchSession` load from the bucket at once. The rest queue up. */
export class ColdReadPermits<Reader> {
  readonly #holders = new Set<Reader>();
  readonly #waiting = new Set<Reader>();
  readonly #onPermit: (reader: Reader) => void;

  constructor(onPermit: (reader: Reader) => void) {
    this.#onPermit = onPermit;
  }

  /** Whether the reader has a permit. Otherwise `onPermit` is called when it gets one. */
  take(reader: Reader): boolean {
    const hasPermit = this.#holders.has(reader) || this.#holders.size < COLD_READS_MAX;
    (hasPermit ? this.#holders : this.#waiting).add(reader);
    return hasPermit;
  }

  end(reader: Reader): void {
    if (this.#holders.size === 0) return;
    this.#waiting.delete(reader);
    const [next] = this.#waiting;
    if (!this.#holders.delete(reader) || next === undefined) return;
    this.#waiting.delete(next);
    this.#holders.add(next);
    this.#onPermit(next);
  }
}
