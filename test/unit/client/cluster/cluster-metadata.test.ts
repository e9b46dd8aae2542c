import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { BrokerChannels } from '../../../../src/client/cluster/broker-channels.ts';
import { ClusterMetadata } from '../../../../src/client/cluster/cluster-metadata.ts';
import { brokerWorld } from '../../../support/client-world.ts';
import { hostOf } from '../../../support/server-cluster.ts';

async function setUp() {
  const world = await brokerWorld({ nodes: 2 });
  const { cluster, env, wire } = world;
  const settings = { bootstrap: cluster.addresses, tls: undefined };
  const channels = new BrokerChannels(settings, env, wire);
  const metadata = new ClusterMetadata({ requestTimeoutMs: 2000, maxAgeMs: 60_000 }, env, channels);
  return { ...world, channels, metadata };
}

const asked = ({ calls }) => calls.filter((call) => call === 'DescribeTopics').length;

test('who begins to use a topic at the same time shares a call, who begins later asks anew', async () => {
  const { cluster, metadata, run, wire } = await setUp();
  await cluster.addTopic('orders', 3);
  const load = () => metadata.load('orders', { timeoutMs: 1000 });
  const [first, second] = await run(Promise.all([load(), load(), load()]));
  expect(first).toBe(second);
  expect(first.partitions.map(({ leaderId }) => leaderId)).toEqual([1, 2, 1]);
  expect(first.topicIdBytes).toHaveLength(16);
  expect(asked(wire)).toBe(1);
  await cluster.addTopic('orders', 4);
  expect((await run(load())).partitions).toHaveLength(4);
  expect(asked(wire)).toBe(2);
});

test('a partition that the topic lacks is waited for, some seconds', async () => {
  const { cluster, metadata, run, pass, elapsedMs } = await setUp();
  await cluster.addTopic('orders', 2);
  const load = (partition: number) => metadata.load('orders', { timeoutMs: 60_000, partition });
  const loading = load(2);
  await pass(1000);
  await cluster.growTopic('orders', 3);
  expect((await run(loading)).partitions).toHaveLength(3);
  expect(elapsedMs()).toBeLessThan(2500);
  const startMs = elapsedMs();
  expect((await run(load(3))).partitions).toHaveLength(3);
  expect(elapsedMs() - startMs).toBeGreaterThan(2500);
  expect(elapsedMs() - startMs).toBeLessThan(5000);
});

test('what was known before does not stand in for an answer that does not come', async () => {
  const { cluster, metadata, run } = await setUp();
  await cluster.addTopic('orders');
  await run(metadata.refresh('orders'));
  for (const id of [1, 2]) await cluster.killNode(id);
  const loading = run(metadata.load('orders', { timeoutMs: 1000 }));
  await expect(loading).rejects.toMatchObject({ code: 'NETWORK_EXCEPTION' });
});

test('it also learns where the brokers are', async () => {
  const { cluster, channels, metadata, run } = await setUp();
  await cluster.addTopic('orders');
  await run(metadata.refresh('orders'));
  expect(channels.channelOf(2)).toBeDefined();
});

test('a topic that is not there is waited for, then told of by name', async () => {
  const { metadata, run, elapsedMs } = await setUp();
  const loading = run(metadata.load('orders', { timeoutMs: 60_000 }));
  await expect(loading).rejects.toThrow('topic "orders" does not exist in this cluster');
  expect(elapsedMs()).toBeGreaterThan(2500);
  expect(elapsedMs()).toBeLessThan(5000);
});

test('the caller’s time is kept to when no broker answers', async () => {
  const { cluster, metadata, run } = await setUp();
  for (const id of [1, 2]) await cluster.killNode(id);
  const loading = run(metadata.load('orders', { timeoutMs: 1000 }));
  await expect(loading).rejects.toMatchObject({ code: 'NETWORK_EXCEPTION' });
});

test('a signal ends the wait', async () => {
  const { metadata, run, pass } = await setUp();
  const controller = new AbortController();
  const { signal } = controller;
  const loading = metadata.load('orders', { timeoutMs: 60_000, signal });
  loading.catch(() => {});
  await pass(500);
  controller.abort(new Error('enough'));
  await expect(run(loading)).rejects.toThrow('enough');
});

