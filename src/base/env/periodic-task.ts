import type { Clock, Timer, Timers } from './ports.ts';
import { afterOrSkip } from './test-time.ts';

export interface PeriodicTaskDeps {
  readonly timers: Timers;
  /** Only for `firesOnSkip`. */
  readonly clock?: Clock;
  /** Reports a run that fails. Without it, the error is uncaught, as that of any timer. */
  readonly background?: (name: string, work: Promise<unknown>) => void;
}

export interface PeriodicTaskOptions {
  /** What it does, for the report of a failure. */
  readonly name: string;
  /** The pause before each run. */
  readonly intervalMs: number;
  run(): unknown;
  /** While this is false the task has no timer. Call `start` when it may have become true. */
  isNeeded?(): boolean;
  /** For work that is due by the wall clock. A test's skip of time runs it, and waits for it. */
  readonly firesOnSkip?: boolean;
  /** Stops the task. */
  readonly signal?: AbortSignal;
}

/**
 * Housekeeping that repeats: one run at a time, with a pause after each, also after a reported
 * failure. It never keeps the process alive.
 */
export class PeriodicTask {
  readonly #deps: PeriodicTaskDeps;
  readonly #options: PeriodicTaskOptions;
  /** Set from `start` until the run has ended. */
  #timer: Timer | undefined;
  #running: Promise<unknown> | undefined;
  #isStopped: boolean;

  constructor(deps: PeriodicTaskDeps, options: PeriodicTaskOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#isStopped = options.signal?.aborted ?? false;
    options.signal?.addEventListener('abort', () => this.stop(), { once: true });
  }

  /** Plans the next run, unless one is planned or under way. */
  start(): this {
    const { intervalMs, firesOnSkip, isNeeded } = this.#options;
    if (this.#timer !== undefined || this.#isStopped || isNeeded?.() === false) return this;
    const { clock, timers } = this.#deps;
    const fire = (): unknown => this.#fire();
    this.#timer =
      firesOnSkip && clock
        ? afterOrSkip({ clock, timers }, intervalMs, fire)
        : timers.after(intervalMs, fire);
    this.#timer.unref();
    return this;
  }

  /** For good. A run that is under way goes on. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Resolves when the run that is under way has ended. */
  async whenIdle(): Promise<void> {
    await this.#running;
  }

  #fire(): Promise<unknown> | undefined {
    const { background } = this.#deps;
    const again = (): void => {
      this.#timer = undefined;
      this.start();
    };
    let result: unknown;
    try {
      result = this.#options.run();
    } catch (error) {
      if (background === undefined) throw error;
      result = Promise.reject(error);
    }
    if (!(result instanceof Promise)) return void again();
    const run = result.finally(again);
    background?.(this.#options.name, run);
    this.#running = background ? Promise.allSettled([run]) : run;
    return this.#running;
  }
}
