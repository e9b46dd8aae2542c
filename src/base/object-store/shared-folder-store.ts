import { orAbort } from '../env/abortable.ts';
import { Semaphore } from '../env/concurrency.ts';
import { FileError } from '../env/ports.ts';
import type { FolderStore } from './folder-store.ts';
import { type GetOptions, type Store, type StoredObject, StoreError } from './store.ts';

const PUT_ATTEMPTS = 8;
/** How a write fails if another node has just removed its empty folder. */
const FOLDER_GONE = ['ENOENT', 'ESTALE'];

/** A folder that several brokers use, on a network file system that may hang. */
export class SharedFolderStore implements Store {
  readonly location: string;
  readonly #folder: FolderStore;
  readonly #semaphore: Semaphore;

  /** @param threads how many threads of libuv's pool it may hold */
  constructor(folder: FolderStore, threads: number) {
    this.location = folder.location;
    this.#folder = folder;
    this.#semaphore = new Semaphore(threads);
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    return this.#run(signal, async () => {
      for (let attempt = 1; ; attempt++) {
        try {
          return await this.#folder.put(name, bytes);
        } catch (error) {
          const isGone = error instanceof FileError && FOLDER_GONE.includes(error.code);
          if (!isGone || attempt === PUT_ATTEMPTS || signal?.aborted) throw error;
        }
      }
    });
  }

  get(name: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    return this.#run(options?.signal, () => this.#folder.get(name, options));
  }

  /** The listing holds no permit between two objects, as the caller may need one then. */
  async *list(folder: string, signal?: AbortSignal): AsyncIterable<StoredObject> {
    // Brokers list before they write, so a mistyped path never gets the only copy of records.
    if (!(await this.#run(signal, () => this.#folder.exists())))
      throw new StoreError(`there is no folder ${this.location}; mount or create it`);
    const objects = this.#folder.list(folder)[Symbol.asyncIterator]();
    for (;;) {
      const next = await this.#run(signal, () => objects.next());
      if (next.done) return;
      yield next.value;
    }
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    return this.#run(signal, async () => {
      await this.#folder.remove(name);
      await this.#folder.removeEmptyFolders(name);
    });
  }

  /**
   * A system call cannot be aborted. So its caller leaves, but it keeps its permit until it ends.
   */
  async #run<T>(signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    try {
      return await orAbort(this.#semaphore.run(work, signal), signal);
    } catch (cause) {
      // A broker takes a FileError for a failure of its own disk.
      throw cause instanceof FileError ? new StoreError(cause.message, { cause }) : cause;
    }
  }
}
