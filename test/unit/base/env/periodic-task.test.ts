import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { PeriodicTask } from '../../../../src/base/env/periodic-task.ts';
import { clientWorld } from '../../../support/client-world.ts';

async function open(options) {
  const { env, pass } = await clientWorld();
  const [starts, failures] = [[], []];
  const firstMs = env.clock.monotonicMs();
  const background = (name, work) => work.catch((error) => failures.push(`${name}: ${error}`));
  const task = new PeriodicTask(
    { ...env, background },
    {
      name: 'sweep',
      intervalMs: 1_000,
      ...options,
      run() {
        starts.push(Math.round((env.clock.monotonicMs() - firstMs) / 1_000));
        return options.run?.(env.timers);
      },
    },
  );
  return { task: task.start(), starts, failures, pass };
}

test('the pause begins when a run has ended, however often the task is started', async () => {
  const { task, starts, pass } = await open({ run: (timers) => delay(3_000, timers) });
  await pass(2_500);
  task.start();
  await pass(7_000);
  expect(starts).toEqual([1, 5, 9]);
});

test.for([
  () => Promise.reject('no'),
  () => {
    throw 'no';
  },
])('each failure is reported, and the task goes on', async (run) => {
  const { failures, pass } = await open({ run });
  await pass(2_500);
  expect(failures).toEqual(['sweep: no', 'sweep: no']);
});

test('a task that is not needed rests until it is started', async () => {
  let isNeeded = true;
  const { task, starts, pass } = await open({ isNeeded: () => isNeeded });
  isNeeded = false;
  await pass(3_000);
  isNeeded = true;
  await pass(2_000);
  task.start();
  await pass(1_500);
  expect(starts).toEqual([1, 6]);
});

test('a stop during a run is final, and the run can be awaited', async () => {
  const stopping = new AbortController();
  const run = (timers) => delay(2_000, timers);
  const { task, starts, pass } = await open({ run, signal: stopping.signal });
  await pass(1_500);
  stopping.abort();
  let isIdle = false;
  void task.whenIdle().then(() => (isIdle = true));
  await pass(1_000);
  expect(isIdle).toBe(false);
  await pass(1_000);
  task.start();
  await pass(5_000);
  expect([isIdle, starts]).toEqual([true, [1]]);
});
