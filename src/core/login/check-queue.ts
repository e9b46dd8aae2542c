import { delay } from '../../base/env/abortable.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';

const MAX_WAITING = 4_096;
const MAX_WAITING_OF_ADDRESS = 256;
/**
 * After a failed check the queue rests this many times as long, so that guessing takes a twentieth
 * of a core at most.
 */
const REST_FACTOR = 19;
const MAX_REST_MS = 100;
/**
 * A flood gets little else, and a stack trace for each would cost more than the rest of the
 * refusal.
 */
const OVERLOADED = new ApiError(Errors.BROKER_OVERLOADED, 'too many logins wait; try again');

/**
 * Runs the costly checks of passwords and signatures one at a time, as they share the thread pool
 * with fsync. Addresses take turns, so a flood from one delays the others by one check.
 */
export class CheckQueue {
  readonly #env: { readonly clock: Clock; readonly timers: Timers };
  /** By address. The first one is served next. */
  readonly #waiting = new Map<string, (() => Promise<boolean>)[]>();
  readonly #pending = new Map<string, Promise<unknown>>();
  #isRunning = false;

  constructor(env: { readonly clock: Clock; readonly timers: Timers }) {
    this.#env = env;
  }

  /**
   * Rejects with BROKER_OVERLOADED if too many checks wait.
   *
   * @param key equal checks share one run
   */
  run<T>(host: string, key: string, check: () => Promise<T>): Promise<T> {
    const pending = this.#pending.get(key);
    if (pending !== undefined) return pending as Promise<T>;
    const own = this.#waiting.get(host) ?? [];
    // An address with nothing in the queue always gets in. The limits on connections bound their
    // number.
    if (own.length >= (this.#pending.size < MAX_WAITING ? MAX_WAITING_OF_ADDRESS : 1))
      return Promise.reject(OVERLOADED);
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    this.#pending.set(key, promise);
    own.push(async () => {
      try {
        resolve(await check());
        return true;
      } catch (error) {
        reject(error);
        return false;
      } finally {
        this.#pending.delete(key);
      }
    });
    this.#waiting.set(host, own);
    if (!this.#isRunning) void this.#work();
    return promise;
  }

  async #work(): Promise<void> {
    const { clock, timers } = this.#env;
    this.#isRunning = true;
    for (const [host, own] of this.#waiting) {
      const check = own.shift()!;
      this.#waiting.delete(host);
      if (own.length > 0) this.#waiting.set(host, own);
      const beganMs = clock.monotonicMs();
      if (await check()) continue;
      const restMs = Math.min(REST_FACTOR * (clock.monotonicMs() - beganMs), MAX_REST_MS);
      await delay(restMs, timers);
    }
    this.#isRunning = false;
  }
}
