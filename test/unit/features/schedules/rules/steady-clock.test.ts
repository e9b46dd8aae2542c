import { expect, test } from 'vitest';
import {
  PROBATION_MS,
  SteadyClock,
} from '../../../../../src/features/schedules/rules/steady-clock.ts';

const WALL_MS = 1e9;

/** Reads a clock that is off by so much at these monotonic times, and gives both ends as errors. */
function errorsOf(...readings: [monotonicMs: number, offMs: number][]): number[][] {
  const clock = new SteadyClock(WALL_MS, 0);
  return readings.map(([ms, offMs]) => {
    const { earliestMs, latestMs } = clock.now(WALL_MS + ms + offMs, ms);
    return [earliestMs - WALL_MS - ms, latestMs - WALL_MS - ms];
  });
}

test('small steps count at once', () => {
  expect(errorsOf([1, 900], [2, 1_800])).toEqual([
    [900, 900],
    [1_800, 1_800],
  ]);
});

test.each([5_000, -5_000])(
  'a jump by %i ms counts when it has lasted, and not if it is taken back',
  (ms) => {
    const unsure = [Math.min(0, ms), Math.max(0, ms)];
    expect(errorsOf([0, ms], [PROBATION_MS - 1, ms], [PROBATION_MS, ms])).toEqual([
      unsure,
      unsure,
      [ms, ms],
    ]);
    expect(errorsOf([0, ms], [10, 0], [PROBATION_MS, ms])).toEqual([unsure, [0, 0], unsure]);
  },
);

test('a further jump begins the wait again', () => {
  expect(errorsOf([0, 5_000], [PROBATION_MS, 50_000]).at(-1)).toEqual([0, 50_000]);
});
