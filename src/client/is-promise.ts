import { orAbort } from '../base/env/abortable.ts';

/**
 * For what an application's own code returns. `instanceof` would miss a promise of another realm,
 * and under Jest all promises that Node makes are such.
 */
export const isPromise = <T>(value: T | Promise<T>): value is Promise<T> =>
  typeof (value as Partial<Promise<T>> | null | undefined)?.then === 'function';

/** Like `then`, but synchronous for a value that is no promise. */
export const andThen = <T, R>(value: T | Promise<T>, next: (value: T) => R): R | Promise<R> =>
  value instanceof Promise ? handled(value.then(next)) : next(value);

/** Like `orAbort`, but synchronous for a value that is no promise. */
export const abortable = <T>(
  value: T | Promise<T>,
  signal: AbortSignal | undefined,
): T | Promise<T> => (isPromise(value) ? orAbort(value, signal) : value);

/** For a promise that is awaited later or never: its rejection must not end the process. */
export function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}
