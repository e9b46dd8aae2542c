import { delay } from '../base/env/abortable.ts';
import { NodeClock } from '../base/env/node-clock.ts';
import { NodeTimers } from '../base/env/node-timers.ts';

const POLL_MS = 5;
const clock = new NodeClock();
const timers = new NodeTimers({ keepProcess: true });

/**
 * Polls in real time until nothing is missing.
 *
 * @param failure begins the message of the error after `timeoutMs`
 * @param missing says what is still missing; undefined ends the wait
 */
export async function waitUntil(
  failure: string,
  timeoutMs: number,
  missing: (leftMs: number) => string | undefined | Promise<string | undefined>,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  for (;;) {
    const reason = await missing(deadlineMs - clock.monotonicMs());
    if (reason === undefined) return;
    if (clock.monotonicMs() >= deadlineMs) {
      throw new Error(`${failure} within ${timeoutMs} ms: ${reason}`);
    }
    await delay(POLL_MS, timers);
  }
}
