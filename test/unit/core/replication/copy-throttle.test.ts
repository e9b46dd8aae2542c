import { expect, test } from 'vitest';
import { CopyThrottle } from '../../../../src/core/replication/copy-throttle.ts';
import { Scheduler } from '../../../simulation/env/scheduler.ts';
import { SimulatedMachine } from '../../../simulation/env/simulated-env.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';

/** A throttle of 1,000 bytes a second, and what each follower has copied. */
function throttled() {
  const scheduler = new Scheduler(new SimulatedRandom(1));
  const { clock, timers } = new SimulatedMachine({ seed: 1, name: 'm', scheduler }).env;
  const throttle = new CopyThrottle(1_000, clock, timers);
  const copied = new Map();
  /** Copies `bytes` a turn for ever; a read takes `readMs`. */
  const follow = (name, bytes, readMs = 0) => {
    const turn = () => {
      copied.set(name, (copied.get(name) ?? 0) + bytes);
      const read = new Promise((resolve) => timers.after(readMs, () => resolve(bytes)));
      void read.then(() => throttle.queue(turn));
      return readMs === 0 ? bytes : read;
    };
    throttle.queue(turn);
  };
  const pass = (ms) => scheduler.run(scheduler.nowMs + ms);
  const total = () => [...copied.values()].reduce((sum, bytes) => sum + bytes, 0);
  return { throttle, copied, follow, pass, total };
}

test('all followers together stay at the rate, and each gets its share', async () => {
  const { copied, follow, pass, total } = throttled();
  follow('a', 100);
  follow('b', 100, 20);
  follow('c', 100);
  await pass(30_000);
  expect(total()).toBeLessThanOrEqual(30_300);
  expect(total()).toBeGreaterThan(28_000);
  for (const bytes of copied.values()) expect(bytes).toBeGreaterThan(9_000);
});

test('a pause is made up for by a tenth of a second at most', async () => {
  const { follow, pass, total } = throttled();
  await pass(60_000);
  follow('a', 10);
  await pass(1_000);
  expect(total()).toBeLessThanOrEqual(1_110);
});

test('who can send nothing in its turn holds up nobody', async () => {
  const { throttle, follow, pass, total } = throttled();
  for (let count = 0; count < 5_000; count++) throttle.queue(() => 0);
  follow('a', 100);
  await pass(1_000);
  expect(total()).toBeGreaterThan(800);
});
