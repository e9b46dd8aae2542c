import { orAbort } from '../env/abortable.ts';
import type { Timer, Timers } from '../env/ports.ts';
import { isPromise } from './is-promise.ts';

/** Ends a call's wait for a deserializer, which may hang, at the call's signal or after `close`. */
export class DecodeWaits {
  readonly #timers: Timers;
  /** Each restarts the timer of one wait. */
  readonly #restarts = new Set<() => void>();
  #closed: Error | undefined;
  #graceMs = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  wait<T>(decoded: T | Promise<T>, signal: AbortSignal | undefined): T | Promise<T> {
    if (!isPromise(decoded)) return decoded;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    decoded.then(resolve, reject);
    let timer: Timer | undefined;
    const restart = (): void => {
      timer?.cancel();
      timer = this.#timers.after(this.#graceMs, () => reject(this.#closed));
    };
    if (this.#closed !== undefined) restart();
    this.#restarts.add(restart);
    return orAbort(promise, signal).finally(() => {
      timer?.cancel();
      this.#restarts.delete(restart);
    });
  }

  /** Gives each running or later wait `graceMs`, so that a healthy deserializer still finishes. */
  close(error: Error, graceMs: number): void {
    this.#closed ??= error;
    this.#graceMs = graceMs;
    for (const restart of this.#restarts) restart();
  }
}
