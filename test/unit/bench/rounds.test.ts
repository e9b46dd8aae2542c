import { expect, test } from 'vitest';
import { inRounds } from '../../../bench/rounds.ts';

test('rounds alternate their order, and give each system its median without its failed rounds', async () => {
  const values = { varve: [9, 1, 4], nats: [7, undefined, 7] };
  const order = [];
  const outcomes = await inRounds(['varve', 'nats'], 3, async (systems) =>
    systems.flatMap((system) => {
      order.push(system);
      const value = values[system].shift();
      if (value === undefined) return [];
      const measurement = {
        metrics: [{ name: 'p50', value, unit: 'ms' }],
        records: 10,
        seconds: 2,
      };
      return [{ scenario: 's', system, mode: 'fsync', measurement, load: [order.length, value] }];
    }),
  );
  expect(order).toEqual(['varve', 'nats', 'nats', 'varve', 'varve', 'nats']);
  expect(outcomes).toMatchObject([
    {
      system: 'varve',
      measurement: { metrics: [{ value: 4, range: [1, 9] }], records: 30 },
      load: [1, 4],
    },
    { system: 'nats', rounds: 2, measurement: { metrics: [{ value: 7 }], seconds: 4 } },
  ]);
});

test('a figure that only one of three rounds has is left out', async () => {
  const names = [['low', 'middle', 'high'], ['low', 'middle'], ['low']];
  const [outcome] = await inRounds(['varve'], 3, async () => [
    { load: [], measurement: { metrics: names.shift().map((name) => ({ name, value: 1 })) } },
  ]);
  expect(outcome.measurement.metrics.map(({ name }) => name)).toEqual(['low', 'middle']);
});
