import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { ReadThrottle } from '../../../../src/features/tiers/read-throttle.ts';
import { SimulatedMachine } from '../../../simulation/env/simulated-env.ts';

const MIB = 2 ** 20;

/** Sixteen readers load from a bucket that is 30 ms away, on virtual time. */
async function mibPerSecond({ fixed = 0, turnMs = 0, uploads = 0 }) {
  const { env, scheduler } = new SimulatedMachine({ seed: 1 });
  const after = (ms, run) => env.timers.after(ms, run);
  const nextTurn = (run) => (turnMs > 0 ? after(turnMs, run) : env.timers.nextTurn(run));
  const throttle = new ReadThrottle(env.clock, { after, nextTurn });
  throttle.setRate(fixed * MIB);
  const upload = () => {
    throttle.uploaded(uploads * MIB);
    after(1_000, upload);
  };
  upload();
  await scheduler.run(scheduler.nowMs + 100_000);
  let loaded = 0;
  const read = async () => {
    for (; ; loaded += 2) await throttle.run(2 * MIB, () => delay(30, env.timers));
  };
  for (let reader = 0; reader < 16; reader++) void read();
  await scheduler.run(scheduler.nowMs + 10_000);
  return loaded / 10;
}

test.for([
  ['an idle broker loads as fast as the bucket answers', {}, 1_000],
  ['a busy one slows down', { turnMs: 5 }, 25],
  ['but gains on its uploads', { turnMs: 5, uploads: 40 }, 105],
  ['a fixed rate holds for a busy one', { turnMs: 5, fixed: 100 }, 100],
  ['and for an idle one', { fixed: 10, uploads: 40 }, 10],
])('%s', async ([, load, rate]) => {
  expect(Math.abs((await mibPerSecond(load)) / rate - 1)).toBeLessThan(0.1);
});
