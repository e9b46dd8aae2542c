import { delay } from './abortable.ts';
import { FileError, type FileSystem, type Timers } from './ports.ts';

/** How long a rename or removal waits for open handles to be closed. */
const MAX_WAIT_MS = 30_000;
const LONGEST_PAUSE_MS = 250;

/** libuv's names for ERROR_ACCESS_DENIED and ERROR_SHARING_VIOLATION, and for a mapped file. */
const inUse: ReadonlySet<string> = new Set(['EPERM', 'EBUSY', 'EACCES']);

/**
 * Adapts Node's files on Windows to the contract of the port, except for one promise: names are not
 * made durable, so a power cut may lose them. By libuv's `src/win/fs.c`:
 *
 * - A rename is `MoveFileExW`. It fails while its target, or a file in the renamed folder, is open.
 *   Readers of a log close such files soon, and so do virus scanners, which can also block a
 *   removal.
 * - An fsync is `FlushFileBuffers`. It needs write access, and fails for a folder opened for
 *   reading.
 * - The mode of a file shows only its read-only attribute, and nothing of who may read it.
 */
export function windowsFiles(files: FileSystem, timers: Timers): FileSystem {
  const whenFree = async (change: () => Promise<void>): Promise<void> => {
    for (let waitedMs = 0; ;) {
      try {
        return await change();
      } catch (error) {
        const isInUse = error instanceof FileError && inUse.has(error.code);
        if (!isInUse || waitedMs >= MAX_WAIT_MS) throw error;
      }
      const pauseMs = Math.min(waitedMs + 1, LONGEST_PAUSE_MS);
      await delay(pauseMs, timers);
      waitedMs += pauseMs;
    }
  };
  return {
    open: (path, mode) => files.open(path, mode),
    readFile: (path) => files.readFile(path),
    list: (path) => files.list(path),
    makeDirectory: (path) => files.makeDirectory(path),
    space: (path) => files.space(path),
    rename: (from, to) => whenFree(() => files.rename(from, to)),
    removeFile: (path) => whenFree(() => files.removeFile(path)),
    removeDirectory: (path) => whenFree(() => files.removeDirectory(path)),
    async stat(path) {
      const found = await files.stat(path);
      return found && { kind: found.kind, size: found.size, modifiedMs: found.modifiedMs };
    },
    async syncDirectory(path) {
      const kind = (await files.stat(path))?.kind;
      if (kind === 'directory') return;
      throw new FileError(kind === undefined ? 'ENOENT' : 'ENOTDIR', path, 'sync folder');
    },
  };
}
