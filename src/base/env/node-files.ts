// The default import lets tests replace single functions, for example to make writes short.
import fs from 'node:fs';
import { assert } from '../model/assert.ts';
import { assertPosition } from './file-content.ts';
import { renameAction } from './file-tree.ts';
import { OpenHandle } from './open-handle.ts';
import {
  type DiskSpace,
  type File,
  FileError,
  type FileStat,
  type FileSystem,
  type OpenMode,
} from './ports.ts';

/** IOV_MAX: the most buffers in one call on Linux and macOS. */
const MAX_BUFFERS = 1024;
/**
 * The most bytes in one write. For larger writes the kernel uses pages of up to 2 MiB. A virtual
 * machine returns such pages to its host when they are free, and getting them back costs up to ten
 * times as much as the write. The machine does not return smaller pages.
 */
const MAX_BYTES = 1024 * 1024;
/** New files and folders are private to the user who runs the process, as they contain records. */
const FILE_MODE = 0o600;
const FOLDER_MODE = 0o700;
/** The permission of all other users to read a file. */
const READABLE_BY_ALL = 0o004;
/** How often in a row a call may be interrupted or write nothing before it fails. */
const MAX_STALLS = 100;

const { O_CREAT, O_DSYNC, O_RDONLY, O_RDWR } = fs.constants;
const openFlags: { readonly [mode in OpenMode]: number } = {
  read: O_RDONLY,
  write: O_RDWR,
  create: O_RDWR | O_CREAT,
  'write-through': O_RDWR | O_CREAT,
};

/**
 * The file system of the operating system. It uses raw descriptors and callbacks, as a `FileHandle`
 * costs about twice as much for each operation.
 */
export class NodeFiles implements FileSystem {
  /**
   * On Linux a write with O_DSYNC does what fdatasync does, and saves a trip to the thread pool.
   * Elsewhere it may end in the cache of the drive. Only libuv's fdatasync flushes that cache: it
   * is F_FULLFSYNC on macOS, and `FlushFileBuffers` on Windows.
   */
  readonly #trustsDsync: boolean;

  constructor(platform: NodeJS.Platform = process.platform) {
    this.#trustsDsync = platform === 'linux';
  }

