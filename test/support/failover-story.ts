import { deepStrictEqual } from 'node:assert/strict';
import type * as testing from '../../src/testing/main.ts';

/**
 * Uses most timers of brokers and clients: a group works through a failover. Returns the records'
 * times.
 */
export async function failoverStory({ startCluster }: typeof testing): Promise<number[]> {
  const cluster = await startCluster({ topics: { orders: 1 } });
  const client = await cluster.connect();
  const producer = client.producer({ value: 'string' });
  const times = new Map<string | null, number>();
  const running = client
    .consumer({ group: 'g', topics: ['orders'], value: 'string', commitIntervalMs: 10 })
    .run(({ value, timestampMs }) => void times.set(value, timestampMs));
  await producer.send({ topic: 'orders', value: 'before' });
  await cluster.kill(await cluster.leaderOf('orders', 0));
  await producer.send({ topic: 'orders', value: 'after' });
  await cluster.caughtUp('g');
  await client.close();
  await running;
  await cluster.close();
  deepStrictEqual([...times.keys()], ['before', 'after']);
  return [...times.values()];
}
