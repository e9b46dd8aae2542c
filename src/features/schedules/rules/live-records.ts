import { type HashSeed, keyHash } from '../../../core/log/format/key-hash.ts';
import { bodyBytesIn, isOutboxKey, isReadable } from './stored-records.ts';
import { Totals, weightOf } from './totals.ts';

/** Each table changes its size by itself, so no change takes long. */
const TABLES = 256;
const MIN_SLOTS = 4;
/** A table that leaves these loads gets the usual one. */
const LOAD = { least: 0.4, usual: 0.7, most: 0.875 };
/**
 * A slot has two words of the hash, and the low word of the offset. The last word has 16 more bits
 * of the offset, plus 1, and 16 of the weight. It is 0 in a free slot.
 */
const WORDS = 4;
const [LOW, REST] = [2, 3];
/** The largest weight that a slot can hold. It also stands for all larger ones. */
const HEAVY = 0xffff;

/** A record that was live. */
export interface Superseded {
  readonly offset: number;
  readonly weight: number;
}

/**
 * Knows which records of a log are the newest of their key. It takes 18 to 23 bytes for each live
 * key while their number grows, and at most 40 while it falls. It knows a key by 72 bits of its hash.
 */
export class LiveRecords {
  /** The totals of the live entries. */
  readonly totals: Totals = new Totals();
  /** The records that this version cannot read. */
  unreadable = 0;
  readonly #seed: HashSeed;
  readonly #hash = new Uint32Array(4);
  readonly #tables = Array.from({ length: TABLES }, () => new Uint32Array(MIN_SLOTS * WORDS));
  readonly #used = new Uint32Array(TABLES);
  /** The weights that do not fit into a slot, by offset. */
  readonly #heavy = new Map<number, number>();

  constructor(seed: HashSeed) {
    this.#seed = seed;
  }

  get bytes(): number {
    return this.#tables.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  /** Takes in the next record of the log. */
  apply(key: Uint8Array, value: Uint8Array | null, offset: number): Superseded | undefined {
    const isLive = value !== null && isReadable(key, value);
    if (value !== null && !isLive) this.unreadable++;
    const table = this.#tableOf(key);
    const words = this.#tables[table]!;
    const at = find(words, this.#hash, 0);
    const old = words[at + REST] === 0 ? undefined : this.#supersede(words, at);
    const weight = isLive && !isOutboxKey(key) ? weightOf(key.length, bodyBytesIn(value)) : 0;
    this.totals.change(key, old?.weight ?? 0, weight);
    if (isLive) {
      words[at] = this.#hash[0]!;
      words[at + 1] = this.#hash[1]!;
      words[at + LOW] = offset;
      words[at + REST] = ((Math.floor(offset / 2 ** 32) + 1) << 16) | Math.min(weight, HEAVY);
      if (weight >= HEAVY) this.#heavy.set(offset, weight);
      if (old === undefined) this.#count(table, 1);
    } else if (old !== undefined) {
      free(words, at);
      this.#count(table, -1);
    }
    return old;
  }

  has(key: Uint8Array, offset: number): boolean {
    return this.offsetOf(key) === offset;
  }

  /** The offset of the live record with this key. */
  offsetOf(key: Uint8Array): number | undefined {
    const words = this.#tables[this.#tableOf(key)]!;
    const at = find(words, this.#hash, 0);
    return words[at + REST] === 0 ? undefined : offsetAt(words, at);
  }

  /** Finds the table of a key, and leaves the hash of the key in `#hash`. */
  #tableOf(key: Uint8Array): number {
    keyHash(key, this.#seed, this.#hash);
    return this.#hash[3]! % TABLES;
  }

  #supersede(words: Uint32Array, at: number): Superseded {
    const offset = offsetAt(words, at);
    let weight = words[at + REST]! & HEAVY;
    if (weight === HEAVY) {
      weight = this.#heavy.get(offset)!;
      this.#heavy.delete(offset);
    }
    return { offset, weight };
  }

  #count(table: number, change: number): void {
    this.#used[table]! += change;
    const used = this.#used[table]!;
    const old = this.#tables[table]!;
    const slots = old.length / WORDS;
    if (used <= LOAD.most * slots && (used >= LOAD.least * slots || slots === MIN_SLOTS)) return;
    const words = new Uint32Array(WORDS * Math.max(MIN_SLOTS, Math.ceil(used / LOAD.usual)));
    for (let from = 0; from < old.length; from += WORDS) {
      if (old[from + REST] === 0) continue;
      const to = find(words, old, from);
      for (let word = 0; word < WORDS; word++) words[to + word] = old[from + word]!;
    }
    this.#tables[table] = words;
  }
}

const offsetAt = (words: Uint32Array, at: number): number =>
  ((words[at + REST]! >>> 16) - 1) * 2 ** 32 + words[at + LOW]!;

/** Where the search for a hash begins. */
const homeOf = (words: Uint32Array, hash: number): number =>
  WORDS * (((hash >>> 2) * 2 ** -30 * (words.length / WORDS)) | 0);

const nextOf = (words: Uint32Array, at: number): number =>
  at + WORDS === words.length ? 0 : at + WORDS;

/** The slot with the hash that begins at `from`, or else a free one. */
function find(words: Uint32Array, hash: Uint32Array, from: number): number {
  const first = hash[from]!;
  let at = homeOf(words, first);
  while (words[at + REST] !== 0 && (words[at] !== first || words[at + 1] !== hash[from + 1]))
    at = nextOf(words, at);
  return at;
}

/** Moves later slots up, as their search would end at the gap. */
function free(words: Uint32Array, slot: number): void {
  const { length } = words;
  let gap = slot;
  for (let at = nextOf(words, gap); words[at + REST] !== 0; at = nextOf(words, at)) {
    const searched = (at - homeOf(words, words[at]!) + length) % length;
    if (searched < (at - gap + length) % length) continue;
    for (let word = 0; word < WORDS; word++) words[gap + word] = words[at + word]!;
    gap = at;
  }
  words[gap + REST] = 0;
}
