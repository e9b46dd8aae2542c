import type { Timer, Timers } from '../base/env/ports.ts';
import { Slots } from '../base/model/slots.ts';
import { unwatchAbort, watchAbort } from './abort-watch.ts';
import { VarveError } from './errors.ts';

/**
 * Passes on an outcome until it is cut. A promise keeps its callbacks while it is pending, which may
 * be for a whole outage, so they must not refer to a call that has ended.
 */
class Relay<T> {
  to: PromiseWithResolvers<T> | undefined;

  constructor(from: Promise<T>, to: PromiseWithResolvers<T>) {
    this.to = to;
    from.then(
      (value) => this.to?.resolve(value),
      (error: unknown) => this.to?.reject(error),
    );
  }
}

/**
 * Ends the waits of one call at its time limit, at its signal, or when the client closes. It is
 * much cheaper than an `AbortSignal` for each call. Its timer keeps the process alive while the
 * application awaits the call.
 */
export class Deadline {
  /** Why the last attempt has failed. A timeout reports it. */
  lastError: VarveError | undefined;
  /** Has the last error instead, if it retries for several calls. */
  waitsFor: { readonly lastError: VarveError | undefined } | undefined;
  /** What a timeout says if no attempt has failed. */
  advice: string | undefined;
  readonly #timers: Timers;
  readonly #timer: Timer;
  readonly #signal: AbortSignal | undefined;
  #ended: { readonly reason: unknown } | undefined;
  /** Each rejects one running wait. */
  readonly #interrupts = new Slots<(reason: unknown) => void>();

  constructor(subject: string, timeoutMs: number, timers: Timers, signal: AbortSignal | undefined) {
    this.#timers = timers;
    this.#signal = signal ?? undefined;
    this.#timer = timers.after(timeoutMs, () => {
      const cause = (this.waitsFor ?? this).lastError;
      const why = cause === undefined ? this.advice : `the last error was: ${cause.message}`;
      const message = `${subject} has not succeeded within ${timeoutMs} ms${why ? `; ${why}` : ''}`;
      this.end(new VarveError('REQUEST_TIMED_OUT', message, { cause, retriable: true }));
    });
    if (signal) watchAbort(signal, this);
  }

  /** Why the call has ended. */
  get reason(): unknown {
    return this.#ended?.reason;
  }

  /** Throws if the call has ended. */
  check(): void {
    if (this.#ended !== undefined) throw this.#ended.reason;
  }

  /** Like the promise, but rejects when the call ends. */
  race<T>(promise: Promise<T>): Promise<T> {
    const raced = Promise.withResolvers<T>();
    const relay = new Relay(promise, raced);
    const watch = this.watch(raced.reject);
    const end = (): void => {
      relay.to = undefined;
      this.unwatch(watch);
    };
    void raced.promise.then(end, end);
    return raced.promise;
  }

  /**
   * Calls `interrupt` when the call ends, or at once if it has ended. Pass the result to `unwatch`,
   * once.
   */
  watch(interrupt: (reason: unknown) => void): number {
    if (this.#ended !== undefined) interrupt(this.#ended.reason);
    return this.#interrupts.add(interrupt);
  }

  unwatch(watch: number): void {
    this.#interrupts.remove(watch);
  }

  async pause(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#timers.after(ms, resolve);
    await this.race(promise).finally(() => timer.cancel());
  }

  end(reason: unknown): void {
    this.#ended ??= { reason };
    for (const interrupt of this.#interrupts) interrupt(this.#ended.reason);
  }

  dispose(): void {
    this.#timer.cancel();
    if (this.#signal !== undefined) unwatchAbort(this.#signal, this);
  }
}
