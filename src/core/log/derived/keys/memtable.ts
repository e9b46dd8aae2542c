import { type LeaderEpoch, NO_LEADER_EPOCH, type Offset } from '../../../../base/model/ids.ts';
import { ENTRY_BYTES, Entries, type Hash, type Pointer, type PointerRange } from './entries.ts';

const FIRST_CAPACITY = 16;

/**
 * The entries of the newest batches, in memory. It is a hash table in typed arrays, so that the
 * garbage collector has nothing to trace. It begins small, as most partitions are idle.
 */
export class Memtable {
  readonly baseOffset: Offset;
  /** Exclusive. */
  endOffset: Offset;
  /** The leader epoch of the last batch. */
  lastEpoch: LeaderEpoch = NO_LEADER_EPOCH;
  /** The size of its batches. A restart reads them again. */
  logBytes = 0;
  count = 0;
  hashCount = 0;
  #entries = Entries.allocate(FIRST_CAPACITY);
  /** For each entry, the one before it with the same hash, or -1. */
  #previous = new Int32Array(FIRST_CAPACITY);
  /** The newest entry of each hash, plus 1. At most half of the slots are in use. */
  #slots = new Int32Array(2 * FIRST_CAPACITY);

  constructor(baseOffset: Offset) {
    this.baseOffset = baseOffset;
    this.endOffset = baseOffset;
  }

  /** 0 while it is empty, as sealing it would free nothing. */
  get memoryBytes(): number {
    return this.count === 0
      ? 0
      : this.#previous.length * (ENTRY_BYTES + 3 * Int32Array.BYTES_PER_ELEMENT);
  }

  // Hot path: called for each record. Pointers rise from call to call.
  add(hash: Hash, pointer: Pointer): void {
    if (this.count === this.#previous.length) this.#grow();
    const slot = this.#slotOf(hash);
    const previous = this.#slots[slot]! - 1;
    if (previous < 0) this.hashCount++;
    this.#entries.set(this.count, hash, pointer);
    this.#previous[this.count] = previous;
    this.#slots[slot] = ++this.count;
  }

  /** The newest pointer of a hash, or -1. */
  newest(hash: Hash): Pointer {
    const at = this.#slots[this.#slotOf(hash)]! - 1;
    return at < 0 ? -1 : this.#entries.pointer(at);
  }

  find(hash: Hash, { from, to, isBackwards, limit }: PointerRange): Pointer[] {
    const found: Pointer[] = [];
    for (let at = this.#slots[this.#slotOf(hash)]! - 1; at >= 0; at = this.#previous[at]!) {
      const pointer = this.#entries.pointer(at);
      if (pointer < from || (isBackwards && found.length === limit)) break;
      if (pointer < to) found.push(pointer);
    }
    return isBackwards ? found : found.slice(-limit).reverse();
  }

  /** All entries, by hash and then by offset. */
  sorted(): Entries {
    const entries = this.#entries;
    // A sort of plain numbers is ten times as fast as one with a callback. Each holds the first
    // bits of a hash and the index of its entry.
    const span = 2 ** Math.ceil(Math.log2(this.count + 1));
    const divisor = Math.max(1, span / 2 ** 21);
    const order = new Float64Array(this.count);
    for (let at = 0; at < this.count; at++)
      order[at] = Math.floor(entries.word(at, 0) / divisor) * span + at;
    order.sort();
    const compare = (a: number, b: number): number =>
      entries.compareTo(a % span, entries, b % span) || a - b;
    // Different hashes may share their first bits.
    for (let from = 0, to = 1; from < this.count; from = to++) {
      const bits = Math.floor(order[from]! / span);
      let isMixed = false;
      for (; to < this.count && Math.floor(order[to]! / span) === bits; to++) {
        isMixed ||= entries.compareTo(order[from]! % span, entries, order[to]! % span) !== 0;
      }
      if (isMixed) order.subarray(from, to).sort(compare);
    }
    const sorted = Entries.allocate(this.count);
    const hash = new Uint32Array(4);
    for (let at = 0; at < this.count; at++) {
      entries.readHash(order[at]! % span, hash);
      sorted.set(at, hash, entries.pointer(order[at]! % span));
    }
    return sorted;
  }

  /** The slot of a hash, or the free one where it belongs. */
  #slotOf(hash: Hash): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = hash[1]! & mask;
    while (slots[slot] !== 0 && this.#entries.compare(slots[slot]! - 1, hash) !== 0)
      slot = (slot + 1) & mask;
    return slot;
  }

  #grow(): void {
    const capacity = 2 * this.count;
    const [entries, previous, slots] = [this.#entries, this.#previous, this.#slots];
    this.#entries = new Entries(new Uint8Array(capacity * ENTRY_BYTES));
    this.#entries.bytes.set(entries.bytes);
    this.#previous = new Int32Array(capacity);
    this.#previous.set(previous);
    this.#slots = new Int32Array(2 * capacity);
    const hash = new Uint32Array(4);
    for (const newest of slots) {
      if (newest === 0) continue;
      entries.readHash(newest - 1, hash);
      this.#slots[this.#slotOf(hash)] = newest;
    }
  }
}
