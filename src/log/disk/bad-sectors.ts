import { type File, FileError } from '../../env/ports.ts';

/** A read has failed twice with EIO, as at a bad sector. That is damage, like a wrong checksum. */
export class BadSectorError extends FileError {}

const isIoError = (error: unknown): error is FileError =>
  error instanceof FileError && error.code === 'EIO';

/** Retries a read once after EIO, as a single failure is no reason to give up a replica. */
export const readWithRetry = (read: () => Promise<Uint8Array>): Promise<Uint8Array> =>
  read().catch(async (first: unknown) => {
    if (!isIoError(first)) throw first;
    try {
      return await read();
    } catch (cause) {
      throw isIoError(cause)
        ? new BadSectorError(cause.code, cause.path, 'read', { cause })
        : cause;
    }
  });

/** Wraps a file so that its reads go through `readWithRetry`. */
export const withReadRetry = (file: File): File => ({
  path: file.path,
  read: (position, length, into) => readWithRetry(() => file.read(position, length, into)),
  write: (position, buffers) => file.write(position, buffers),
  size: () => file.size(),
  truncate: (size) => file.truncate(size),
  sync: () => file.sync(),
  close: () => file.close(),
});
