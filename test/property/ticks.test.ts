import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ruleOf } from '../../src/features/schedules/rules/stored-records.ts';
import { firstTick, nextTick } from '../../src/features/schedules/rules/ticks.ts';

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];
const START_MS = Date.parse('2027-01-01T00:00Z');

/** Each with the days on which its clocks change. */
const ZONES = {
  'Europe/Berlin': ['2027-03-28', '2027-10-31'],
  'America/New_York': ['2027-03-14', '2027-11-07'],
  'America/Santiago': ['2027-04-04', '2027-09-05'],
  'Australia/Lord_Howe': ['2027-04-04', '2027-10-03'],
};
const change = fc.constantFrom(
  ...Object.entries(ZONES).flatMap(([timeZone, days]) => days.map((day) => ({ timeZone, day }))),
);

test('a daily time ticks once on each local day, however late or early the leaders are', async () => {
  const time = fc.tuple(fc.constantFrom(0, 15, 30, 59), fc.constantFrom(0, 1, 2, 3, 23));
  const skews = fc.array(fc.integer({ min: -HOUR_MS, max: 3 * HOUR_MS }), { minLength: 6 });
  await fc.assert(
    fc.property(change, time, skews, ({ timeZone, day }, [minute, hour], skewsMs) => {
      const repeat = { cron: `${minute} ${hour} * * *`, timeZone, everyMs: 0 };
      const local = new Intl.DateTimeFormat('en-CA', { timeZone });
      let tickMs = Date.parse(day) - 3 * DAY_MS;
      const days = [0, ...skewsMs].map((skewMs) => {
        tickMs = nextTick(repeat, tickMs, tickMs + skewMs) as number;
        return Date.parse(local.format(tickMs)) / DAY_MS;
      });
      expect(days).toEqual(days.map((_, at) => days[0] + at));
    }),
  );
});

const every = fc
  .integer({ min: 1_000, max: 30 * DAY_MS })
  .map((everyMs) => ({ cron: '', timeZone: '', everyMs }));

test('an interval keeps its phase, and goes on with the first tick that is still to come', async () => {
  await fc.assert(
    fc.property(every, fc.integer({ min: -DAY_MS, max: 99 * DAY_MS }), (repeat, lateMs) => {
      const sinceMs = (nextTick(repeat, START_MS, START_MS + lateMs) as number) - START_MS;
      expect(sinceMs % repeat.everyMs).toBe(0);
      expect(sinceMs).toBeGreaterThan(Math.max(0, lateMs));
      expect(sinceMs - repeat.everyMs).toBeLessThanOrEqual(Math.max(0, lateMs));
    }),
  );
});

test('the same rule leaves the tick as it is, overdue or not, unless the clock was days ahead', async () => {
  const cron = fc
    .constantFrom('* * * * * *', '30 2 * * *', '@monthly')
    .map((cron) => ({ cron, timeZone: '', everyMs: 0 }));
  await fc.assert(
    fc.property(
      fc.oneof(every, cron),
      fc.integer({ min: -DAY_MS, max: 99 * DAY_MS }),
      (repeat, laterMs) => {
        const entry = { id: 'a', cancel: false, atMs: 0, delayMs: -1, headers: [], repeat };
        const standingAt = (nowMs) => ({
          rule: ruleOf(repeat),
          tickMs: firstTick(entry, undefined, nowMs),
        });
        const standing = standingAt(START_MS);
        expect(firstTick(entry, standing, START_MS + laterMs)).toBe(standing.tickMs);
        expect(firstTick(entry, standingAt(START_MS + 99 * DAY_MS), START_MS)).toBe(
          standing.tickMs,
        );
      },
    ),
  );
});
