import { posix } from 'node:path';
import {
  type File,
  FileError,
  type FileStat,
  type FileSystem,
  type OpenMode,
} from '../../src/base/env/ports.ts';

/**
 * Makes a POSIX file system behave as Node's does on Windows with NTFS, by libuv's `src/win/fs.c`:
 *
 * - A path may have a drive and backslashes. Names keep their case, but are found in any case.
 * - A rename fails while its target, or a file in the renamed folder, is open. It replaces no
 *   folder.
 * - An open file can be renamed and removed, and its name is free at once.
 * - An fsync fails for a folder, and for a file that is open only for reading.
 * - Every file seems open to all users.
 */
export class WindowsDisk implements FileSystem {
  /** The paths for which a rename has failed because a file was open. */
  readonly blocked: string[] = [];
  readonly #files: FileSystem;
  readonly #open = new Set<{ path: string }>();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  async open(given: string, mode: OpenMode): Promise<File> {
    const handle = { path: await this.#find(given) };
    const file = await this.#files.open(handle.path, mode);
    this.#open.add(handle);
    return {
      path: given,
      write: (position, buffers) => file.write(position, buffers),
      read: (position, length, into) => file.read(position, length, into),
      size: () => file.size(),
      truncate: (size) => file.truncate(size),
      sync: () =>
        mode === 'read' ? Promise.reject(new FileError('EPERM', given, 'sync')) : file.sync(),
      close: async () => {
        await file.close();
        this.#open.delete(handle);
      },
    };
  }

  async rename(givenFrom: string, givenTo: string): Promise<void> {
    const [from, to] = [await this.#find(givenFrom), await this.#find(givenTo)];
    const isOpen = [...this.#open].some(({ path }) => path === to || path.startsWith(`${from}/`));
    if (isOpen) this.blocked.push(from);
    if (isOpen || (await this.#files.stat(to))?.kind === 'directory') {
      throw new FileError('EPERM', givenFrom, 'rename');
    }
    await this.#files.rename(from, to);
    for (const handle of this.#open) if (handle.path === from) handle.path = to;
  }

  async removeFile(given: string): Promise<void> {
    const path = await this.#find(given);
    await this.#files.removeFile(path);
    for (const handle of this.#open) if (handle.path === path) this.#open.delete(handle);
  }

  async stat(path: string): Promise<FileStat | undefined> {
    const found = await this.#files.stat(await this.#find(path));
    return found && { ...found, isOpenToAll: true };
  }

  syncDirectory = (path: string) => Promise.reject(new FileError('EPERM', path, 'sync folder'));
  readFile = async (path: string) => this.#files.readFile(await this.#find(path));
  list = async (path: string) => this.#files.list(await this.#find(path));
  makeDirectory = async (path: string) => this.#files.makeDirectory(await this.#find(path));
  removeDirectory = async (path: string) => this.#files.removeDirectory(await this.#find(path));
  space = async (path: string) => this.#files.space(await this.#find(path));

  /** The POSIX path, with each name that exists in the case that it has there. */
  async #find(given: string): Promise<string> {
    const path = given.replace(/^C:/, '').replaceAll('\\', '/');
    if (path === '/' || (await this.#files.stat(path)) !== undefined) return path;
    const folder = await this.#find(posix.dirname(path));
    const name = posix.basename(path);
    const names = await this.#files.list(folder).catch(() => []);
    return posix.join(
      folder,
      names.find((each) => each.toLowerCase() === name.toLowerCase()) ?? name,
    );
  }
}
