import { expect, test } from 'vitest';
import { StallWatch } from '../../../../../src/core/log/disk/stall-watch.ts';
import { simulatedEnv } from '../../../../simulation/env/simulated-env.ts';

test('what takes too long counts until it is over', async () => {
  const { env, scheduler } = simulatedEnv({ seed: 1 });
  const told = [];
  const watch = new StallWatch(env.timers, 100, (ms) => told.push(ms));
  const pass = (ms) =>
    scheduler.complete(new Promise((resolve) => env.timers.after(ms, () => resolve())));
  const ends = [watch.begin(), watch.begin()];
  watch.begin()();
  await pass(99);
  expect([watch.isStalled, told]).toEqual([false, []]);
  await pass(10);
  expect([watch.isStalled, told]).toEqual([true, [100, 100]]);
  ends[0]();
  expect(watch.isStalled).toBe(true);
  ends[1]();
  expect(watch.isStalled).toBe(false);
});
