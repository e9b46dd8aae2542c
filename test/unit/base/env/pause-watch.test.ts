import { expect, test } from 'vitest';
import { PauseWatch, stretchedSessionMs } from '../../../../src/base/env/pause-watch.ts';
import { simulatedEnv } from '../../../simulation/env/simulated-env.ts';

function watched() {
  const machine = simulatedEnv({ seed: 1 });
  const watch = new PauseWatch(1_500, machine.env);
  const pass = (ms: number) => machine.scheduler.run(machine.scheduler.nowMs + ms);
  const pause = async (ms: number): Promise<number> => {
    machine.pause();
    await pass(ms);
    machine.resume();
    const { factor } = watch;
    await pass(1);
    return factor;
  };
  return { watch, pass, pause };
}

test('a session is three pauses long, between one and four configured sessions', () => {
  const sessions = [0, 500, 1_000, 2_000, 5_000].map((ms) => stretchedSessionMs(1_500, ms));
  expect(sessions).toEqual([1_500, 1_500, 3_000, 6_000, 6_000]);
});

test('pauses of start-up, short ones and very long ones change nothing', async () => {
  const { watch, pause } = watched();
  expect(await pause(3_000)).toBe(1);
  watch.start();
  expect([await pause(499), await pause(7_000), watch.pauseMs]).toEqual([1, 1, 0]);
});

test('a pause counts at once, and for five minutes', async () => {
  const { watch, pass, pause } = watched();
  watch.start();
  expect(await pause(3_000)).toBe(4);
  await pass(200_000);
  expect(await pause(1_500)).toBe(4);
  await pass(200_000);
  expect(Math.floor(watch.factor)).toBe(2);
  await pass(101_000);
  expect(watch.factor).toBe(1);
});
