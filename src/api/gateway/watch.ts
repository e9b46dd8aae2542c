import type { Env } from '../../base/env/ports.ts';

/**
 * A call of `Read` that has a reader. Other calls at the same cursor wait for its outcome, so they
 * need no reader and no streams while nothing comes.
 */
export class Watch {
  /** The call's reader has moved or failed, so each follower needs one of its own. */
  hasNews = false;
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  /** With the time until which each waits. */
  readonly #followers = new Map<() => void, number>();

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env;
  }

  /** Resolves at its end, at the monotonic time `untilMs`, or when the signal aborts. */
  follow(untilMs: number, signal: AbortSignal): Promise<void> {
    const { clock, timers } = this.#env;
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#followers.delete(wake);
        signal.removeEventListener('abort', wake);
        timer.cancel();
        resolve();
      };
      const timer = timers.after(Math.ceil(untilMs - clock.monotonicMs()), wake);
      signal.addEventListener('abort', wake);
      this.#followers.set(wake, untilMs);
    });
  }

  /** The follower with the most time left wakes first, and so keeps the next watch. */
  end(): void {
    for (const [wake] of [...this.#followers].sort(([, a], [, b]) => b - a)) wake();
  }
}
