import type { Violation } from '../checkers/all.ts';

/** One repeating record. Times are those of the clients' clock, which is right. */
export interface Series {
  readonly periodMs: number;
  /** When a call that gives it was first acknowledged. */
  storedMs?: number;
  /** When its cancellation was acknowledged. */
  cancelledMs?: number;
  /** In the order of their partition, each with the time at which a reader saw it. */
  readonly ticks: { readonly tickMs: number; readonly seenMs: number }[];
}

/** @param slackMs by how much a broker may have believed a wrong clock */
export function tickViolationsOf(id: string, series: Series, slackMs: number): Violation[] {
  const { periodMs, ticks, storedMs = Infinity, cancelledMs = Infinity } = series;
  return ticks.flatMap(({ tickMs, seenMs }, at) => {
    const before = ticks[at - 1];
    const sinceMs = tickMs - (before?.tickMs ?? tickMs - periodMs);
    const faults = {
      'each tick arrives once': sinceMs <= 0,
      'ticks keep their phase': sinceMs % periodMs !== 0,
      'ticks are never early': seenMs < tickMs - slackMs,
      // A tick stands only for those that were due before it arrived.
      'no tick is lost or pushed away':
        tickMs > (before?.seenMs ?? storedMs) + periodMs + slackMs + 1,
      'a cancellation ends the ticks': tickMs > cancelledMs + slackMs,
    };
    const problem = `${id} has the tick ${tickMs}, seen at ${seenMs}, after ${JSON.stringify(before ?? { storedMs })}`;
    return Object.entries(faults).flatMap(([checker, is]) => (is ? { checker, problem } : []));
  });
}
