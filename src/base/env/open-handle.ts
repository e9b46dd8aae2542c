import { FileError } from './ports.ts';

/**
 * Guards a file descriptor. After a close, the operating system gives its number to the next file
 * that is opened. An operation that is still running would then read or write that other file. So
 * `close` waits for running operations, and later ones fail with `EBADF`.
 */
export class OpenHandle {
  readonly #path: string;
  #inFlight = 0;
  #onIdle: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  async use<T>(action: string, run: () => Promise<T>): Promise<T> {
    if (this.#closed !== undefined) throw new FileError('EBADF', this.#path, action);
    this.#inFlight++;
    try {
      return await run();
    } finally {
      this.#inFlight--;
      if (this.#inFlight === 0) this.#onIdle?.();
    }
  }

  /** Calls `release` once, when no operation is running. Later calls share its result. */
  close(release: () => Promise<void>): Promise<void> {
    this.#closed ??= this.#whenIdle().then(release);
    return this.#closed;
  }

  #whenIdle(): Promise<void> {
    if (this.#inFlight === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onIdle = resolve;
    });
  }
}
