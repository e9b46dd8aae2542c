import { CorruptError } from '../../../base/codec/reader.ts';

/** The data directory is out of service, or an operation on it failed. */
export class StorageError extends Error {
  override readonly name = 'StorageError';
}

/** A log is damaged: bytes that were durable are changed or missing. */
export class LogCorruptError extends Error {
  override readonly name = 'LogCorruptError';
}

/** An index entry does not match its batch. Either the index or the segment is damaged. */
export class IndexMismatchError extends CorruptError {}

/**
 * Whether the data directory can still be trusted. The first failed write or fsync takes it out of
 * service for good. After a failed fsync the content of the disk is unknown, and a second fsync may
 * succeed although bytes are lost.
 */
export class DiskHealth {
  readonly #onFailure: (error: Error) => void;
  #failure: StorageError | null = null;

  /** @param onFailure called once; the `cause` of the error is the failure */
  constructor(onFailure: (error: Error) => void) {
    this.#onFailure = onFailure;
  }

  /** Why the directory is out of service; `null` while it is not. */
  get failure(): StorageError | null {
    return this.#failure;
  }

  fail(cause: unknown): void {
    if (this.#failure !== null) return;
    const reason = cause instanceof Error ? cause.message : String(cause);
    this.#failure = new StorageError(`the data directory is out of service: ${reason}`, { cause });
    this.#onFailure(this.#failure);
  }

  /** Runs work that changes the disk. Any error takes the directory out of service. */
  async guard<T>(work: () => Promise<T>): Promise<T> {
    if (this.#failure !== null) throw this.#failure;
    try {
      return await work();
    } catch (error) {
      this.fail(error);
      throw error;
    }
  }
}
