import { orAbort } from '../base/env/abortable.ts';

/** Runs a `close` once, however often it is called. The signal of any call ends its wait. */
export class Closing {
  readonly #stopWaiting = new AbortController();
  #closed: Promise<void> | undefined;

  get hasBegun(): boolean {
    return this.#closed !== undefined;
  }

  run(
    signal: AbortSignal | undefined,
    close: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    this.#closed ??= close(this.#stopWaiting.signal);
    if (signal)
      orAbort(
        this.#closed.catch(() => {}),
        signal,
      ).catch(() => this.#stopWaiting.abort());
    return this.#closed;
  }
}
