import { afterEach, expect, test, vi } from 'vitest';
import { areTimersFake, timePastFakes } from '../../../src/testing/fake-timers.ts';

afterEach(() => {
  vi.useRealTimers();
});

test.each(['before', 'after'])('time passes under fakes that come %s the import', async (when) => {
  const early = timePastFakes();
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'setImmediate', 'performance'],
  });
  const time = when === 'before' ? timePastFakes() : early;
  const beganMs = time.monotonicMs();
  const cleared = vi.fn();
  time.clearTimeout(time.setTimeout(cleared, 1));
  for (const soon of [time.setImmediate, time.nextTick, time.queueMicrotask]) {
    await new Promise<void>((resolve) => soon(resolve));
  }
  let ticks = 0;
  const interval = time.setInterval(() => ticks++, 1);
  while (ticks < 2) await new Promise<void>((resolve) => time.setTimeout(resolve, 2));
  time.clearInterval(interval);
  expect(cleared).not.toHaveBeenCalled();
  expect(time.monotonicMs()).toBeGreaterThan(beganMs);
});

test('fakes are recognized', () => {
  expect(areTimersFake()).toBe(false);
  vi.useFakeTimers();
  expect(areTimersFake()).toBe(true);
});
