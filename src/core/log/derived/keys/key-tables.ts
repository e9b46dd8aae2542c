import { CorruptError } from '../../../../base/codec/reader.ts';
import { FileError } from '../../../../base/env/ports.ts';
import type { Offset } from '../../../../base/model/ids.ts';
import { ID_HEADER } from '../../../records/append-id.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { isEraseMarker } from '../../../records/erase-marker.ts';
import { RecordCursor } from '../../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../records/record-times.ts';
import { type HashSeed, keyHash } from '../../format/key-hash.ts';
import {
  APPEND_ID,
  type Hash,
  type Pointer,
  type PointerRange,
  pointerTo,
  TOMBSTONE,
} from './entries.ts';
import type { KeyFile } from './key-file.ts';
import { Memtable } from './memtable.ts';

/** A memtable covers at most this much of the log, which a restart has to read again. */
const MEMTABLE_LOG_BYTES = 16 * 1024 * 1024;

const NEWEST: PointerRange = { from: 0, to: Number.MAX_SAFE_INTEGER, isBackwards: true, limit: 1 };

export interface KeyTablesSettings {
  readonly seed: HashSeed;
  /** Where the tables begin if there is no file. */
  readonly baseOffset: Offset;
  readonly memtableEntries: number;
  onDamage(path: string, problem: string): void;
}

/**
 * The newest pointer of each hash at this moment, or -1. Undefined if the look-up has to be
 * repeated.
 */
export type Newest = () => Pointer[] | undefined;

/**
 * The entries of a key index, oldest first: files, sealed memtables, and the memtable that takes
 * new entries. They cover the log from its start to `endOffset`.
 */
export class KeyTables {
  readonly seed: HashSeed;
  /** A new array after each change, so that a look-up can tell. */
  files: readonly KeyFile[];
  readonly sealed: Memtable[] = [];
  /** No erase marker lies after this offset. The files that were loaded may have one anywhere. */
  markersEnd: number;
  #active: Memtable;
  #isRetired = false;
  readonly #settings: KeyTablesSettings;
  readonly #keyHash = new Uint32Array(4);
  readonly #idHash = new Uint32Array(4);
  /** By the first word of a hash. */
  readonly #watchers = new Map<number, Set<() => void>>();

  constructor(files: readonly KeyFile[], settings: KeyTablesSettings) {
    this.seed = settings.seed;
    this.files = files;
    this.#settings = settings;
    this.#active = new Memtable(files.at(-1)?.footer.endOffset ?? settings.baseOffset);
    this.markersEnd = this.endOffset;
  }

  /** Exclusive. */
  get endOffset(): Offset {
    return this.#active.endOffset;
  }

