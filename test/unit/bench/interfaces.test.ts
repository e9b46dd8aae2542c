import { expect, test } from 'vitest';
import { byCalls } from '../../../bench/interfaces/by-calls.ts';
import { byClient } from '../../../bench/interfaces/by-client.ts';
import { byCommand } from '../../../bench/interfaces/by-command.ts';
import { byKafkajs } from '../../../bench/interfaces/by-kafkajs.ts';
import { INTERFACE_SCENARIOS, interfaceMeasurement } from '../../../bench/interfaces/scenarios.ts';
import { inCalls } from '../../../bench/interfaces/work.ts';

test.each([
  ['varve', byClient],
  ['varve-command', byCommand],
  ['varve-grpc', byCalls],
  ['varve-kafkajs', byKafkajs],
])('%s has the works that it is measured in, and no others', (system, works) => {
  const measured = INTERFACE_SCENARIOS.filter(({ systems }) => systems.includes(system));
  expect(Object.keys(works).sort()).toEqual(measured.map(({ work }) => work).sort());
});

test('calls have each item once', async () => {
  const items = Array.from({ length: 2_750 }, (_, at) => at);
  const sent = [];
  expect(await inCalls(items, async (some) => sent.push(...some))).toBe(items.length);
  expect(sent).toEqual(items);
});

test('a figure is the CPU time for one operation', () => {
  const cost = { operations: 1_000, seconds: 9, clientCpuSeconds: 2, nodeCpuSeconds: 0.5 };
  const { metrics } = interfaceMeasurement([{ ...cost, input: 'small' }]);
  expect(metrics.map(({ name, value }) => [name, value])).toEqual([
    ['small_node', 500],
    ['small_client', 2_000],
    ['small_both', 2_500],
  ]);
});
