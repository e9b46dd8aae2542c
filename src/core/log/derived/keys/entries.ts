import { firstIndex } from '../../../../base/model/first-index.ts';
import type { Offset } from '../../../../base/model/ids.ts';

/** The 128-bit hash of a key, or of an append's id. The index stores no keys. */
export type Hash = Uint32Array;

/**
 * What the index knows of a record: its offset times 4, plus its flags. One number sorts by offset,
 * and needs no allocation.
 */
export type Pointer = number;

/** The record has no value. */
export const TOMBSTONE = 1;
/** The entry is that of an append's id, not of a key. */
export const APPEND_ID = 2;

export const pointerTo = (at: number, flags = 0): Pointer => at * 4 + flags;
export const offsetOf = (pointer: Pointer): Offset => Math.floor(pointer / 4) as Offset;
export const hasFlag = (pointer: Pointer, flag: number): boolean => ((pointer % 4) & flag) !== 0;

/** The pointers of one hash that a look-up wants. */
export interface PointerRange {
  readonly from: Pointer;
  /** Exclusive. */
  readonly to: Pointer;
  readonly isBackwards: boolean;
  readonly limit: number;
}

export const ENTRY_BYTES = 24;
const ENTRY_WORDS = ENTRY_BYTES / 4;

/** An array of entries, in memory as on disk: four words of a hash, then a pointer. */
export class Entries {
  readonly bytes: Uint8Array;
  readonly #words: Uint32Array;
  readonly #pointers: Float64Array;

  /** @param bytes must begin at a multiple of 8 in their buffer */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.#words = new Uint32Array(bytes.buffer, bytes.byteOffset, bytes.length >>> 2);
    this.#pointers = new Float64Array(bytes.buffer, bytes.byteOffset, bytes.length >>> 3);
  }

  static allocate(count: number): Entries {
    return new Entries(new Uint8Array(count * ENTRY_BYTES));
  }

  word(at: number, index: number): number {
    return this.#words[at * ENTRY_WORDS + index]!;
  }

  pointer(at: number): Pointer {
    return this.#pointers[at * 3 + 2]!;
  }

  readHash(at: number, into: Hash): void {
    for (let index = 0; index < 4; index++) into[index] = this.word(at, index);
  }

  set(at: number, hash: Hash, pointer: Pointer): void {
    for (let index = 0; index < 4; index++) this.#words[at * ENTRY_WORDS + index] = hash[index]!;
    this.#pointers[at * 3 + 2] = pointer;
  }

  /** Negative if the hash of the entry sorts before `hash`, and 0 if they are equal. */
  compare(at: number, hash: Hash): number {
    const words = this.#words;
    const base = at * ENTRY_WORDS;
    return (
      words[base]! - hash[0]! ||
      words[base + 1]! - hash[1]! ||
      words[base + 2]! - hash[2]! ||
      words[base + 3]! - hash[3]!
    );
  }

  /** Like `compare`, with the hash of another entry. */
  compareTo(at: number, other: Entries, otherAt: number): number {
    return (
      this.word(at, 0) - other.word(otherAt, 0) ||
      this.word(at, 1) - other.word(otherAt, 1) ||
      this.word(at, 2) - other.word(otherAt, 2) ||
      this.word(at, 3) - other.word(otherAt, 3)
    );
  }

  /** How many of the first `count` entries, which are sorted, come before a hash and a pointer. */
  countBefore(count: number, hash: Hash, pointer: Pointer): number {
    return firstIndex(count, (at) => (this.compare(at, hash) || this.pointer(at) - pointer) >= 0);
  }
}
