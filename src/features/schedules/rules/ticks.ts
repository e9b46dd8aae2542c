import { nextCronTime } from '../../../base/codec/cron.ts';
import { ruleMistake } from '../../../base/codec/schedule-input.ts';
import { MAX_SCHEDULE_MS, MIN_EVERY_MS } from '../../../base/rpc/api/schedule-service.ts';
import type { Repeat, ScheduleEntry } from '../../../base/rpc/generated/varve/v1/schedule.ts';
import { ID_HEADER, LATEST_HEADER, TICK_HEADER } from '../../../core/records/tick-headers.ts';
import { type Body, type Rule, ruleOf, TICK_DIGITS, tickText } from './stored-records.ts';

const END_MS = 10 ** TICK_DIGITS;
/** The clocks of two leaders differ by less. */
const SKEW_MS = 86_400_000;

/** How an id repeats now. */
export interface Standing {
  readonly rule: Rule;
  readonly tickMs: number;
}

/**
 * The tick that follows the one at `tickMs`, or else why there is none. It lies after `nowMs`, so
 * one late tick stands for all that were missed. It lies after `tickMs` whatever the clock says.
 */
export function nextTick(repeat: Repeat, tickMs: number, nowMs: number): number | string {
  const { cron, timeZone, everyMs } = repeat;
  const afterMs = Math.max(tickMs, nowMs);
  const nextMs =
    cron === ''
      ? afterMs + everyMs - ((afterMs - tickMs) % everyMs)
      : nextCronTime(cron, timeZone, afterMs);
  if (typeof nextMs === 'string' || (nextMs > afterMs && nextMs < END_MS)) return nextMs;
  return `the rule has no tick between the time ${afterMs} and the year 2286`;
}

/** The tick with which a repeating entry is stored, or else why it is refused. */
export function firstTick(
  entry: ScheduleEntry,
  standing: Standing | undefined,
  nowMs: number,
): number | string {
  const repeat = entry.repeat!;
  // A program may declare its stored rule again, and a restore brings one with its next tick.
  const isNew = entry.atMs === 0 && standing?.rule !== ruleOf(repeat);
  const mistake = isNew ? ruleMistake(repeat) : undefined;
  const nextMs = faultOf(entry, repeat) ?? mistake ?? nextTick(repeat, nowMs, nowMs);
  if (typeof nextMs === 'string') return nextMs;
  const freshMs = entry.atMs || nextMs;
  if (standing === undefined) return freshMs;
  // A new rule does not take away a tick that is owed.
  if (standing.rule !== ruleOf(repeat)) return standing.tickMs <= nowMs ? standing.tickMs : freshMs;
  if (standing.tickMs <= nextMs) return standing.tickMs;
  // Only a clock that was far ahead, or a given first tick, leaves one beyond this.
  const latestMs = nextTick(repeat, nowMs + SKEW_MS, nowMs);
  return typeof latestMs === 'number' && standing.tickMs > latestMs ? freshMs : standing.tickMs;
}

function faultOf({ atMs, delayMs }: ScheduleEntry, repeat: Repeat): string | null {
  const { cron, timeZone, everyMs } = repeat;
  if (delayMs > 0) return `delay_ms is ${delayMs}; with repeat, give the first tick as at_ms`;
  if (atMs < 0 || atMs >= END_MS) return `at_ms is ${atMs}; give 0, or a time before the year 2286`;
  if ((cron === '') === (everyMs === 0))
    return 'a repeat needs either cron or every_ms, and not both';
  if (cron !== '') return null;
  if (timeZone !== '') return 'a time zone goes with cron, and not with every_ms';
  if (everyMs >= MIN_EVERY_MS && everyMs <= MAX_SCHEDULE_MS) return null;
  return `every_ms is ${everyMs}; it must be from ${MIN_EVERY_MS} to ${MAX_SCHEDULE_MS}, which is 366 days`;
}

/** The record of a tick. The headers of another tick, which a copy of one has, give way. */
export const tickBody = (
  { id, key, value, headers, repeat }: ScheduleEntry,
  tickMs: number,
  topicId: string,
): Body => ({
  key,
  value,
  headers: [
    ...headers.filter((header) => ![LATEST_HEADER, ID_HEADER, TICK_HEADER].includes(header.key)),
    ...(repeat?.latestOnly ? [{ key: LATEST_HEADER, value: Buffer.from(topicId) }] : []),
    { key: ID_HEADER, value: Buffer.from(id) },
    { key: TICK_HEADER, value: Buffer.from(tickText(tickMs)) },
  ],
});
