import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { noMetrics } from '../../../../src/base/telemetry/no-metrics.ts';
import { Bucket } from '../../../../src/features/tiers/bucket.ts';
import { SimulatedMachine } from '../../../simulation/env/simulated-env.ts';

test.for([
  ['goes on while bytes arrive', 10_000, 1],
  ['ends when they stop', 50_000, 'the bucket has not answered for 20 s'],
])('a read %s', async ([, pauseMs, outcome]) => {
  const { env, scheduler } = new SimulatedMachine({ seed: 1 });
  async function get(_, { onData }) {
    for (let piece = 0; piece < 10; piece++) {
      onData();
      await delay(pauseMs, env.timers);
    }
    return new Uint8Array(1);
  }
  const read = new Bucket({ get }, env.timers, noMetrics).read('x', ({ length }) => length, {
    start: 0,
    length: 1,
  });
  expect(await scheduler.complete(read.catch(({ message }) => message))).toBe(outcome);
});
