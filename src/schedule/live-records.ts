import { type HashSeed, keyHash } from '../log/format/key-hash.ts';
import { bodyBytesIn, isOutboxKey, isReadable } from './stored-records.ts';
import { Totals, weightOf } from './totals.ts';

/** Each table grows by itself, so no growth takes long. */
const TABLES = 64;
const FIRST_SLOTS = 8;
/** A slot has three words of the hash, the weight, and two words of the offset. */
const WORDS = 6;
const [WEIGHT, LOW, HIGH] = [3, 4, 5];
/** In the word `HIGH`, which is 0 in a free slot. */
const DELETED = 1;
const FIRST_HIGH = 2;

/**
 * Knows which records of a log are the newest of their key, in 24 bytes for each key. A scan needs
 * it for as long as it runs. Without it, delivered and cancelled entries would fill the window
 * before their tombstones come.
 */
export class LiveRecords {
  /** Of the entries. */
  readonly totals: Totals = new Totals();
  /** The records that this version cannot read. */
  unreadable = 0;
  readonly #seed: HashSeed;
  readonly #hash = new Uint32Array(4);
  readonly #tables = Array.from({ length: TABLES }, () => ({
    words: new Uint32Array(FIRST_SLOTS * WORDS),
    used: 0,
  }));

  constructor(seed: HashSeed) {
    this.#seed = seed;
  }

  /** Takes in the next record of the log. */
  apply(key: Uint8Array, value: Uint8Array | null, offset: number): void {
    const isLive = value !== null && isReadable(key, value);
    if (value !== null && !isLive) this.unreadable++;
    const hash = this.#hash;
    keyHash(key, this.#seed, hash);
    const table = this.#tables[hash[3]! % TABLES]!;
    const { words } = table;
    const at = find(words, hash, 0);
    if (words[at + HIGH] === 0) {
      if (!isLive) return;
      for (let word = 0; word < WEIGHT; word++) words[at + word] = hash[word]!;
      table.used++;
    }
    const weight = isLive && !isOutboxKey(key) ? weightOf(key.length, bodyBytesIn(value)) : 0;
    this.totals.change(key, words[at + WEIGHT]!, weight);
    words[at + WEIGHT] = weight;
    words[at + LOW] = offset;
    words[at + HIGH] = isLive ? highOf(offset) : DELETED;
    if (table.used * WORDS > 0.75 * words.length) table.words = doubled(words);
  }

  get bytes(): number {
    return this.#tables.reduce((sum, { words }) => sum + words.byteLength, 0);
  }

  has(key: Uint8Array, offset: number): boolean {
    return this.offsetOf(key) === offset;
  }

  /** Of the live record with this key. */
  offsetOf(key: Uint8Array): number | undefined {
    keyHash(key, this.#seed, this.#hash);
    const { words } = this.#tables[this.#hash[3]! % TABLES]!;
    const at = find(words, this.#hash, 0);
    const high = words[at + HIGH]! - FIRST_HIGH;
    return high < 0 ? undefined : high * 2 ** 32 + words[at + LOW]!;
  }
}

const highOf = (offset: number): number => FIRST_HIGH + Math.floor(offset / 2 ** 32);

/** The slot with the hash that begins at `from`, or else a free one. */
function find(words: Uint32Array, hash: Uint32Array, from: number): number {
  const mask = words.length / WORDS - 1;
  for (let slot = hash[from]! & mask; ; slot = (slot + 1) & mask) {
    const at = slot * WORDS;
    if (words[at + HIGH] === 0) return at;
    const isSame =
      words[at] === hash[from] &&
      words[at + 1] === hash[from + 1] &&
      words[at + 2] === hash[from + 2];
    if (isSame) return at;
  }
}

function doubled(old: Uint32Array): Uint32Array<ArrayBuffer> {
  const words = new Uint32Array(2 * old.length);
  for (let from = 0; from < old.length; from += WORDS) {
    if (old[from + HIGH] === 0) continue;
    const to = find(words, old, from);
    for (let word = 0; word < WORDS; word++) words[to + word] = old[from + word]!;
  }
  return words;
}