  async open(path: string, mode: OpenMode): Promise<File> {
    const isThrough = mode === 'write-through';
    const flags = openFlags[mode] | (isThrough && this.#trustsDsync ? O_DSYNC : 0);
    const fd = await call<number>('open', path, (done) => fs.open(path, flags, FILE_MODE, done));
    return new NodeFile(path, fd, { syncsWrites: isThrough && !this.#trustsDsync });
  }

  async readFile(path: string): Promise<Uint8Array> {
    return plain(await call<Buffer>('read', path, (done) => fs.readFile(path, done)));
  }

  async list(path: string): Promise<string[]> {
    const names = await call<string[]>('list', path, (done) => fs.readdir(path, done));
    return names.sort();
  }

  async stat(path: string): Promise<FileStat | undefined> {
    try {
      const stats = await call<fs.Stats>('stat', path, (done) => fs.stat(path, done));
      const isFolder = stats.isDirectory();
      return {
        kind: isFolder ? 'directory' : 'file',
        size: isFolder ? 0 : stats.size,
        modifiedMs: Math.floor(stats.mtimeMs),
        ...((stats.mode & READABLE_BY_ALL) === 0 ? {} : { isOpenToAll: true }),
      };
    } catch (error) {
      if (isFileError(error, 'ENOENT')) return undefined;
      throw error;
    }
  }

  async makeDirectory(path: string): Promise<void> {
    try {
      await call<void>('make folder', path, (done) => fs.mkdir(path, FOLDER_MODE, done));
    } catch (error) {
      if (!isFileError(error, 'EEXIST')) throw error;
      const found = await this.stat(path);
      if (found?.kind !== 'directory') throw error;
    }
  }

  async closeToOthers(path: string): Promise<void> {
    const { mode } = await call<fs.Stats>('stat', path, (done) => fs.stat(path, done));
    await call<void>('change the mode of', path, (done) => fs.chmod(path, mode & 0o7770, done));
  }

  rename(from: string, to: string): Promise<void> {
    return call<void>(renameAction(to), from, (done) => fs.rename(from, to, done));
  }

  removeFile(path: string): Promise<void> {
    return call<void>('remove', path, (done) => fs.unlink(path, done));
  }

  removeDirectory(path: string): Promise<void> {
    return call<void>('remove folder', path, (done) => fs.rmdir(path, done));
  }

  async syncDirectory(path: string): Promise<void> {
    const flags = O_RDONLY | fs.constants.O_DIRECTORY;
    const fd = await call<number>('sync folder', path, (done) => fs.open(path, flags, done));
    try {
      await call<void>('sync folder', path, (done) => fs.fsync(fd, done));
    } finally {
      await call<void>('close', path, (done) => fs.close(fd, done));
    }
  }

  async space(path: string): Promise<DiskSpace> {
    const { bavail, blocks, bsize } = await call<fs.StatsFs>('find the disk of', path, (done) =>
      fs.statfs(path, done),
    );
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  }
}

class NodeFile implements File {
  readonly path: string;
  readonly #fd: number;
  readonly #handle: OpenHandle;
  readonly #syncsWrites: boolean;

  constructor(path: string, fd: number, { syncsWrites }: { readonly syncsWrites: boolean }) {
    this.path = path;
    this.#fd = fd;
    this.#handle = new OpenHandle(path);
    this.#syncsWrites = syncsWrites;
  }

  write(position: number, buffers: readonly Uint8Array[]): Promise<void> {
    assertPosition(position);
    return this.#handle.use('write', () => this.#writeAll(position, buffers));
  }

  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    assertPosition(position);
    assertPosition(length);
    // The memory is not zeroed, as only bytes that were read are handed out. It does not come from
    // Node's pool either.
    const bytes = into?.subarray(0, length) ?? plain(Buffer.allocUnsafeSlow(length));
    assert(bytes.length === length, 'what is read has room');
    return this.#handle.use('read', () => this.#readAll(position, bytes));
  }

  async size(): Promise<number> {
    const stats = await this.#handle.use('stat', () =>
      call<fs.Stats>('stat', this.path, (done) => fs.fstat(this.#fd, done)),
    );
    return stats.size;
  }

  truncate(size: number): Promise<void> {
    assertPosition(size);
    return this.#handle.use('truncate', () =>
      call<void>('truncate', this.path, (done) => fs.ftruncate(this.#fd, size, done)),
    );
  }

  sync(): Promise<void> {
    return this.#handle.use('sync', () => this.#sync());
  }

  close(): Promise<void> {
    return this.#handle.close(() =>
      call<void>('close', this.path, (done) => fs.close(this.#fd, done)),
    );
  }

  async #writeAll(position: number, buffers: readonly Uint8Array[]): Promise<void> {
    let at = position;
    /** The index of the next buffer, and how many of its bytes are written. */
    let next = 0;
    let done = 0;
    let stalls = 0;
    while (next < buffers.length) {
      const group = firstOf(buffers, next, done);
      const written = await this.#writeSome(at, group);
      at += written;
      done += written;
      while (next < buffers.length && done >= buffers[next]!.length) {
        done -= buffers[next]!.length;
        next++;
        stalls = 0;
      }
      stalls = written > 0 ? 0 : stalls + 1;
      if (stalls > MAX_STALLS) throw new FileError('EIO', this.path, 'write');
    }
    if (this.#syncsWrites) await this.#sync();
  }

  #sync(): Promise<void> {
    return call<void>('sync', this.path, (done) => fs.fdatasync(this.#fd, done));
  }

  /** Writes at least one byte of the group. Returns 0 if the call was interrupted before that. */
  #writeSome(position: number, group: readonly Uint8Array[]): Promise<number> {
    return orInterrupted(
      call<number>('write', this.path, (done) => {
        if (group.length === 1) {
          const only = group[0]!;
          fs.write(this.#fd, only, 0, only.length, position, done);
        } else {
          fs.writev(this.#fd, group, position, done);
        }
      }),
    );
  }

  async #readAll(position: number, bytes: Uint8Array): Promise<Uint8Array> {
    const { length } = bytes;
    let done = 0;
    let stalls = 0;
    while (done < length) {
      const count = await orInterrupted(
        call<number>('read', this.path, (respond) =>
          fs.read(this.#fd, bytes, done, length - done, position + done, respond),
        ),
        INTERRUPTED,
      );
      if (count === 0) break;
      if (count === INTERRUPTED) {
        stalls++;
        if (stalls > MAX_STALLS) throw new FileError('EIO', this.path, 'read');
        continue;
      }
      stalls = 0;
      done += count;
    }
    return bytes.subarray(0, done);
  }
}

/**
 * The buffers for one call: those from `next` on, the first one without its `done` written bytes.
 */
function firstOf(buffers: readonly Uint8Array[], next: number, done: number): Uint8Array[] {
  const group: Uint8Array[] = [];
  let remainingBytes = MAX_BYTES;
  for (
    let at = next;
    at < buffers.length && remainingBytes > 0 && group.length < MAX_BUFFERS;
    at++
  ) {
    const from = at === next ? done : 0;
    const piece = buffers[at]!.subarray(from, from + remainingBytes);
    group.push(piece);
    remainingBytes -= piece.length;
  }
  return group;
}

const INTERRUPTED = -1;

/** EINTR and EAGAIN are not failures. They only mean "try again". */
async function orInterrupted(attempt: Promise<number>, response = 0): Promise<number> {
  try {
    return await attempt;
  } catch (error) {
    if (isFileError(error, 'EINTR') || isFileError(error, 'EAGAIN')) return response;
    throw error;
  }
}

type Done<T> = (error: NodeJS.ErrnoException | null, value?: T) => void;

/**
 * Turns a callback into a promise whose errors are `FileError`s. This is cheaper than
 * `util.promisify`.
 */
function call<T>(action: string, path: string, start: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => {
      if (error) reject(new FileError(error.code ?? 'UNKNOWN', path, action, { cause: error }));
      else resolve(value as T);
    });
  });
}

function isFileError(error: unknown, code: string): boolean {
  return error instanceof FileError && error.code === code;
}

/** Removes `Buffer`'s own methods. Some, such as `slice`, differ from those of `Uint8Array`. */
function plain(buffer: Buffer): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);
}
