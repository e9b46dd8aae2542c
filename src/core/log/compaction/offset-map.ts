import type { Offset } from '../../../base/model/ids.ts';
import { type HashSeed, keyHash } from '../format/key-hash.ts';

/**
 * An entry has four words of the key's hash, and one for its offset minus the first offset, plus 1.
 */
const ENTRY_WORDS = 5;
const ENTRY_BYTES = ENTRY_WORDS * 4;
/** Above this load factor, searches take long. */
const MAX_LOAD = 0.75;
const MAX_DISTANCE = 2 ** 32 - 2;

/**
 * The newest offset of each key, for compaction (Kafka's SkimpyOffsetMap). It keeps 128-bit hashes
 * instead of keys, so an entry takes 20 bytes however long the key is. Two keys with the same hash
 * would delete each other's records. The random seed keeps a client from constructing such keys.
 *
 * The map has its final size from the start, as moving millions of entries would block the event
 * loop. The system supplies the memory only as far as it is touched.
 */
export class OffsetMap {
  readonly #seed: HashSeed;
  readonly #firstOffset: Offset;
  readonly #words: Uint32Array;
  readonly #capacity: number;
  #size = 0;
  readonly #hash = new Uint32Array(4);

  /** @param firstOffset no offset is lower */
  constructor(bytes: number, firstOffset: Offset, seed: HashSeed) {
    this.#seed = seed;
    this.#firstOffset = firstOffset;
    this.#capacity = Math.max(2, Math.floor(bytes / ENTRY_BYTES));
    this.#words = new Uint32Array(this.#capacity * ENTRY_WORDS);
  }

  /** The size of a map that has capacity for this many keys. */
  static bytesFor(keys: number): number {
    return Math.ceil((keys + 1) / MAX_LOAD) * ENTRY_BYTES;
  }

  /** The number of keys. */
  get size(): number {
    return this.#size;
  }

  /** Remembers the newest offset of a key. Returns false if there is no space for another key. */
  put(key: Uint8Array, offset: Offset): boolean {
    const distance = offset - this.#firstOffset;
    if (distance > MAX_DISTANCE) return false;
    keyHash(key, this.#seed, this.#hash);
    const at = this.#find(this.#hash);
    if (this.#words[at + 4] === 0) {
      if (this.#size + 1 > this.#capacity * MAX_LOAD) return false;
      this.#words.set(this.#hash, at);
      this.#size++;
    }
    this.#words[at + 4] = distance + 1;
    return true;
  }

  /** The newest offset of a key; -1 if the map does not have it. */
  newest(key: Uint8Array): number {
    keyHash(key, this.#seed, this.#hash);
    const distance = this.#words[this.#find(this.#hash) + 4]!;
    return distance === 0 ? -1 : this.#firstOffset + distance - 1;
  }

  /** The slot of a hash, or the free slot where it belongs. */
  // Hot path: called once or twice for every record of a compacted log.
  #find(hash: Uint32Array): number {
    const words = this.#words;
    const end = this.#capacity * ENTRY_WORDS;
    const a = hash[0]!;
    const b = hash[1]!;
    const c = hash[2]!;
    const d = hash[3]!;
    let at = (a % this.#capacity) * ENTRY_WORDS;
    while (words[at + 4] !== 0) {
      if (words[at] === a && words[at + 1] === b && words[at + 2] === c && words[at + 3] === d) {
        break;
      }
      at += ENTRY_WORDS;
      if (at === end) at = 0;
    }
    return at;
  }
}
