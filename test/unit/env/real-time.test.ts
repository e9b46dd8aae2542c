import { afterEach, expect, test, vi } from 'vitest';
import { areTimersFake, isInTestRunner, realTime } from '../../../src/env/real-time.ts';

afterEach(() => {
  vi.useRealTimers();
});

const ANEW = '../../../src/env/real-time.ts?under-fakes';

/** The module as it is when it is first imported under fake timers. */
const importAnew = (): Promise<typeof import('../../../src/env/real-time.ts')> => import(ANEW);

test.each(['before', 'after'])('time passes under fakes that come %s the import', async (when) => {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'setImmediate', 'performance'],
  });
  const time = when === 'before' ? (await importAnew()).realTime : realTime;
  expect(time === realTime).toBe(when === 'after');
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

test('fakes and the runner are recognized', () => {
  expect([isInTestRunner(), areTimersFake()]).toEqual([true, false]);
  vi.useFakeTimers();
  expect(areTimersFake()).toBe(true);
});
