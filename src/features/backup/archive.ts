import { crc32c, useNativeCrc32c } from '../../base/codec/crc32c.ts';
import { FileError } from '../../base/env/ports.ts';
import { CHUNKS_PER_PAGE } from '../../base/object-store/pages.ts';
import {
  DamageError,
  ENCRYPTED,
  type Store,
  type StoredObject,
} from '../../base/object-store/store.ts';
import { TOP } from '../tiers/format/object-names.ts';
import { BackupError, MismatchError } from './errors.ts';
import {
  type Chunk,
  type ChunkFacts,
  chunkName,
  countOf,
  type Entry,
  type EntryLists,
  fileName,
  isPage,
  type KeyNote,
  type Manifest,
  type Page,
  type PageContent,
  pageOf,
  seal,
  type Unfinished,
  unseal,
  type Writer,
} from './manifest.ts';

/** Neighbouring partitions have their small chunks in the same packs, each of about 2 MiB. */
const CACHED_PACKS = 48;
const MANIFEST = /^backups\/(\d{8}T\d{6}\.\d{3}Z)\.json$/;

export const manifestName = (id: string): string => `backups/${id}.json`;

export const unfinishedName = (writer: Writer): string =>
  `backups/unfinished${writer === 'create' ? '' : `-${writer}`}.json`;

/** Ids sort by time: `20260131T120000.000Z`. */
export const idOf = (timeMs: number): string => new Date(timeMs).toISOString().replace(/[-:]/g, '');

export const timeOf = (id: string): number =>
  Date.parse(id.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)/, '$1-$2-$3:$4:'));

/** When chunks move from the manifest into pages. All count chunks. Tests make them small. */
export interface Paging {
  readonly chunksPerPage: number;
  /** Fewer are not worth the requests for a page and a root. */
  readonly minMoved: number;
  /** Of a partition's chunks, only the last so many may wait for a merge. */
  readonly maxInline: number;
  /** With more, a listing of all files takes too long for a continuous backup to wait for it. */
  readonly longHistory: number;
}

export const PAGING: Paging = {
  chunksPerPage: CHUNKS_PER_PAGE,
  minMoved: 8,
  maxInline: 256,
  longHistory: 50_000,
};

/** It must hold for a page if it holds for any of the page's chunks. */
export type EntryFilter = (entry: Entry) => boolean;

/**
 * The backups in a store. Whatever it reads, it checks: a method throws `DamageError` rather than
 * return other bytes.
 */
export class Archive {
  readonly store: Store;
  readonly paging: Paging;
  /** By name, the least recently used first. */
  readonly #packs = new Map<string, Promise<Uint8Array>>();

  constructor(store: Store, paging: Paging = PAGING) {
    this.paging = paging;
    this.store = store;
    useNativeCrc32c();
  }

  /** The oldest first. */
  async ids(): Promise<string[]> {
    const names = [...(await this.files('backups/')).keys()];
    if (names.some((name) => name.endsWith(ENCRYPTED))) throw this.#needsKey();
    return names.flatMap((name) => MANIFEST.exec(name)?.[1] ?? []).sort();
  }

  /** The ids, or only the wanted one. @throws BackupError if there is none */
  async someIds(wanted?: string): Promise<string[]> {
    const ids = await this.ids();
    const { location } = this.store;
    if (ids.length === 0)
      throw new BackupError(`${location} has no complete backup${await this.#tierAdvice()}`);
    if (wanted === undefined) return ids;
    if (ids.includes(wanted)) return [wanted];
    throw new BackupError(`${location} has no backup ${wanted}; the newest is ${ids.at(-1)}`);
  }

  /** It reads no page. */
  async manifest(id: string): Promise<Manifest> {
    return unseal(manifestName(id), await this.read(manifestName(id)));
  }

  /** From now on the backup counts. */
  async complete(manifest: Manifest): Promise<void> {
    await this.store.put(manifestName(manifest.id), seal(manifest));
  }

  async unfinished(writer: Writer): Promise<Unfinished | undefined> {
    const name = unfinishedName(writer);
    const bytes = await this.store.get(name);
    const content = bytes && unseal<Unfinished | KeyNote>(name, bytes);
    if (content !== undefined && 'keyHash' in content) throw this.#needsKey();
    return content;
  }

  saveUnfinished(writer: Writer, unfinished: Unfinished): Promise<void> {
    return this.store.put(unfinishedName(writer), seal(unfinished));
  }

  removeUnfinished(writer: Writer): Promise<void> {
    return this.store.remove(unfinishedName(writer));
  }

  /** By name. */
  async files(folder: 'backups/' | 'leases/'): Promise<Map<string, StoredObject>> {
    const files = new Map<string, StoredObject>();
    for await (const object of this.store.list(folder)) files.set(object.name, object);
    return files;
  }

