import { expect, test } from 'vitest';
import { refuse } from '../../../../src/base/model/refusal.ts';
import { ShardHost } from '../../../../src/core/coordinator/shard-host.ts';
import { failure } from '../../../support/api-failure.ts';
import { largeBudget, MemoryPartition, texts } from './memory-partition.ts';

/**
 * A coordinator that knows nothing of groups. Key "b" is in partition 0, which this broker leads;
 * "a" is in 1.
 */
function hostOfNotes(refusal?) {
  const led = Object.assign(new MemoryPartition(), { isLed: true });
  const created = [];
  const ended = [];
  let topic;
  const host = new ShardHost(
    {
      topic: {
        name: '__notes',
        keeps: 'notes',
        partitionCount: 2,
        replicationFactor: 1,
        segmentBytes: 1024,
      },
      shard: texts,
      commitTimeoutMs: 5,
      open: (runtime, _, index) => ({ runtime, end: () => ended.push(index) }),
    },
    {
      clock: { wallMs: () => 7, monotonicMs: () => 0 },
      timers: { after: () => ({ cancel() {} }), nextTurn: setImmediate },
      partition: (index) => (index === 0 ? led : undefined),
      stateBudget: largeBudget(),
      topic: () => topic,
      createTopic: async (wanted) => {
        created.push(wanted);
        await null;
        if (refusal !== undefined) return refusal;
        const configs = new Map(Object.entries(wanted.configs));
        topic = { configs, partitions: [{ leader: 1 }, { leader: 2 }] };
      },
    },
  );
  return { host, led, created, ended };
}

test('the first requests create one compacted topic, and each key finds its leader', async () => {
  const { host, created } = hostOfNotes();
  expect(await failure(host.shardOf('b'))).toMatch(/^NOT_COORDINATOR/);
  expect(await Promise.all([host.find('b'), host.find('a')])).toEqual([1, 2]);
  expect(created).toMatchObject([
    { name: '__notes', configs: { 'cleanup.policy': 'compact', durability: 'durable' } },
  ]);
  expect(await failure(host.shardOf('a'))).toMatch(/^NOT_COORDINATOR/);
});

test('a refusal of the topic reaches the client, and the next request asks again', async () => {
  const { host, created } = hostOfNotes(refuse('INVALID_REPLICATION_FACTOR', 'too few brokers'));
  expect(await failure(host.find('b'))).toBe('COORDINATOR_NOT_AVAILABLE: __notes: too few brokers');
  await failure(host.find('b'));
  expect(created).toHaveLength(2);
});

test('a shard ends with the leadership, and the next one starts from the log', async () => {
  const { host, led, ended } = hostOfNotes();
  await host.find('b');
  const first = await host.shardOf('b');
  first.runtime.append(['kept']);
  await led.commit();
  await led.resign();
  expect([ended, host.loaded]).toEqual([[0], []]);

  const [second] = await host.all();
  expect(second).not.toBe(first);
  expect(second.runtime.committed).toBe('kept');
  host.stop();
  expect(ended).toEqual([0, 0]);
  expect(await failure(host.shardAt(0))).toMatch(/^NOT_COORDINATOR/);
});
