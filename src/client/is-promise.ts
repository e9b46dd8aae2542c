/**
 * For what an application's own code returns. `instanceof` would miss a promise of another realm,
 * and under Jest all promises that Node makes are such.
 */
export const isPromise = <T>(value: T | Promise<T>): value is Promise<T> =>
  typeof (value as Partial<Promise<T>> | null | undefined)?.then === 'function';
