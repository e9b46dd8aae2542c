import { expect, test } from 'vitest';
import { BrokerChannels } from '../../../../src/client/cluster/broker-channels.ts';
import { ClusterMetadata } from '../../../../src/client/cluster/cluster-metadata.ts';
import { LeaderCalls } from '../../../../src/client/cluster/leader-calls.ts';
import { OffsetLookup } from '../../../../src/client/consumer/offset-lookup.ts';
import { brokerWorld } from '../../../support/client-world.ts';

const options = { readCommitted: false, timeoutMs: 2000 };

async function setUp() {
  const world = await brokerWorld();
  const { cluster, env, wire } = world;
  const settings = { bootstrap: cluster.addresses, tls: undefined };
  const channels = new BrokerChannels(settings, env, wire);
  const metadata = new ClusterMetadata({ requestTimeoutMs: 2000, maxAgeMs: 60_000 }, env, channels);
  const lookup = new OffsetLookup(new LeaderCalls(env, channels, metadata), metadata);
  return { ...world, lookup, metadata };
}

const both = [
  { topic: 'orders', partition: 1 },
  { topic: 'orders', partition: 0 },
];

test('offsets come in the order of the partitions, in one call', async () => {
  const { cluster, lookup, run, wire } = await setUp();
  await cluster.addTopic('orders', 2);
  await cluster.fill('orders', 0, 4);
  await cluster.deleteRecords('orders', 0, 3);
  await cluster.fill('orders', 1, 9);
  expect(await run(lookup.find(both, 'earliest', options))).toEqual([0, 3]);
  expect(await run(lookup.find(both, 'latest', options))).toEqual([9, 4]);
  expect(wire.calls).toEqual(['ListOffsets', 'ListOffsets']);
});

test('an offset that is given needs no call', async () => {
  const { lookup, run, wire } = await setUp();
  expect(await run(lookup.find(both, { offset: 5 }, options))).toEqual([5, 5]);
  expect(wire.calls).toEqual([]);
});

test('a time that no record has stands for the end', async () => {
  const { cluster, lookup, run } = await setUp();
  await cluster.addTopic('orders', 2);
  await cluster.fill('orders', 1, 9);
  expect(await run(lookup.find(both, { timestampMs: 1 }, options))).toEqual([9, 0]);
});

test('partitions that cannot be asked now are asked again', async () => {
  const { cluster, lookup, run, pass } = await setUp();
  const finding = lookup.find(both, 'latest', options);
  await pass(200);
  await cluster.addTopic('orders', 2);
  expect(await run(finding)).toEqual([0, 0]);
});

test('a topic that was made anew is found anew before it answers', async () => {
  const { cluster, lookup, metadata, run } = await setUp();
  await cluster.addTopic('orders', 2);
  await run(metadata.load('orders', { timeoutMs: 2000 }));
  const { topicId } = await cluster.addTopic('orders', 2);
  expect(await run(lookup.find(both, 'latest', options))).toEqual([0, 0]);
  expect(metadata.topic('orders').topicId).toBe(topicId);
});

test('a reader gets no offsets of a namesake of its topic', async () => {
  const { cluster, lookup, metadata, run } = await setUp();
  const { topicId } = await cluster.addTopic('orders', 2);
  await run(metadata.load('orders', { timeoutMs: 2000 }));
  const pinned = both.map((place) => ({ ...place, topicId }));
  expect(await run(lookup.findSome(pinned, 'latest', options))).toEqual([0, 0]);
  await cluster.addTopic('orders', 2);
  await expect(run(lookup.findSome(pinned, 'latest', options))).rejects.toThrow('made anew');
});

test('when the time is up the error names the partition', async () => {
  const { lookup, run, elapsedMs } = await setUp();
  const finding = run(lookup.find(both, 'latest', options));
  await expect(finding).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' });
  await expect(finding).rejects.toThrow('offset of orders-1: ');
  expect(elapsedMs()).toBeLessThan(2100);
});

test('a partition that does not exist is given up after some seconds', async () => {
  const { cluster, lookup, run, elapsedMs } = await setUp();
  await cluster.addTopic('orders', 1);
  const finding = run(lookup.find(both, 'latest', { ...options, timeoutMs: 60_000 }));
  await expect(finding).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' });
  await expect(finding).rejects.toThrow('offset of orders-1: ');
  expect(elapsedMs()).toBeGreaterThan(2500);
  expect(elapsedMs()).toBeLessThan(5000);
});

test('an answer that shows that the metadata is old has it refreshed', async () => {
  const { cluster, lookup, metadata, run } = await setUp();
  await cluster.addTopic('orders', 2);
  await run(metadata.refresh('orders'));
  await cluster.addTopic('orders', 1);
  await run(lookup.find(both, 'latest', options)).catch(() => {});
  expect(metadata.topic('orders')!.partitions).toHaveLength(1);
});
