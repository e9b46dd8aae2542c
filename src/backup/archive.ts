import { crc32c, useNativeCrc32c } from '../codec/crc32c.ts';
import {
  type Chunk,
  type ChunkFile,
  chunkName,
  type Manifest,
  seal,
  type Unfinished,
  unseal,
} from './manifest.ts';
import { BackupError, DamageError, type Store, type StoredObject } from './store.ts';

const UNFINISHED = 'backups/unfinished.json';
const MANIFEST = /^backups\/(\d{8}T\d{6}\.\d{3}Z)\.json$/;

export const manifestName = (id: string): string => `backups/${id}.json`;

/** Ids sort by time: `20260131T120000.000Z`. */
export const idOf = (timeMs: number): string => new Date(timeMs).toISOString().replace(/[-:]/g, '');

export const timeOf = (id: string): number =>
  Date.parse(id.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)/, '$1-$2-$3:$4:'));

/** The backups in a store. Whatever it reads, it checks: a method throws `DamageError` rather than return other bytes. */
export class Archive {
  readonly store: Store;

  constructor(store: Store) {
    this.store = store;
    useNativeCrc32c();
  }

  /** The oldest first. */
  async ids(): Promise<string[]> {
    const names = [...(await this.files('backups/')).keys()];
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
    await this.store.put(manifestName(manifest.id), seal(manifest));
    await this.store.remove(UNFINISHED);
  }

  async unfinished(): Promise<Unfinished | undefined> {
    const bytes = await this.store.get(UNFINISHED);
    return bytes && unseal<Unfinished>(UNFINISHED, bytes);
  }

  saveUnfinished(unfinished: Unfinished): Promise<void> {
    return this.store.put(UNFINISHED, seal(unfinished));
  }

  /** By name. */
  async files(folder: 'backups/' | 'data/'): Promise<Map<string, StoredObject>> {
    const files = new Map<string, StoredObject>();
    for await (const object of this.store.list(folder)) files.set(object.name, object);
    return files;
  }

  /** Finds files that are missing or cut short, without reading any. */
  async checkSizes(files: ReadonlyMap<string, ChunkFile>): Promise<void> {
    const stored = await this.files('data/');
    for (const [name, { chunk }] of files) checkSize(name, stored.get(name)?.bytes, chunk);
  }

  async writeChunk(
    folder: string,
    facts: Omit<Chunk, 'bytes' | 'crc'>,
    batches: Uint8Array,
  ): Promise<Chunk> {
    const chunk = { ...facts, bytes: batches.length, crc: crc32c(batches) };
    await this.store.put(chunkName(folder, chunk), batches);
    return chunk;
  }

  async readChunk(folder: string, chunk: Chunk): Promise<Uint8Array> {
    const name = chunkName(folder, chunk);
    const bytes = await this.#read(name);
    checkSize(name, bytes.length, chunk);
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

  async #read(name: string): Promise<Uint8Array> {
    const bytes = await this.store.get(name);
    if (bytes === undefined) throw new DamageError(name, 'is missing');
    return bytes;
  }
}

function checkSize(name: string, bytes: number | undefined, chunk: Chunk): void {
  if (bytes === undefined) throw new DamageError(name, 'is missing');
  if (bytes !== chunk.bytes) throw new DamageError(name, `has ${bytes} bytes, not ${chunk.bytes}`);
}
