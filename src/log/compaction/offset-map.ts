import type { Offset } from '../../model/ids.ts';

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
  readonly #seed: OffsetMapSeed;
  readonly #firstOffset: Offset;
  readonly #words: Uint32Array;
  readonly #capacity: number;
  #size = 0;
  readonly #hash = new Uint32Array(4);

  /** @param firstOffset no offset is lower */
  constructor(bytes: number, firstOffset: Offset, seed: OffsetMapSeed) {
    this.#seed = seed;
    this.#firstOffset = firstOffset;
    this.#capacity = Math.max(2, Math.floor(bytes / ENTRY_BYTES));
    this.#words = new Uint32Array(this.#capacity * ENTRY_WORDS);
  }

  /** The size of a map that has room for so many keys. */
  static bytesFor(keys: number): number {
    return Math.ceil((keys + 1) / MAX_LOAD) * ENTRY_BYTES;
  }

  /** The number of keys. */
  get size(): number {
    return this.#size;
  }

  /** Remembers the newest offset of a key. Returns false if there is no room for another key. */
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

/** Two random words. */
export type OffsetMapSeed = readonly [number, number];

const rotate = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

/**
 * HalfSipHash-2-4, of which the whole state is the hash. A digest of `node:crypto` takes twenty
 * times as long for a short key.
 */
export function keyHash(key: Uint8Array, seed: OffsetMapSeed, into: Uint32Array): void {
  const { length } = key;
  let v0 = seed[0];
  let v1 = seed[1];
  let v2 = 0x6c796765 ^ seed[0];
  let v3 = 0x74656462 ^ seed[1];
  for (let at = 0; at <= length + 4; at += 4) {
    const isOver = at > length;
    let word = 0;
    if (at + 4 <= length) {
      word = key[at]! | (key[at + 1]! << 8) | (key[at + 2]! << 16) | (key[at + 3]! << 24);
    } else if (!isOver) {
      word = length << 24;
      for (let tail = at; tail < length; tail++) word |= key[tail]! << ((tail - at) * 8);
    }
    if (isOver) v2 ^= 0xff;
    else v3 ^= word;
    for (let round = isOver ? 4 : 2; round > 0; round--) {
      v0 = (v0 + v1) | 0;
      v1 = rotate(v1, 5) ^ v0;
      v0 = rotate(v0, 16);
      v2 = (v2 + v3) | 0;
      v3 = rotate(v3, 8) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = rotate(v3, 7) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = rotate(v1, 13) ^ v2;
      v2 = rotate(v2, 16);
    }
    if (isOver) break;
    v0 ^= word;
  }
  into[0] = v0;
  into[1] = v1;
  into[2] = v2;
  into[3] = v3;
}
