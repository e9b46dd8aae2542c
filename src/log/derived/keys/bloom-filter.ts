import type { Hash } from './entries.ts';

/** With these, about one absent hash in a hundred passes. */
const BITS_PER_HASH = 10;
const PROBES = 6;
/** All bits of one hash lie in one cache line. */
const LINE_BYTES = 64;

/** Tells most hashes that a file does not have, so that their look-ups need no disk. */
export class BloomFilter {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  static forCount(hashes: number): BloomFilter {
    const lines = Math.ceil((hashes * BITS_PER_HASH) / (LINE_BYTES * 8)) || 1;
    return new BloomFilter(new Uint8Array(lines * LINE_BYTES));
  }

  add(hash: Hash): void {
    const line = this.#lineOf(hash);
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe);
      this.bytes[line + (bit >>> 3)]! |= 1 << (bit & 7);
    }
  }

  mayHave(hash: Hash): boolean {
    const line = this.#lineOf(hash);
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe);
      if ((this.bytes[line + (bit >>> 3)]! & (1 << (bit & 7))) === 0) return false;
    }
    return true;
  }

  /** The lines are in the order of the hashes, so that writing a sorted file fills them in turn. */
  #lineOf(hash: Hash): number {
    return Math.floor((hash[0]! / 2 ** 32) * (this.bytes.length / LINE_BYTES)) * LINE_BYTES;
  }
}

/** Nine bits of the hash for each probe. */
const bitOf = (hash: Hash, probe: number): number =>
  (hash[2 + (probe & 1)]! >>> ((probe >>> 1) * 9)) & 511;
