import { delay } from '../../../base/env/abortable.ts';
import { ApiError } from '../../../base/model/errors.ts';
import { FAILURES_UNTIL_WARNING, Retrier } from '../../../core/broker/retrier.ts';
import type { QueueDeps } from './queue-deps.ts';

type RetrierDeps = Pick<QueueDeps, 'timers' | 'random' | 'logger'>;

/** Paces work that a queue repeats for ever, and remembers why it fails. */
export class QueueRetrier {
  /** Empty if the last attempt has succeeded. */
  obstacle = '';
  readonly #what: string;
  readonly #deps: RetrierDeps;
  readonly #signal: AbortSignal | undefined;
  readonly #retrier: Retrier;

  /** @param what begins the text of the obstacle */
  constructor(what: string, deps: RetrierDeps, signal?: AbortSignal) {
    this.#what = what;
    this.#deps = deps;
    this.#signal = signal;
    this.#retrier = new Retrier(deps);
  }

  succeeded(): void {
    this.obstacle = '';
    this.#retrier.reset();
  }

  /** Waits before the next attempt, or until the signal aborts. Throws an unexpected error on. */
  async failed(error: unknown): Promise<void> {
    if (!(error instanceof ApiError)) throw error;
    await delay(this.note(error), this.#deps.timers, this.#signal).catch(() => {});
  }

  /** Returns the pause, for a caller that waits by itself. */
  note(error: ApiError): number {
    this.obstacle = `${this.#what}: ${error.message}`;
    if (this.#retrier.failures === FAILURES_UNTIL_WARNING)
      this.#deps.logger.warn({ obstacle: this.obstacle }, 'a partition of a queue is held up');
    return this.#retrier.next();
  }
}
