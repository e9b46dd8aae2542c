import { delay } from '../../env/abortable.ts';
import { type Backoff, backoffMs } from '../../env/backoff.ts';
import { ApiError } from '../../model/errors.ts';
import type { QueueParts } from './queue-parts.ts';

const BETWEEN_ATTEMPTS: Backoff = { firstMs: 10, maxMs: 500 };

/** So many failures in a row take some seconds, which is longer than a failover. */
const FAILURES_UNTIL_WARNING = 15;

type RetrierParts = Pick<QueueParts, 'timers' | 'random' | 'logger'>;

/** Paces work that a queue repeats for ever, and remembers why it fails. */
export class Retrier {
  /** Empty if the last attempt has succeeded. */
  obstacle = '';
  readonly #what: string;
  readonly #parts: RetrierParts;
  readonly #signal: AbortSignal;
  #failures = 0;

  /** @param what begins the text of the obstacle */
  constructor(what: string, parts: RetrierParts, signal: AbortSignal) {
    this.#what = what;
    this.#parts = parts;
    this.#signal = signal;
  }

  succeeded(): void {
    this.obstacle = '';
    this.#failures = 0;
  }

  /** Waits before the next attempt, or until the signal aborts. Throws an unexpected error on. */
  async failed(error: unknown): Promise<void> {
    if (!(error instanceof ApiError)) throw error;
    this.obstacle = `${this.#what}: ${error.message}`;
    const { timers, random, logger } = this.#parts;
    if (this.#failures === FAILURES_UNTIL_WARNING)
      logger.warn({ obstacle: this.obstacle }, 'a partition of a queue is held up');
    const ms = backoffMs(BETWEEN_ATTEMPTS, this.#failures++, random);
    await delay(ms, timers, this.#signal).catch(() => {});
  }
}
