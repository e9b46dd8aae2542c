import { delay } from '../../base/env/abortable.ts';
import { type Backoff, backoffMs } from '../../base/env/backoff.ts';
import type { Env } from '../../base/env/ports.ts';

const BETWEEN_ATTEMPTS: Backoff = { firstMs: 10, maxMs: 500 };

/**
 * Consecutive failures before a warning. They take some seconds, which is longer than a failover.
 */
export const FAILURES_UNTIL_WARNING = 15;

/** Paces work that a broker repeats until it succeeds. */
export class Retrier {
  /** The pauses since the last reset. */
  failures = 0;
  readonly #env: Pick<Env, 'timers' | 'random'>;

  constructor(env: Pick<Env, 'timers' | 'random'>) {
    this.#env = env;
  }

  reset(): void {
    this.failures = 0;
  }

  /** Counts a failure, and returns the pause for a caller that waits by itself. */
  next(): number {
    return backoffMs(BETWEEN_ATTEMPTS, this.failures++, this.#env.random);
  }

  /** Waits for the next attempt. Rejects when the signal aborts. */
  pause(signal?: AbortSignal): Promise<void> {
    return delay(this.next(), this.#env.timers, signal);
  }
}
