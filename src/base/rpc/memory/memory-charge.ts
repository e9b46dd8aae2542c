import type { RequestMemory } from './request-memory.ts';

/** What one request has taken of the memory that all calls share. */
export class MemoryCharge {
  readonly #memory: RequestMemory;
  #bytes = 0;
  /** The part of them that is for the worst case of unpacking and decoding. */
  #reserveBytes = 0;

  constructor(memory: RequestMemory) {
    this.#memory = memory;
  }

  /** Takes both amounts, or returns false and takes none. */
  tryHold(bytes: number, reserveBytes = 0): boolean {
    if (!this.#memory.tryHold(bytes + reserveBytes)) return false;
    this.#bytes += bytes + reserveBytes;
    this.#reserveBytes += reserveBytes;
    return true;
  }

  /** As in `CallContext`. */
  lowerReserve(bytes: number): number {
    const spareBytes = Math.max(0, this.#reserveBytes - bytes);
    this.#reserveBytes -= spareBytes;
    this.#bytes -= spareBytes;
    this.#memory.give(spareBytes);
    return this.#bytes;
  }

  /** Gives back a part of what is no reserve. */
  give(bytes: number): void {
    this.#bytes -= bytes;
    this.#memory.give(bytes);
  }

  /** Returns how much that was. */
  giveBack(): number {
    const bytes = this.#bytes;
    this.#bytes = 0;
    this.#reserveBytes = 0;
    this.#memory.give(bytes);
    return bytes;
  }
}