test('what a broker says of a leader counts if it is the next one and can be reached', async () => {
  const { cluster, metadata, run } = await setUp();
  await cluster.addTopic('orders');
  await run(metadata.refresh('orders'));
  const learn = (leaderId: number, leaderEpoch: number) =>
    metadata.learnLeader('orders', 0, { leaderId, leaderEpoch });
  expect(learn(2, 0)).toBe(false);
  expect(learn(7, 1)).toBe(false);
  // These may hide a growth.
  expect([learn(1, 1), learn(2, 2)]).toEqual([false, false]);
  expect(learn(2, 1)).toBe(true);
  expect(metadata.topic('orders')!.partitions[0]).toEqual({ leaderId: 2, leaderEpoch: 1 });
  expect(metadata.learnLeader('other', 0, { leaderId: 2, leaderEpoch: 9 })).toBe(false);
});

test('an answer that is older than what is known does not put the leader back', async () => {
  const { cluster, metadata, run } = await setUp();
  await cluster.addTopic('orders');
  await run(metadata.refresh('orders'));
  metadata.learnLeader('orders', 0, { leaderId: 2, leaderEpoch: 1 });
  await run(metadata.refresh('orders'));
  expect(metadata.topic('orders')!.partitions[0]!.leaderId).toBe(2);
  // A topic made anew begins with epoch 0 again.
  await cluster.addTopic('orders');
  await run(metadata.refresh('orders'));
  expect(metadata.topic('orders')!.partitions[0]!.leaderId).toBe(1);
});

test('an answer with fewer partitions of the same topic is that of a broker that lags behind', async () => {
  const { cluster, metadata, run, wire, pass } = await setUp();
  await cluster.addTopic('orders', 2);
  cluster.servers.wires.cut(hostOf(1), hostOf(2));
  await cluster.growTopic('orders', 3);
  await run(metadata.refresh('orders'));
  wire.onCall = (_, nodeId) => {
    if (nodeId === 1) throw new ApiError(Errors.NETWORK_EXCEPTION);
  };
  await run(metadata.refresh('orders'));
  expect(metadata.errorOf('orders')).toBeUndefined();
  expect(metadata.topic('orders')?.partitions).toHaveLength(3);
  // Made anew it may well have fewer.
  await cluster.killNode(2);
  wire.onCall = () => {};
  await pass(2000);
  await cluster.addTopic('orders', 1);
  await run(metadata.refresh('orders'));
  expect(metadata.topic('orders')?.partitions).toHaveLength(1);
});

test('what is wanted just when an answer has come is asked for again', async () => {
  const { cluster, metadata, run, wire } = await setUp();
  await cluster.addTopic('orders');
  let again: Promise<void> | undefined;
  metadata.onChange(() => {
    again ??= Promise.resolve().then(() => metadata.refresh('orders'));
  });
  await run(metadata.refresh('orders'));
  await run(again!);
  expect(asked(wire)).toBe(2);
});

test('a topic that is gone is forgotten, and why is remembered', async () => {
  const { cluster, metadata, run } = await setUp();
  await cluster.addTopic('orders');
  await run(metadata.refresh('orders'));
  await cluster.removeTopic('orders');
  let told = 0;
  const unlisten = metadata.onChange(() => told++);
  await run(metadata.refresh('orders'));
  expect(metadata.topic('orders')).toBeUndefined();
  expect(metadata.errorOf('orders')?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  unlisten();
  await run(metadata.refresh('orders'));
  expect(told).toBe(1);
});

test('topics in use are kept fresh until that is stopped', async () => {
  const { cluster, metadata, wire, pass } = await setUp();
  await cluster.addTopic('orders');
  const stop = metadata.keepFresh(() => ['orders']);
  await pass(200_000);
  expect(asked(wire)).toBe(3);
  stop();
  await pass(400_000);
  expect(asked(wire)).toBe(3);
});

test('a doubt in a broker ends the call that waits for it, and another one is asked', async () => {
  const { cluster, metadata, run, pass } = await setUp();
  for (const name of ['a', 'b']) await cluster.addTopic(name);
  await run(metadata.refresh('a'));
  cluster.servers.wires.cut('clients', hostOf(1));
  void metadata.refresh('b');
  await pass(100);
  expect(metadata.topic('b')).toBeUndefined();
  void metadata.refresh('a', 1);
  await pass(100);
  expect(metadata.topic('b')).toBeDefined();
});
