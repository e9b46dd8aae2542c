import type { Timers } from './ports.ts';

/** Resolves after `ms`. Rejects with the signal's reason if it aborts first. */
export function delay(ms: number, timers: Timers, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason);
      return;
    }
    const abort = (): void => {
      timer.cancel();
      reject(signal!.reason);
    };
    const timer = timers.after(ms, () => {
      signal?.removeEventListener('abort', abort);
      resolve();
    });
    signal?.addEventListener('abort', abort, { once: true });
  });
}

/** Resolves in a later turn of the event loop, after pending I/O. */
export const nextTurn = (timers: Timers): Promise<void> =>
  new Promise((resolve) => timers.nextTurn(resolve));

/** Like the promise, but rejects if the signal aborts first. The work continues. */
export function orAbort<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** The result of the work, or `fallback` after `ms`. The work continues, unless it heeds the signal. */
export async function withTimeout<T>(
  ms: number,
  timers: Timers,
  work: (late: AbortSignal) => Promise<T>,
  fallback: T,
): Promise<T> {
  const late = new AbortController();
  const timer = timers.after(ms, () => late.abort());
  try {
    return await orAbort(work(late.signal), late.signal);
  } catch (error) {
    if (late.signal.aborted) return fallback;
    throw error;
  } finally {
    timer.cancel();
  }
}
