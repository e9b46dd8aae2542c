import type { StoredObject } from '../../base/object-store/store.ts';

export type FileState = Pick<StoredObject, 'bytes' | 'isArchived' | 'isTemporary'>;

/** Each shard grows on its own, so growth never needs the memory twice. */
const SHARDS = 256;
const MAX_LOAD = 0.9;
const GROWTH = 1.2;
/** A slot has the two halves of a hash, and the size. */
const SLOT = 3;
const [USED, MEMBER, STORED, ARCHIVED, TEMPORARY] = [1, 2, 4, 8, 16];
const NONE = new Uint32Array(SLOT);
/** The flags take the place of the lowest bits of the hash, which the shard already implies. */
const FLAGS = SHARDS - 1;

/**
 * A set of file names, with what a listing says of each, in about 15 bytes a file. 100 TB are 12
 * million files, for which a `Map` takes gigabytes. It keeps only a 64-bit hash of each name. A
 * collision can make a prune keep a file, or a check misjudge one, but never lets a prune remove one.
 */
export class FileTable {
  readonly #shards: Uint32Array[] = Array.from({ length: SHARDS }, () => NONE);
  readonly #counts = new Uint32Array(SHARDS);

  has(name: string): boolean {
    const { slots, at } = this.#find(name);
    return (slots[at]! & MEMBER) !== 0;
  }

  /** Undefined if it was added without a state, or not at all. */
  get(name: string): FileState | undefined {
    const { slots, at } = this.#find(name);
    const flags = slots[at]!;
    if ((flags & STORED) === 0) return undefined;
    return {
      bytes: slots[at + 2]!,
      isArchived: (flags & ARCHIVED) !== 0,
      isTemporary: (flags & TEMPORARY) !== 0,
    };
  }

  set(name: string, file?: FileState): void {
    const { slots, at, low, high } = this.#find(name);
    const shard = low & FLAGS;
    if (slots[at] === 0) {
      if (this.#counts[shard]! + 1 > (MAX_LOAD * slots.length) / SLOT) {
        this.#shards[shard] = grown(slots);
        this.set(name, file);
        return;
      }
      this.#counts[shard]!++;
    }
    const state =
      file && STORED | (file.isArchived ? ARCHIVED : 0) | (file.isTemporary ? TEMPORARY : 0);
    slots[at] = (low & ~FLAGS) | USED | MEMBER | (state ?? 0);
    slots[at + 1] = high;
    slots[at + 2] = Math.min(file?.bytes ?? 0, 2 ** 32 - 1);
  }

  /** Returns whether it was there. */
  delete(name: string): boolean {
    const { slots, at } = this.#find(name);
    const wasMember = (slots[at]! & MEMBER) !== 0;
    slots[at]! &= ~(MEMBER | STORED);
    return wasMember;
  }

  #find(name: string) {
    let low = 1;
    let high = 2;
    for (let at = 0; at < name.length; at++) {
      low = mix(low ^ name.charCodeAt(at), 0x9e_37_79_b1);
      high = mix(high + low, 0x85_eb_ca_6b);
    }
    low = mix(low + high, 0x9e_37_79_b1);
    high >>>= 0;
    const slots = this.#shards[low & FLAGS]!;
    return { slots, at: probe(slots, low, high), low, high };
  }
}

function mix(value: number, factor: number): number {
  const product = Math.imul(value, factor);
  return product ^ (product >>> 15);
}

/** The slot with this hash, or else the free one for it. */
function probe(slots: Uint32Array, low: number, high: number): number {
  let at = (high % (slots.length / SLOT)) * SLOT;
  while (slots[at] !== 0 && (slots[at + 1] !== high || ((slots[at]! ^ low) & ~FLAGS) !== 0)) {
    at += SLOT;
    if (at === slots.length) at = 0;
  }
  return at;
}

function grown(old: Uint32Array): Uint32Array {
  const slots = new Uint32Array(SLOT * Math.ceil((GROWTH * old.length) / SLOT + 8));
  for (let from = 0; from < old.length; from += SLOT) {
    if (old[from] === 0) continue;
    const to = probe(slots, old[from]!, old[from + 1]!);
    for (let word = 0; word < SLOT; word++) slots[to + word] = old[from + word]!;
  }
  return slots;
}
