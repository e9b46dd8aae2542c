import { orAbort } from '../env/abortable.ts';
import { isPromise } from './is-promise.ts';

/** Ends a call's wait for a deserializer, which may hang, at the call's signal or at `close`. */
export class DecodeWaits {
  readonly #rejects = new Set<(reason: unknown) => void>();
  #closed: Error | undefined;

  wait<T>(decoded: T | Promise<T>, signal: AbortSignal | undefined): T | Promise<T> {
    if (!isPromise(decoded)) return decoded;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    decoded.then(resolve, reject);
    if (this.#closed !== undefined) reject(this.#closed);
    this.#rejects.add(reject);
    return orAbort(promise, signal).finally(() => this.#rejects.delete(reject));
  }

  close(error: Error): void {
    this.#closed ??= error;
    for (const reject of this.#rejects) reject(this.#closed);
  }

  /** For subscriptions, which end without an error at `close`. */
  throwUnlessClosed(error: unknown): void {
    if (this.#closed === undefined || error !== this.#closed) throw error;
  }
}
