import type { Timers } from '../env/ports.ts';
import { handled, isPromise } from './is-promise.ts';
import type { Decoder } from './serializer.ts';

/** A short `requestTimeoutMs` is meant for brokers, and must not fail a slow schema lookup. */
const MIN_TIMEOUT_MS = 30_000;

/** A decoder whose promises always settle, so that neither a call nor `close` can hang on it. */
export function timedDecoder(decode: Decoder, requestTimeoutMs: number, timers: Timers): Decoder {
  const timeoutMs = Math.max(requestTimeoutMs, MIN_TIMEOUT_MS);
  return (bytes) => {
    const decoded = decode(bytes);
    if (!isPromise(decoded)) return decoded;
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    decoded.then(resolve, reject);
    const timer = timers.after(timeoutMs, () => {
      const message = `the deserializer has not finished within ${timeoutMs} ms; if it needs longer, set requestTimeoutMs above that`;
      reject(new Error(message));
    });
    return handled(promise.finally(() => timer.cancel()));
  };
}