  isLong(lists: EntryLists): boolean {
    return lists.reduce((sum, [, entries]) => sum + countOf(entries), 0) > this.paging.longHistory;
  }

  async writePage(folder: string, id: string, entries: readonly Entry[]): Promise<Page> {
    const content = { page: id, entries };
    const page = pageOf(content);
    await this.store.put(fileName(folder, page), seal(content));
    return page;
  }

  async readPage<T extends Entry>(folder: string, page: Page): Promise<readonly T[]> {
    const name = fileName(folder, page);
    const content = unseal<PageContent>(name, await this.read(name).catch(asDamage(name)));
    if (content.page !== page.page) throw new DamageError(name, 'was written under another name');
    return content.entries as readonly T[];
  }

  /** The chunks that pass a test, in order. It reads only the pages that pass it, too. */
  async *chunks(
    folder: string,
    entries: readonly Entry[],
    isWanted: EntryFilter = () => true,
  ): AsyncGenerator<Chunk, undefined> {
    for (const entry of entries.filter(isWanted))
      if (isPage(entry)) yield* this.chunks(folder, await this.readPage(folder, entry), isWanted);
      else yield entry;
  }

  async writeChunk(folder: string, facts: ChunkFacts, batches: Uint8Array): Promise<Chunk> {
    const chunk = { ...facts, bytes: batches.length, crc: crc32c(batches) };
    await this.store.put(chunkName(folder, chunk), batches);
    return chunk;
  }

  async readChunk(folder: string, chunk: Chunk): Promise<Uint8Array> {
    const name = chunkName(folder, chunk);
    const { shared } = chunk;
    const file = await (shared ? this.#readPack(name) : this.read(name)).catch(asDamage(name));
    const problem = problemOf({ bytes: file.length }, chunk);
    if (problem !== undefined) throw new DamageError(name, problem);
    // A copy, as the caller may change the bytes.
    const bytes = shared ? new Uint8Array(file.subarray(shared.at, shared.at + chunk.bytes)) : file;
    if (crc32c(bytes) !== chunk.crc) throw new DamageError(name, 'fails its checksum');
    return bytes;
  }

  /** Reads one chunk ahead. */
  async *readChunks(
    folder: string,
    entries: readonly Entry[],
    isWanted?: EntryFilter,
  ): AsyncIterable<Uint8Array> {
    const chunks = this.chunks(folder, entries, isWanted);
    const readNext = () => {
      const reading = chunks.next().then(({ value }) => value && this.readChunk(folder, value));
      // The loop throws the error when it comes to this chunk.
      reading.catch(() => {});
      return reading;
    };
    for (let bytes = await readNext(); bytes !== undefined;) {
      const next = readNext();
      yield bytes;
      bytes = await next;
    }
  }

  #readPack(name: string): Promise<Uint8Array> {
    const reading = this.#packs.get(name) ?? this.read(name);
    reading.catch(() => this.#packs.delete(name));
    this.#packs.delete(name);
    this.#packs.set(name, reading);
    if (this.#packs.size > CACHED_PACKS) this.#packs.delete(this.#packs.keys().next().value!);
    return reading;
  }

  async #tierAdvice(): Promise<string> {
    for await (const _ of this.store.list(TOP))
      return ', but objects of tiered storage; "varve tier restore" reads those';
    return '';
  }

  #needsKey(): Error {
    return new MismatchError(
      `${this.store.location} is encrypted; give its key with --key-file or VARVE_BACKUP_KEY_FILE`,
    );
  }

  /** A whole file, unchecked. */
  async read(name: string): Promise<Uint8Array> {
    const bytes = await this.store.get(name);
    if (bytes === undefined) throw new DamageError(name, 'is missing');
    return bytes;
  }
}

const asDamage =
  (name: string) =>
  (error: unknown): never => {
    const isBadSector = error instanceof FileError && error.code === 'EIO';
    throw isBadSector ? new DamageError(name, 'cannot be read from its disk (EIO)') : error;
  };

/** Why a chunk or a page cannot be read from its file, as far as a listing shows. */
export function problemOf(
  file: Pick<StoredObject, 'bytes' | 'isArchived'> | undefined,
  entry: Entry,
): string | undefined {
  if (file === undefined) return 'is missing';
  if (file.isArchived) return 'is in an archive class of S3';
  if (isPage(entry)) return undefined;
  const { bytes, shared } = entry;
  if (shared) return file.bytes < shared.at + bytes ? 'is cut short' : undefined;
  return file.bytes === bytes ? undefined : `has ${file.bytes} bytes, not ${bytes}`;
}
