import type { Clock, Timer, Timers } from '../../env/ports.ts';
import type { LogReporter } from '../log-reporter.ts';
import { hasClockJumped } from './retention.ts';

/** The wall clock has jumped if it gained more than this between two checks. */
const CLOCK_TOLERANCE_MS = 60_000;
/** Kafka waits as long after a start. By then a new leader knows what its queues hold. */
const HASTENED_MS = 30_000;

export interface RetentionChecksParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly reporter: LogReporter;
  /** Checks all logs. `nowMs` is `null` if the clock cannot be trusted. Returns false if no check may follow. */
  check(nowMs: number | null): Promise<boolean>;
}

/** Decides when retention checks the logs of a data directory. */
export class RetentionChecks {
  readonly #intervalMs: number;
  readonly #parts: RetentionChecksParts;
  #last = { wallMs: 0, monotonicMs: 0 };
  /** `null` before the start, during a check, and after the stop. */
  #next: { readonly timer: Timer; readonly atMs: number } | null = null;
  #isStopped = false;

  constructor(intervalMs: number, parts: RetentionChecksParts) {
    this.#intervalMs = intervalMs;
    this.#parts = parts;
  }

  start(): void {
    const { clock } = this.#parts;
    this.#last = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    this.#checkAfter(this.#intervalMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  /** Brings the next check forward. Only a leader deletes, and it may not lead for a whole interval. */
  hasten(): void {
    const latestMs = this.#parts.clock.monotonicMs() + HASTENED_MS;
    if (this.#next === null || this.#next.atMs <= latestMs) return;
    this.#cancel();
    this.#checkAfter(HASTENED_MS);
  }

  #cancel(): void {
    this.#next?.timer.cancel();
    this.#next = null;
  }

  #checkAfter(delayMs: number): void {
    const { clock, timers } = this.#parts;
    const timer = timers.after(delayMs, () => void this.#check());
    this.#next = { timer, atMs: clock.monotonicMs() + delayMs };
  }

  async #check(): Promise<void> {
    const { clock, reporter, check } = this.#parts;
    this.#next = null;
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    const { wallMs, monotonicMs } = this.#last;
    const elapsed = { wallMs: now.wallMs - wallMs, monotonicMs: now.monotonicMs - monotonicMs };
    this.#last = now;
    const hasJumped = hasClockJumped(elapsed, CLOCK_TOLERANCE_MS);
    if (hasJumped)
      reporter.warn(elapsed, 'the clock has jumped, nothing is deleted by time this once');
    const goesOn = await check(hasJumped ? null : now.wallMs);
    if (goesOn && !this.#isStopped) this.#checkAfter(this.#intervalMs);
  }
}
