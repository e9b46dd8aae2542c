import { createHistogram } from 'node:perf_hooks';
import type { EventResult } from '../event-scenarios.ts';
import { msSince, now, sleep, timedPart } from './clock.ts';
import type { LoadJob } from './job.ts';
import { recordLatency, summarize } from './latency-summary.ts';

/**
 * Runs `clients` callers. Each makes its next call when its last one is answered. Counts and times
 * the calls that end in the timed part. The first call that fails ends the run with its error.
 */
export async function closedLoop(
  { clients, warmupSeconds, seconds }: Pick<LoadJob, 'clients' | 'warmupSeconds' | 'seconds'>,
  callerOf: (number: number) => () => Promise<unknown>,
): Promise<EventResult> {
  const histogram = createHistogram();
  let isOver = false;
  const callers = Promise.all(
    Array.from({ length: clients }, async (_, number) => {
      const call = callerOf(number);
      while (!isOver) {
        const from = now();
        await call();
        recordLatency(histogram, msSince(from));
      }
    }),
  );
  try {
    await Promise.race([callers, sleep(warmupSeconds * 1_000)]);
    histogram.reset();
    const end = timedPart();
    await Promise.race([callers, sleep(seconds * 1_000)]);
    return { ...end(), records: histogram.count, call: summarize(histogram) };
  } finally {
    isOver = true;
    await callers;
  }
}
