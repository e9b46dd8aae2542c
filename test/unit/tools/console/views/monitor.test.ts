import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

test('rates and lag follow the traffic', async () => {
  const { call, send, make, pass } = await consoleWorld();
  await make('resetOffsets', { group: 'g', topic: 't', to: 'earliest' });
  await pass(10_000);
  await send(500);
  await pass(12_000);
  const [, rates] = (await call('topic', { topic: 't' })).rates;
  expect(Math.max(...rates.map(Number))).toBeCloseTo(100, -1);
  expect(rates.at(-1)).toBe(0);
  const [, lags] = (await call('group', { group: 'g' })).lags;
  expect([lags[0], lags.at(-1)]).toEqual([0, 500]);
});

test('more groups than fit into one sample take turns', async () => {
  const { call, send, make, pass } = await consoleWorld();
  for (let n = 0; n < 55; n++)
    await make('resetOffsets', { group: `g${n}`, topic: 't', to: 'earliest' });
  await send(4);
  await pass(13_000);
  expect((await call('groups', {})).groups.map(({ lag }) => lag)).toEqual(Array(55).fill(4));
});

test('a lag that lacks partitions says so, and leaves a gap in its chart', async () => {
  const { call, send, make, pass, cluster } = await consoleWorld([1, 2, 3]);
  await make('resetOffsets', { group: 'g', topic: 't', to: 'earliest' });
  await send(30);
  await make('reassign', { topic: 't', partition: 0, replicaIds: [3] });
  await pass(6_000);
  cluster.crash(3);
  await pass(20_000);
  const { lag, missing, lags } = await call('group', { group: 'g' });
  expect({ lag, missing, last: lags[1].at(-1) }).toEqual({ lag: 20, missing: 1, last: null });
});
