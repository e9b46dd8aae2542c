import type { Hash } from './entries.ts';

/** With these, about one absent hash in a hundred passes. */
const BITS_PER_HASH = 10;
const PROBES = 6;
/** All bits of one hash lie in one cache line. */
const LINE_BYTES = 64;
const LINE_WORDS = LINE_BYTES / 4;

/** Tells most hashes that a file does not have, so that their look-ups need no disk. */
export class BloomFilter {
  bytes: Uint8Array;
  /** Before any fold. */
  readonly #lines: number;
  #folds = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.#lines = bytes.length / LINE_BYTES;
  }

  static forCount(hashes: number, maxBytes: number = Number.POSITIVE_INFINITY): BloomFilter {
    const lines = Math.ceil(Math.min((hashes * BITS_PER_HASH) / 8, maxBytes) / LINE_BYTES) || 1;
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

  /**
   * Halves the memory by joining each two lines. No hash is lost, and more absent ones pass. A
   * folded filter must not be stored.
   */
  fold(): void {
    const { buffer, byteOffset, length } = this.bytes;
    if (length === LINE_BYTES) return;
    const words = new Int32Array(buffer, byteOffset, length / 4);
    const folded = new Int32Array(Math.ceil(length / LINE_BYTES / 2) * LINE_WORDS);
    for (let line = 0; line < length / LINE_BYTES; line++)
      for (let at = 0; at < LINE_WORDS; at++)
        folded[(line >>> 1) * LINE_WORDS + at]! |= words[line * LINE_WORDS + at]!;
    this.bytes = new Uint8Array(folded.buffer);
    this.#folds++;
  }

  /** The lines are in the order of the hashes, so that writing a sorted file fills them in turn. */
  #lineOf(hash: Hash): number {
    return (Math.floor((hash[0]! / 2 ** 32) * this.#lines) >>> this.#folds) * LINE_BYTES;
  }
}

/** Nine bits of the hash for each probe. */
const bitOf = (hash: Hash, probe: number): number =>
  (hash[2 + (probe & 1)]! >>> ((probe >>> 1) * 9)) & 511;
