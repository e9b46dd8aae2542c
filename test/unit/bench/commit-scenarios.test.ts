import { expect, test } from 'vitest';
import { commitMeasurement } from '../../../bench/commit-scenarios.ts';

test('the costs of a call are sums over the load and all servers', () => {
  const counts = { messages: 20, durableWrites: 0, cpuUs: 1_000 };
  const ofServer = { messages: 25, durableWrites: 10, cpuUs: 2_000 };
  const run = { records: 10, seconds: 2, fromUs: 0, ack: { count: 10 }, counts };
  const { metrics } = commitMeasurement(run, [ofServer, ofServer]);
  expect(Object.fromEntries(metrics.map(({ name, value }) => [name, value]))).toEqual({
    throughput: 5,
    messages_per_call: 7,
    durable_writes_per_call: 2,
    cpu_per_call: 500,
  });
});
