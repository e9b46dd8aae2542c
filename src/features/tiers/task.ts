import { backoffMs } from '../../base/env/backoff.ts';
import { ApiError } from '../../base/model/errors.ts';
import { StoreError } from '../../base/object-store/store.ts';
import type { LogFields } from '../../base/telemetry/logger.ts';
import { StorageError } from '../../core/log/disk/disk-health.ts';
import type { TierDeps } from './tier-deps.ts';

const LONGEST_PAUSE_TICKS = 10;
/** A change of the leader or of the controller makes work fail once or twice. */
const FAILURES_TO_WARN = 3;

/** Work that a timer starts again and again: one run at a time, with a pause after a failure. */
export class Task {
  /** Why the last run has failed. */
  problem: string | undefined;
  isRunning = false;
  readonly #what: string;
  readonly #fields: LogFields;
  readonly #deps: TierDeps;
  #failures = 0;
  #notBeforeMs = 0;

  /** @param what completes "cannot …" */
  constructor(what: string, deps: TierDeps, fields: LogFields = {}) {
    this.#what = what;
    this.#deps = deps;
    this.#fields = fields;
  }

  start(work: () => Promise<unknown>): void {
    if (this.isRunning || this.#deps.clock.monotonicMs() < this.#notBeforeMs) return;
    this.#deps.background(this.#what, this.#run(work));
  }

  async #run(work: () => Promise<unknown>): Promise<void> {
    const {
      clock,
      random,
      logger,
      tierConfig: { taskIntervalMs: firstMs },
    } = this.#deps;
    this.isRunning = true;
    try {
      await work();
      if (this.#failures >= FAILURES_TO_WARN) logger.info(this.#fields, `can ${this.#what} again`);
      this.#failures = 0;
      this.problem = undefined;
    } catch (error) {
      const pauseMs = backoffMs(
        { firstMs, maxMs: LONGEST_PAUSE_TICKS * firstMs },
        this.#failures++,
        random,
      );
      this.#notBeforeMs = clock.monotonicMs() + pauseMs;
      const { message: reason } = error as Error;
      this.problem = `cannot ${this.#what}: ${reason}`;
      if (![StoreError, ApiError, StorageError].some((kind) => error instanceof kind)) throw error;
      if (this.#failures === FAILURES_TO_WARN)
        logger.warn({ ...this.#fields, reason }, `cannot ${this.#what}`);
    } finally {
      this.isRunning = false;
    }
  }
}
