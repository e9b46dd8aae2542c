import { MEMORY_SHARES } from '../model/memory-shares.ts';

/**
 * A stream may always hold this much, so streams that are stuck or throttled lock nobody out. No item
 * may need more to run: its stream would wait for others, which do not wake it.
 */
const OWN_BYTES = 16 * 1024;

/** One stream's part of a pool. It may hold as much as is still free, so some is left for the next. */
export class PoolShare {
  readonly #pool: { freeBytes: number };
  #heldBytes = 0;

  constructor(pool: { freeBytes: number }) {
    this.#pool = pool;
  }

  get isEmpty(): boolean {
    return this.#heldBytes === 0;
  }

  /** A first item of any size fits while the pool is not used up. */
  tryTake(bytes: number): boolean {
    const { freeBytes } = this.#pool;
    const fits = this.#heldBytes + bytes <= Math.max(OWN_BYTES, freeBytes);
    if (!fits && !(this.isEmpty && freeBytes > 0)) return false;
    this.add(bytes);
    return true;
  }

  /** Negative to give back. */
  add(bytes: number): void {
    this.#heldBytes += bytes;
    this.#pool.freeBytes -= bytes;
  }
}

/** The pools for the items of all streams of a node. An item takes many times its bytes on the wire. */
export interface ItemMemory {
  /** From an item's arrival to its response. What does not fit is refused. */
  readonly unanswered: { freeBytes: number };
  /** What an item needs beyond that while it runs. What does not fit waits. */
  readonly running: { freeBytes: number };
}

/** @param limitBytes `queued.max.request.bytes` */
export const itemMemoryOf = (limitBytes: number): ItemMemory => ({
  unanswered: { freeBytes: MEMORY_SHARES.unansweredItems * limitBytes },
  running: { freeBytes: MEMORY_SHARES.runningItems * limitBytes },
});
