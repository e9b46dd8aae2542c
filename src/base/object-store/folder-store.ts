import { lchown, mkdir, open, readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { FileError, type Random } from '../env/ports.ts';
import { randomId } from '../env/random-id.ts';
import { isDesktopFile } from '../model/desktop-files.ts';
import type { GetOptions, Store, StoredObject } from './store.ts';

/** Objects have records and the hashes of passwords, so only their owner may read them. */
const FILE_MODE = 0o600;
const FOLDER_MODE = 0o700;

/**
 * Keeps each object as a file. It does without the port of `env/`, which has no file modes. A call
 * uses one thread of the pool at a time, and heeds no signal: see `SharedFolderStore`.
 */
export class FolderStore implements Store {
  readonly location: string;
  readonly folder: string;
  readonly #random: Random;
  readonly #made = new Map<string, Promise<void>>();

  constructor(folder: string, random: Random) {
    this.location = folder;
    this.folder = resolve(folder);
    this.#random = random;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const path = resolve(this.location, name);
    const temporary = `${path}.${randomId(this.#random)}.tmp`;
    try {
      await this.#makeFolder(dirname(path));
      const file = await open(temporary, 'wx', FILE_MODE);
      try {
        await this.#handOver((uid, gid) => file.chown(uid, gid));
        await file.writeFile(bytes);
        await file.datasync();
      } finally {
        await file.close();
      }
      await rename(temporary, path);
      await syncFolder(dirname(path));
    } catch (error) {
      // The folders may be gone, or may not have been made.
      this.#made.clear();
      await rm(temporary, { force: true }).catch(() => {});
      throw fileError(error, path, 'write');
    }
  }

  get(name: string, { range }: GetOptions = {}): Promise<Uint8Array | undefined> {
    return ifThere(join(this.location, name), async (path) => {
      const file = await open(path, 'r');
      try {
        const { size } = await file.stat();
        const { start = 0, length = size } = range ?? {};
        const bytes = Buffer.allocUnsafeSlow(Math.max(0, Math.min(length, size - start)));
        for (let at = 0; at < bytes.length;) {
          const { bytesRead } = await file.read(bytes, at, bytes.length - at, start + at);
          if (bytesRead === 0) return bytes.subarray(0, at);
          at += bytesRead;
        }
        return bytes;
      } finally {
        await file.close();
      }
    });
  }

  async exists(): Promise<boolean> {
    return (await ifThere(this.location, (path) => stat(path))) !== undefined;
  }

  async *list(folder: string): AsyncIterable<StoredObject> {
    const names = await ifThere(join(this.location, folder), (path) => readdir(path));
    for (const name of names?.map((each) => folder + each) ?? []) {
      const found = await ifThere(join(this.location, name), (path) => stat(path));
      if (found?.isDirectory()) yield* this.list(`${name}/`);
      else if (found !== undefined && !isDesktopFile(basename(name)))
        yield { name, bytes: found.size, modifiedMs: found.mtimeMs };
    }
  }

  async remove(name: string): Promise<void> {
    const path = join(this.location, name);
    try {
      await rm(path, { force: true });
      // A manifest that came back after a power cut would lack its records.
      if (name.includes('.json')) await ifThere(dirname(path), syncFolder);
    } catch (error) {
      throw fileError(error, path, 'remove');
    }
  }

  /** Removes the empty folders on the way to an object. The store's own folder stays. */
  async removeEmptyFolders(name: string): Promise<void> {
    for (const parts = name.split('/').slice(0, -1); parts.length > 0; parts.pop()) {
      const path = resolve(this.location, ...parts);
      const failure = await rmdir(path).catch(codeOf);
      if (failure !== undefined && failure !== 'ENOENT') return;
      this.#made.delete(path);
    }
  }

  /** One file of root would lock out the user who makes the other backups. */
  async #handOver(chown: (uid: number, gid: number) => Promise<void>): Promise<void> {
    const owner = await ifThere(join(this.location, 'backups'), (path) => stat(path));
    // This fails for other users than root, and on some network file systems.
    if (owner !== undefined && owner.uid !== 0) await chown(owner.uid, owner.gid).catch(() => {});
  }

  #makeFolder(path: string): Promise<void> {
    const make = async (): Promise<void> => {
      if ((await ifThere(path, stat)) !== undefined) return;
      await this.#makeFolder(dirname(path));
      await mkdir(path, { recursive: true, mode: FOLDER_MODE });
      await this.#handOver((uid, gid) => lchown(path, uid, gid));
      await syncFolder(dirname(path));
    };
    if (!this.#made.has(path)) this.#made.set(path, make());
    return this.#made.get(path)!;
  }
}

async function syncFolder(path: string): Promise<void> {
  try {
    const folder = await open(path, 'r');
    await folder.sync().finally(() => folder.close());
  } catch (error) {
    // Windows and some network file systems cannot sync a folder.
    if (!['EPERM', 'EISDIR', 'EINVAL'].includes(codeOf(error) ?? '')) throw error;
  }
}

async function ifThere<T>(
  path: string,
  read: (path: string) => Promise<T>,
): Promise<T | undefined> {
  try {
    return await read(path);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw fileError(error, path, 'read');
  }
}

const codeOf = (error: unknown): string | undefined => (error as { code?: string }).code;

const fileError = (cause: unknown, path: string, action: string): unknown =>
  cause instanceof FileError || codeOf(cause) === undefined
    ? cause
    : new FileError(codeOf(cause)!, path, action, { cause });