  get entryCount(): number {
    const inFiles = this.files.reduce((sum, { footer }) => sum + footer.count, 0);
    return this.sealed.reduce((sum, { count }) => sum + count, inFiles + this.#active.count);
  }

  get memtableBytes(): number {
    let bytes = this.#active.memoryBytes;
    for (const { memoryBytes } of this.sealed) bytes += memoryBytes;
    return bytes;
  }

  hashOfKey(key: Uint8Array, into: Hash = new Uint32Array(4)): Hash {
    keyHash(key, this.seed, into);
    return into;
  }

  /** An id counts only together with the first key of its append. */
  hashOfId(ofKey: Hash, id: Uint8Array, into: Hash = new Uint32Array(4)): Hash {
    keyHash(id, [ofKey[0]! ^ ofKey[2]!, ofKey[1]! ^ ofKey[3]!], into);
    return into;
  }

  /**
   * The erase markers of a key have entries of their own, so that a read finds the newest at once.
   */
  hashOfMarker(ofKey: Hash, into: Hash = new Uint32Array(4)): Hash {
    for (let word = 0; word < 4; word++) into[word] = ~ofKey[word]!;
    return into;
  }

  /** False if the key has no erase marker. It reads no file. */
  // Hot path: a queue calls it for each event.
  mayHaveMarker(key: Uint8Array): boolean {
    const hash = this.hashOfMarker(this.hashOfKey(key, this.#keyHash), this.#keyHash);
    return this.#newestInMemory(hash) >= 0 || this.#mayBeInFiles(hash);
  }

  /**
   * Adds the next batch of the log. Returns true if that has sealed a memtable.
   */
  // Hot path: called for each batch.
  add(batch: BatchView): boolean {
    const memtable = this.#active;
    if (!batch.isControl) this.#addRecords(batch);
    memtable.endOffset = batch.nextOffset;
    memtable.lastEpoch = batch.leaderEpoch;
    memtable.logBytes += batch.sizeInBytes;
    const isFull =
      memtable.count >= this.#settings.memtableEntries || memtable.logBytes >= MEMTABLE_LOG_BYTES;
    return isFull && this.seal();
  }

  /** Returns false if the memtable covers no batch. */
  seal(): boolean {
    if (this.#active.logBytes === 0) return false;
    this.sealed.push(this.#active);
    this.#active = new Memtable(this.endOffset);
    return true;
  }

  /** The oldest sealed memtable has become this file. */
  flushed(file: KeyFile): void {
    this.sealed.shift();
    this.files = [...this.files, file];
  }

  merged(parts: readonly KeyFile[], file: KeyFile): void {
    this.files = this.files.toSpliced(this.files.indexOf(parts[0]!), parts.length, file);
  }

  /** The tables no longer follow the log. */
  retire(): void {
    this.#isRetired = true;
    for (const watchers of [...this.#watchers.values()]) for (const watcher of watchers) watcher();
  }

  /**
   * The newest pointer of each hash, or -1. Undefined if only the files can tell.
   *
   * @param ofKey given if all are hashes of this key or of its ids. A file without the key has none of
   *   them, which spares most of the reads that its filter would cause in vain.
   */
  newestAtHand(hashes: readonly Hash[], ofKey?: Hash): Pointer[] | undefined {
    const newest: Pointer[] = [];
    for (const hash of hashes) {
      const pointer = this.#newestInMemory(hash);
      if (pointer < 0 && this.#mayBeInFiles(hash, ofKey)) return undefined;
      newest.push(pointer);
    }
    return newest;
  }

  /**
   * Looks hashes up in the files. The result adds what memory has when it is called. So a caller
   * can check versions and append in one synchronous step, and needs no lock.
   */
  async lookUp(hashes: readonly Hash[]): Promise<Newest> {
    const { files } = this;
    const stored: Pointer[] = [];
    for (const hash of hashes) {
      const mayBeStored = this.#newestInMemory(hash) < 0 && this.#mayBeInFiles(hash);
      const found = mayBeStored ? await this.#findInFiles(files, hash, NEWEST) : [];
      if (found === undefined) return () => undefined;
      stored.push(found[0] ?? -1);
    }
    // A memtable that has become a file meanwhile is in neither of the two.
    return () =>
      this.#isRetired || this.files !== files
        ? undefined
        : hashes.map((hash, at) => Math.max(stored[at]!, this.#newestInMemory(hash)));
  }

  /**
   * The pointers of a hash within a range, in its order. Undefined if the look-up has to be
   * repeated.
   */
  async find(hash: Hash, range: PointerRange): Promise<Pointer[] | undefined> {
    const { isBackwards, limit } = range;
    let recent = this.#active.find(hash, range);
    for (let at = this.sealed.length - 1; at >= 0; at--) {
      const older = this.sealed[at]!.find(hash, range);
      recent = isBackwards ? recent.concat(older) : older.concat(recent);
    }
    if (!this.#mayBeInFiles(hash)) return this.#isRetired ? undefined : recent.slice(0, limit);
    const rest = { ...range, limit: isBackwards ? limit - recent.length : limit };
    const stored = await this.#findInFiles(this.files, hash, rest);
    if (stored === undefined || this.#isRetired) return undefined;
    return (isBackwards ? [...recent, ...stored] : [...stored, ...recent]).slice(0, limit);
  }

  /**
   * Calls `watcher` inside each append that may have the hash, and when the tables are retired.
   * Returns a function that ends this.
   */
  watch(hash: Hash, watcher: () => void): () => void {
    const word = hash[0]!;
    const watchers = this.#watchers.get(word) ?? new Set();
    this.#watchers.set(word, watchers.add(watcher));
    return () => {
      if (watchers.delete(watcher) && watchers.size === 0) this.#watchers.delete(word);
    };
  }

  /** Reports an entry that points at another record than its own. */
  misled(at: Offset): void {
    const file = this.files.find(({ footer }) => at < footer.endOffset);
    this.#settings.onDamage(file?.path ?? '', `an entry for offset ${at} does not match the log`);
  }

  /** Reads files block by block, and reports the first that is damaged. */
  async findDamage(files: readonly KeyFile[]): Promise<void> {
    for (const file of files) {
      try {
        for (let at = 0; at < file.blockCount; at++) await file.readBlocks(at, 1);
      } catch (error) {
        return this.#failedToRead(file, error);
      }
    }
  }

  #addRecords(batch: BatchView): void {
    try {
      const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
      while (cursor.advance()) this.#addRecord(cursor);
    } catch (error) {
      // Only a log from before leaders checked records can have such a batch. No reader gets its
      // keys either.
      if (!(error instanceof CorruptError)) throw error;
    }
  }

  #addRecord(cursor: RecordCursor): void {
    const { key, offset } = cursor;
    if (key === null) return;
    const hash = this.hashOfKey(key, this.#keyHash);
    this.#active.add(hash, pointerTo(offset, cursor.hasValue ? 0 : TOMBSTONE));
    if (this.#watchers.size > 0)
      for (const watcher of this.#watchers.get(hash[0]!) ?? []) watcher();
    if (isEraseMarker(cursor)) {
      this.#active.add(this.hashOfMarker(hash), pointerTo(offset));
      this.markersEnd = offset;
    }
    const id = cursor.header(ID_HEADER);
    if (id) this.#active.add(this.hashOfId(hash, id, this.#idHash), pointerTo(offset, APPEND_ID));
  }

  #newestInMemory(hash: Hash): Pointer {
    let pointer = this.#active.newest(hash);
    for (let at = this.sealed.length - 1; pointer < 0 && at >= 0; at--)
      pointer = this.sealed[at]!.newest(hash);
    return pointer;
  }

  #mayBeInFiles(hash: Hash, also: Hash = hash): boolean {
    for (const file of this.files)
      if (file.mayHave(hash, NEWEST) && file.mayHave(also, NEWEST)) return true;
    return false;
  }

  async #findInFiles(
    files: readonly KeyFile[],
    hash: Hash,
    range: PointerRange,
  ): Promise<Pointer[] | undefined> {
    const left = files.filter((file) => file.mayHave(hash, range));
    if (range.isBackwards) left.reverse();
    const found: Pointer[] = [];
    while (left.length > 0 && found.length < range.limit) {
      const rest = { ...range, limit: range.limit - found.length };
      // Each read waits for a thread, so the reads overlap. Most of these files have an entry at
      // least.
      const finds = left
        .splice(0, rest.limit)
        .map((file) => file.find(hash, rest).catch((error) => this.#failedToRead(file, error)));
      for (const pointers of await Promise.all(finds)) {
        if (pointers === undefined) return undefined;
        found.push(...pointers);
      }
    }
    return found.slice(0, range.limit);
  }

  #failedToRead(file: KeyFile, error: unknown): undefined {
    if (!(error instanceof CorruptError || error instanceof FileError)) throw error;
    // A file that was merged meanwhile is closed, and not damaged.
    if (this.files.includes(file)) this.#settings.onDamage(file.path, error.message);
  }
}
