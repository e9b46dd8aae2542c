import { expect, test } from 'vitest';
import { onceEvery } from '../../../../src/base/telemetry/once-every.ts';

test('each key is due once in the interval, however often it is asked', () => {
  let nowMs = 0;
  const isDue = onceEvery(10, { monotonicMs: () => nowMs, wallMs: () => 0 });
  expect([isDue(), isDue(), isDue('other')]).toEqual([true, false, true]);
  nowMs = 9;
  expect(isDue()).toBe(false);
  nowMs = 10;
  expect([isDue(), isDue()]).toEqual([true, false]);
});
