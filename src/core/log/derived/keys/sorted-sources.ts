import { APPEND_ID, type Entries, type Hash, hasFlag, offsetOf, type Pointer } from './entries.ts';
import type { KeyFile } from './key-file.ts';
import { BLOCK_ENTRIES } from './key-file-format.ts';
import { CHUNK_BLOCKS, type SortedSource } from './key-file-writer.ts';
import type { Memtable } from './memtable.ts';

export function memtableSource(memtable: Memtable): SortedSource {
  const { count, hashCount } = memtable;
  const sorted = memtable.sorted();
  let at = 0;
  return {
    count,
    hashCount,
    next(hash) {
      if (at === count) return 'end';
      sorted.readHash(at, hash);
      return sorted.pointer(at++);
    },
    fill: async () => {},
  };
}

/** Walks through the entries of a file. */
class Cursor {
  /** The block that has the current entry; undefined if it is not read yet. */
  block: Entries | undefined;
  /** The index of the current entry in `block`. */
  at = 0;
  readonly #file: KeyFile;
  #ahead: Entries[] = [];
  #passed = 0;

  constructor(file: KeyFile) {
    this.#file = file;
  }

  get isAtEnd(): boolean {
    return this.#passed === this.#file.footer.count;
  }

  advance(): void {
    this.#passed++;
    if (++this.at < BLOCK_ENTRIES) return;
    this.at = 0;
    this.block = this.#ahead.shift();
  }

  async fill(): Promise<void> {
    if (this.block !== undefined) return;
    const first = this.#passed / BLOCK_ENTRIES;
    this.#ahead = await this.#file.readBlocks(
      first,
      Math.min(CHUNK_BLOCKS, this.#file.blockCount - first),
    );
    this.block = this.#ahead.shift();
  }
}

/** What a merge may leave out. */
export interface Pruning {
  /** The log has no records before this offset. */
  readonly from: number;
  /** An entry is dropped if its key has a newer one before this offset. */
  readonly newestOnlyBefore: number;
  /** The ids of appends before this offset are forgotten. */
  readonly idsFrom: number;
  /** Whether the record is known to be gone. It may have been aborted, so it supersedes nothing. */
  isRemoved(at: number): boolean;
}

/** The entries of files that follow each other in the log, oldest first. */
export class MergeSource implements SortedSource {
  readonly count: number;
  readonly hashCount: number;
  readonly #pruning: Pruning;
  #cursors: Cursor[];
  /** An entry that waits until the next one shows whether it is the newest of its hash. */
  readonly #heldHash = new Uint32Array(4);
  #held: Pointer = -1;

  constructor(files: readonly KeyFile[], pruning: Pruning) {
    this.count = files.reduce((sum, { footer }) => sum + footer.count, 0);
    this.hashCount = files.reduce((sum, { footer }) => sum + footer.hashCount, 0);
    this.#pruning = pruning;
    this.#cursors = files.map((file) => new Cursor(file)).filter(({ isAtEnd }) => !isAtEnd);
  }

  next(hash: Hash): Pointer | 'empty' | 'end' {
    const { from, idsFrom, newestOnlyBefore, isRemoved } = this.#pruning;
    for (;;) {
      const least = this.#least();
      if (least === 'empty') return least;
      if (least !== undefined && isRemoved(offsetOf(least.block!.pointer(least.at)))) {
        this.#pass(least);
        continue;
      }
      const held = this.#held;
      const isSameHash = least?.block?.compare(least.at, this.#heldHash) === 0;
      for (let word = 0; word < 4; word++) hash[word] = this.#heldHash[word]!;
      this.#hold(least);
      const isSuperseded = isSameHash && offsetOf(this.#held) < newestOnlyBefore;
      const isForgotten =
        offsetOf(held) < (hasFlag(held, APPEND_ID) ? Math.max(from, idsFrom) : from);
      if (!isSuperseded && !isForgotten) return held;
      if (least === undefined) return 'end';
    }
  }

  async fill(): Promise<void> {
    for (const cursor of this.#cursors) await cursor.fill();
  }

  #hold(cursor: Cursor | undefined): void {
    this.#held = cursor?.block?.pointer(cursor.at) ?? -1;
    if (cursor === undefined) return;
    cursor.block!.readHash(cursor.at, this.#heldHash);
    this.#pass(cursor);
  }

  #pass(cursor: Cursor): void {
    cursor.advance();
    if (cursor.isAtEnd) this.#cursors = this.#cursors.filter((each) => each !== cursor);
  }

  /** Of equal hashes the older file wins, which keeps their offsets in order. */
  #least(): Cursor | 'empty' | undefined {
    let least: Cursor | undefined;
    for (const cursor of this.#cursors) {
      if (cursor.block === undefined) return 'empty';
      if (least === undefined || cursor.block.compareTo(cursor.at, least.block!, least.at) < 0)
        least = cursor;
    }
    return least;
  }
}
