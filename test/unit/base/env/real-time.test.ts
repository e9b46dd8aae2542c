import { expect, onTestFinished, test, vi } from 'vitest';
import { doTimersRun } from '../../../../src/base/env/real-time.ts';

test('a timer that fires shortly after a pause of the process is not taken for a fake', async () => {
  const real = setTimeout;
  vi.stubGlobal('setTimeout', (fn) =>
    queueMicrotask(() => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
      real(fn, 10);
    }),
  );
  onTestFinished(() => vi.unstubAllGlobals());
  expect(await doTimersRun()).toBe(true);
});

test('timers that stand still are', async () => {
  vi.stubGlobal('setTimeout', () => {});
  onTestFinished(() => vi.unstubAllGlobals());
  expect(await doTimersRun()).toBe(false);
});
