import { delay } from '../../env/abortable.ts';
import { type File, FileError, type Timers } from '../../env/ports.ts';

/** A read keeps failing with EIO, as at a bad sector. That is damage, like a wrong checksum. */
export class BadSectorError extends FileError {}

const isIoError = (error: unknown): error is FileError =>
  error instanceof FileError && error.code === 'EIO';

/** The pauses between attempts, 5 s in all. */
const BACKOFF_MS = [50, 450, 1_500, 3_000];

/**
 * Retries a read after EIO. A short failure of a network volume may hit all replicas at once, and is
 * no reason to give one up.
 */
export async function readWithRetry(
  read: () => Promise<Uint8Array>,
  timers: Timers,
): Promise<Uint8Array> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await read();
    } catch (cause) {
      if (!isIoError(cause)) throw cause;
      const pauseMs = BACKOFF_MS[attempt];
      if (pauseMs === undefined)
        throw new BadSectorError(cause.code, cause.path, 'read', { cause });
      await delay(pauseMs, timers);
    }
  }
}

/** Wraps a file so that its reads go through `readWithRetry`. */
export const withReadRetry = (file: File, timers: Timers): File => ({
  path: file.path,
  read: (position, length, into) => readWithRetry(() => file.read(position, length, into), timers),
  write: (position, buffers) => file.write(position, buffers),
  size: () => file.size(),
  truncate: (size) => file.truncate(size),
  sync: () => file.sync(),
  close: () => file.close(),
});
