import { Alarm } from '../../../base/env/alarm.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import type { LogReporter } from '../log-reporter.ts';
import { hasClockJumped } from './retention.ts';

/**
 * Kafka waits as long after a start. A new leader deletes nothing before it has loaded its queues,
 * which takes less.
 */
const HASTENED_MS = 30_000;

export interface RetentionChecksDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly reporter: LogReporter;
  /**
   * Checks all logs. `nowMs` is `null` if the clock cannot be trusted. Returns false if no check
   * may follow.
   */
  check(nowMs: number | null): Promise<boolean>;
}

/** Decides when retention checks the logs of a data directory. */
export class RetentionChecks {
  readonly #intervalMs: number;
  readonly #deps: RetentionChecksDeps;
  #last = { wallMs: 0, monotonicMs: 0 };
  readonly #alarm: Alarm;
  /** False before the start, during a check, and after the stop. */
  #isWaiting = false;
  /**
   * A check that begins before this time may be too early for the newest leadership, so another
   * follows soon.
   */
  #wantedAtMs = Number.NEGATIVE_INFINITY;
  /** The last check saw a jump. The operator then has a whole interval to correct the clock. */
  #hasJumped = false;
  #isStopped = false;

  constructor(intervalMs: number, deps: RetentionChecksDeps) {
    this.#intervalMs = intervalMs;
    this.#deps = deps;
    this.#alarm = new Alarm(deps, () => this.#check(), { firesOnSkip: true });
  }

  start(): void {
    const { clock } = this.#deps;
    this.#last = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    this.#checkAfter(this.#intervalMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#isWaiting = false;
    this.#alarm.cancel();
  }

  /**
   * Brings the next check forward. Only a leader deletes, and a leadership can end before the
   * interval does.
   */
  hasten(): void {
    this.#wantedAtMs = this.#deps.clock.monotonicMs() + HASTENED_MS;
    if (this.#isWaiting && !this.#hasJumped) this.#alarm.ringBy(this.#wantedAtMs);
  }

  #checkAfter(delayMs: number): void {
    this.#isWaiting = true;
    this.#alarm.ringBy(this.#deps.clock.monotonicMs() + delayMs);
  }

  async #check(): Promise<void> {
    const { clock, reporter, check } = this.#deps;
    this.#isWaiting = false;
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    const { wallMs, monotonicMs } = this.#last;
    const elapsed = { wallMs: now.wallMs - wallMs, monotonicMs: now.monotonicMs - monotonicMs };
    this.#last = now;
    this.#hasJumped = clock.test === undefined && hasClockJumped(elapsed);
    if (this.#hasJumped)
      reporter.warn(elapsed, 'the clock has jumped, nothing is deleted by time this once');
    const goesOn = await check(this.#hasJumped ? null : now.wallMs);
    if (!goesOn || this.#isStopped) return;
    const isWanted = !this.#hasJumped && now.monotonicMs < this.#wantedAtMs;
    this.#checkAfter(isWanted ? Math.min(HASTENED_MS, this.#intervalMs) : this.#intervalMs);
  }
}
