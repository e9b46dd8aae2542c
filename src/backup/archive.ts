import { crc32c, useNativeCrc32c } from '../codec/crc32c.ts';
import { FileError } from '../env/ports.ts';
import { DamageError, ENCRYPTED, type Store, type StoredObject } from '../object-store/store.ts';
import { BackupError, MismatchError } from './errors.ts';
import {
  type Chunk,
  type ChunkFacts,
  type ChunkFile,
  chunkName,
  chunksOf,
  type Format,
  type KeyNote,
  type Manifest,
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

/**
 * The backups in a store. Whatever it reads, it checks: a method throws `DamageError` rather than
 * return other bytes.
 */
export class Archive {
  readonly store: Store;
  /** By name, the least recently used first. */
  readonly #packs = new Map<string, Promise<Uint8Array>>();

  constructor(store: Store) {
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
    if (ids.length === 0) throw new BackupError(`${location} has no complete backup`);
    if (wanted === undefined) return ids;
    if (ids.includes(wanted)) return [wanted];
    throw new BackupError(`${location} has no backup ${wanted}; the newest is ${ids.at(-1)}`);
  }

  async manifest(id: string): Promise<Manifest> {
    return unseal(manifestName(id), await this.#read(manifestName(id)));
  }

  /** From now on the backup counts. */
  async complete(manifest: Manifest): Promise<void> {
    const chunks = manifest.topics.flatMap(({ partitions }) => partitions.flatMap(chunksOf));
    const format = manifest.isContinuous ? 2 : formatOf(chunks);
    await this.store.put(manifestName(manifest.id), seal(manifest, format));
  }

  async unfinished(writer: Writer): Promise<Unfinished | undefined> {
    const name = unfinishedName(writer);
    const bytes = await this.store.get(name);
    const content = bytes && unseal<Unfinished | KeyNote>(name, bytes);
    if (content !== undefined && 'keyHash' in content) throw this.#needsKey();
    return content;
  }

  saveUnfinished(writer: Writer, unfinished: Unfinished): Promise<void> {
    const format = formatOf(Object.values(unfinished.copies).flatMap(({ chunks }) => chunks));
    return this.store.put(unfinishedName(writer), seal(unfinished, format));
  }

  removeUnfinished(writer: Writer): Promise<void> {
    return this.store.remove(unfinishedName(writer));
  }

  /** By name. */
  async files(folder: 'backups/' | 'data/' | 'leases/'): Promise<Map<string, StoredObject>> {
    const files = new Map<string, StoredObject>();
    for await (const object of this.store.list(folder)) files.set(object.name, object);
    return files;
  }

  /** Finds files that are missing, archived or cut short, without reading any. */
  async checkSizes(files: ReadonlyMap<string, ChunkFile>): Promise<void> {
    checkSizes(files, await this.files('data/'));
  }

  async writeChunk(folder: string, facts: ChunkFacts, batches: Uint8Array): Promise<Chunk> {
    const chunk = { ...facts, bytes: batches.length, crc: crc32c(batches) };
    await this.store.put(chunkName(folder, chunk), batches);
    return chunk;
  }

  async readChunk(folder: string, chunk: Chunk): Promise<Uint8Array> {
    const name = chunkName(folder, chunk);
    const { shared } = chunk;
    const file = await (shared ? this.#readPack(name) : this.#read(name)).catch((error) => {
      const isBadSector = error instanceof FileError && error.code === 'EIO';
      throw isBadSector ? new DamageError(name, 'cannot be read from its disk (EIO)') : error;
    });
    const problem = problemOf({ bytes: file.length }, chunk);
    if (problem !== undefined) throw new DamageError(name, problem);
    // A copy, as the caller may change the bytes.
    const bytes = shared ? new Uint8Array(file.subarray(shared.at, shared.at + chunk.bytes)) : file;
    if (crc32c(bytes) !== chunk.crc) throw new DamageError(name, 'fails its checksum');
    return bytes;
  }

  /** Reads one chunk ahead. */
  async *readChunks(folder: string, chunks: readonly Chunk[]): AsyncIterable<Uint8Array> {
    const read = (chunk: Chunk | undefined) => {
      const reading = chunk && this.readChunk(folder, chunk);
      // The loop throws the error when it comes to this chunk.
      reading?.catch(() => {});
      return reading;
    };
    for (let at = 1, next = read(chunks[0]); next !== undefined; at++) {
      const bytes = await next;
      next = read(chunks[at]);
      yield bytes;
    }
  }

  #readPack(name: string): Promise<Uint8Array> {
    const reading = this.#packs.get(name) ?? this.#read(name);
    reading.catch(() => this.#packs.delete(name));
    this.#packs.delete(name);
    this.#packs.set(name, reading);
    if (this.#packs.size > CACHED_PACKS) this.#packs.delete(this.#packs.keys().next().value!);
    return reading;
  }

  #needsKey(): Error {
    return new MismatchError(
      `${this.store.location} is encrypted; give its key with --key-file or VARVE_BACKUP_KEY_FILE`,
    );
  }

  async #read(name: string): Promise<Uint8Array> {
    const bytes = await this.store.get(name);
    if (bytes === undefined) throw new DamageError(name, 'is missing');
    return bytes;
  }
}

/** The lowest that fits, so that an older version can restore a backup from before an upgrade. */
const formatOf = (chunks: readonly Chunk[]): Format => (chunks.some(({ pack }) => pack) ? 2 : 1);

/** Why a chunk cannot be read from its file, as far as a listing shows. */
export function problemOf(
  file: Pick<StoredObject, 'bytes' | 'isArchived'> | undefined,
  { bytes, shared }: Chunk,
): string | undefined {
  if (file === undefined) return 'is missing';
  if (file.isArchived) return 'is in an archive class of S3';
  if (shared) return file.bytes < shared.at + bytes ? 'is cut short' : undefined;
  return file.bytes === bytes ? undefined : `has ${file.bytes} bytes, not ${bytes}`;
}

export function checkSizes(
  files: ReadonlyMap<string, ChunkFile>,
  stored: ReadonlyMap<string, StoredObject>,
): void {
  for (const { name, chunk } of files.values()) {
    const problem = problemOf(stored.get(name), chunk);
    if (problem !== undefined) throw new DamageError(name, problem);
  }
}
