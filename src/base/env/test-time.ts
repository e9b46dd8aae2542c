import type { Clock, Env, Timer } from './ports.ts';

/** The wall time without a test's skips: for deadlines, and for times that others have issued. */
export const unskippedMs = (clock: Pick<Clock, 'wallMs' | 'test'>): number =>
  clock.wallMs() - (clock.test?.skippedMs() ?? 0);

/** What the rates of queues add to the monotonic clock. Only a test's skips make it more than 0. */
export const skippedRateMs = (clock: Pick<Clock, 'test'>): number =>
  clock.test?.skippedRateMs() ?? 0;

/**
 * A timer for a check of what is due by the wall clock. A test's skip fires it early, and waits for
 * the promise that `check` returns. As with any timer, a rejection is unhandled.
 */
export function afterOrSkip(
  { clock, timers }: Pick<Env, 'clock' | 'timers'>,
  ms: number,
  check: () => unknown,
): Timer {
  return clock.test?.after(timers, ms, check) ?? timers.after(ms, check);
}
