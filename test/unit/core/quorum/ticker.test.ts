import { expect, test } from 'vitest';
import { Ticker } from '../../../../src/core/quorum/ticker.ts';
import { Scheduler } from '../../../simulation/env/scheduler.ts';
import { SimulatedMachine } from '../../../simulation/env/simulated-env.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';

/** Ticks of 100 ms. `times` has the time of each in whole ticks, negative if it was late. */
function ticking(ticksAtOnce: number) {
  const scheduler = new Scheduler(new SimulatedRandom(1));
  const machine = new SimulatedMachine({ seed: 1, name: 'here', scheduler });
  const node = { ticksAtOnce };
  const times: number[] = [];
  const ticker = new Ticker(100, machine.env, {
    ticksAtOnce: () => node.ticksAtOnce,
    tick: (isLate) => times.push(Math.round(scheduler.nowMs / 100) * (isLate ? -1 : 1)),
  });
  ticker.plan();
  return { scheduler, machine, node, times, ticker };
}

test('the ticks of a sleep come together at its end', async () => {
  const { scheduler, times } = ticking(3);
  await scheduler.run(650);
  expect(times).toEqual([3, 3, 3, 6, 6, 6]);
});

test('an event gets the ticks before it, and may shorten the sleep without moving the ticks', async () => {
  const { scheduler, times, ticker, node } = ticking(5);
  await scheduler.run(240);
  ticker.catchUp();
  expect(times).toEqual([2, 2]);
  node.ticksAtOnce = 1;
  ticker.plan();
  await scheduler.run(420);
  expect(times).toEqual([2, 2, 3, 4]);
});

test('a process that stood still counts only the ticks of one sleep', async () => {
  const { scheduler, machine, times, ticker } = ticking(3);
  machine.pause();
  await scheduler.run(5_000);
  ticker.catchUp();
  machine.resume();
  await scheduler.run(5_100);
  expect(times).toEqual([50, 50, -50]);
});

test('no tick comes while none is needed, or after the end', async () => {
  const { scheduler, times, ticker, node } = ticking(0);
  await scheduler.run(1_000);
  node.ticksAtOnce = 1;
  ticker.plan();
  await scheduler.run(1_150);
  ticker.cancel();
  await scheduler.run(2_000);
  expect(times).toEqual([11]);
});
