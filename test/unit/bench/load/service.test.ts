import { expect, test } from 'vitest';
import type { LoadJob } from '../../../../bench/load/job.ts';
import { runService } from '../../../../bench/load/service.ts';
import { Arrivals, orderEvent } from '../../../../bench/load/service-events.ts';

const job = {
  clients: 1,
  partitions: 1,
  outstandingRecords: 20,
  batchRecords: 5,
  ratePerSecond: 10,
  warmupSeconds: 0.3,
  seconds: 1,
} as LoadJob;

const MEMORY = new URL('./memory-service.ts', import.meta.url);

test('the latency is measured at no more than the given rate, without the warm-up', async () => {
  const { steadyRate, endToEnd } = await runService(MEMORY, { ...job, server: 'sound' });
  expect(steadyRate).toBeLessThanOrEqual(10);
  expect(endToEnd.count).toBe(Math.floor(steadyRate * 0.6) - Math.floor(steadyRate * 0.1));
});

test.each([
  ['lost', /1 events were not handled|came when 7 was next/],
  ['doubled', /event 7 came when 10007 was next/],
  ['uncommitted', /2 events were not committed/],
  ['refused', /the disk is full/],
])('a run fails if an event is %s', async (server, message) => {
  await expect(runService(MEMORY, { ...job, server }, 1_000)).rejects.toThrow(message);
});

test('an event must not overtake another of its key', () => {
  expect(() => new Arrivals().add(10_007)).toThrow('event 10007 came when 7 was next');
});

test('an event has about 300 B', () => {
  expect(JSON.stringify(orderEvent(123_456, 0)).length).toBeCloseTo(300, -1.5);
});
