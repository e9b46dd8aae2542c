import { delay } from '../../../base/env/abortable.ts';
import { type File, FileError, type Timers } from '../../../base/env/ports.ts';

/** A read keeps failing with EIO, as at a bad sector. That is damage, like a wrong checksum. */
export class BadSectorError extends FileError {}

const isIoError = (error: unknown): error is FileError =>
  error instanceof FileError && error.code === 'EIO';

/** The pauses between attempts, 5 s in all. */
const BACKOFF_MS = [50, 450, 1_500, 3_000];

/**
 * Retries the reads of a disk after EIO. A short failure of a network volume may hit all replicas at
 * once, and is no reason to give one up.
 */
export class ReadRetries {
  readonly #timers: Timers;
  /** These get only the first retry, as a read that waits holds up those of sound files. */
  readonly #badPaths = new Set<string>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  async read(read: () => Promise<Uint8Array>): Promise<Uint8Array> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await read();
      } catch (cause) {
        if (!isIoError(cause)) throw cause;
        if (attempt >= (this.#badPaths.has(cause.path) ? 1 : BACKOFF_MS.length)) {
          this.#badPaths.add(cause.path);
          throw new BadSectorError(cause.code, cause.path, 'read', { cause });
        }
        await delay(BACKOFF_MS[attempt]!, this.#timers);
      }
    }
  }

  /** Wraps a file so that its reads are retried. */
  wrap(file: File): File {
    return {
      path: file.path,
      read: (position, length, into) => this.read(() => file.read(position, length, into)),
      write: (position, buffers) => file.write(position, buffers),
      size: () => file.size(),
      truncate: (size) => file.truncate(size),
      sync: () => file.sync(),
      close: () => file.close(),
    };
  }
}
