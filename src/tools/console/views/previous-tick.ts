import { nextCronTime } from '../../../base/codec/cron.ts';
import type { RepeatRule } from '../../../client/api/producer.ts';

const MAX_GAP_MS = 400 * 86_400_000;

/** When a rule was last due before `dueMs`. Undefined if that is more than 400 days earlier. */
export function previousTickMs(
  { cron = '', timeZone = '', everyMs }: RepeatRule,
  dueMs: number,
): number | undefined {
  if (everyMs !== undefined) return dueMs - everyMs;
  // A binary search, since cron only looks ahead. Ticks are at least a second apart.
  let previous: number | undefined;
  for (let [low, high] = [dueMs - MAX_GAP_MS, dueMs]; high - low >= 1_000;) {
    const middle = Math.floor((low + high) / 2);
    const next = nextCronTime(cron, timeZone, middle);
    if (typeof next === 'number' && next > middle && next < dueMs) [previous, low] = [next, next];
    else high = middle;
  }
  return previous;
}
