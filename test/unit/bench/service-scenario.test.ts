import { expect, test } from 'vitest';
import { atOneRate, withCpuPerEvent } from '../../../bench/service-scenario.ts';
import type { Measurement, Metric } from '../../../bench/system.ts';

const measurementOf = (...metrics: Metric[]): Measurement => ({
  metrics,
  records: 1e5,
  seconds: 2,
});

/**
 * A system is half its own rate, or 0 if it fails. Returns the measurements that were made, and
 * those that count.
 */
async function steadyRates(systems: readonly number[]) {
  const made: number[] = [];
  const outcomes = await atOneRate(systems, async (system, most) => {
    made.push(system);
    const value = Math.min(system, most);
    const measurement = measurementOf({ name: 'steady_rate', value, unit: 'events/s' });
    return system === 0 ? undefined : { system, value, measurement };
  });
  return { made, kept: outcomes.map(({ system, value }) => `${system} at ${value}`) };
}

test('with the slowest system first, each is measured once, at its rate', async () => {
  expect(await steadyRates([5, 9, 7])).toEqual({
    made: [5, 9, 7],
    kept: ['5 at 5', '9 at 5', '7 at 5'],
  });
});

test('those before the slowest are measured again, and one that fails sets no rate', async () => {
  expect(await steadyRates([9, 0, 5, 7])).toEqual({
    made: [9, 0, 5, 7, 9],
    kept: ['9 at 5', '5 at 5', '7 at 5'],
  });
});

test('a rate that is close to the lowest stands', async () => {
  expect((await steadyRates([102, 100])).kept).toEqual(['102 at 102', '100 at 100']);
});

test('the CPU time of an event is that of clients and servers, or unknown', () => {
  const client: Metric = { name: 'client_cpu', value: 0.5, unit: 'cores' };
  const server: Metric = { name: 'server_cpu', value: 1, unit: 'cores' };
  const sumOf = (...metrics: Metric[]) =>
    withCpuPerEvent(measurementOf(...metrics)).metrics.find(({ name }) => name === 'cpu_per_event');
  expect(sumOf(client, server)).toEqual({ name: 'cpu_per_event', value: 30, unit: 'µs' });
  expect(sumOf(client)).toBeUndefined();
});
