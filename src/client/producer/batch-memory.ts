/** At most this share of the memory for records is kept for later batches. */
const KEPT_SHARE = 1 / 2;
/** A batch gets a kept buffer that is at most this many doublings larger than it needs. */
const MAX_WASTE_DOUBLINGS = 2;

/**
 * Reuses the memory of batches. Fresh memory has to be zeroed, and V8 collects the whole heap after
 * every few tens of megabytes of it.
 */
export class BatchMemory {
  readonly #mostKeptBytes: number;
  /**
   * At index n the buffers of 2^n bytes or more. The last one may still be in the processor's
   * cache.
   */
  readonly #free: Uint8Array<ArrayBuffer>[][] = Array.from({ length: 32 }, () => []);
  #keptBytes = 0;

  /** @param bufferBytes the size of the producer's whole buffer */
  constructor(bufferBytes: number) {
    this.#mostKeptBytes = bufferBytes * KEPT_SHARE;
  }

  /** Returns at least `capacity` bytes, not zeroed. */
  take(capacity: number): Uint8Array<ArrayBuffer> {
    const power = 32 - Math.clz32(capacity - 1);
    for (let at = power; at <= power + MAX_WASTE_DOUBLINGS; at++) {
      const kept = this.#free[at]?.pop();
      if (kept === undefined) continue;
      this.#keptBytes -= kept.length;
      return kept;
    }
    return new Uint8Array(2 ** power);
  }

  clear(): void {
    for (const kept of this.#free) kept.length = 0;
    this.#keptBytes = 0;
  }

  /** Takes back a buffer that is no longer read or written. */
  give(bytes: Uint8Array<ArrayBuffer>): void {
    const own = this.#free[31 - Math.clz32(bytes.length)]!;
    own.push(bytes);
    this.#keptBytes += bytes.length;
    while (this.#keptBytes > this.#mostKeptBytes) {
      // Evicts other sizes first, so that the kept memory follows the load.
      const other = this.#free.findLast((kept) => kept !== own && kept.length > 0);
      this.#keptBytes -= (other ?? own).pop()!.length;
    }
  }
}
