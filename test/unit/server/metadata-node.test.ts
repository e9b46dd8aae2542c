import { expect, test } from 'vitest';
import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { ServerCluster } from '../../support/server-cluster.ts';

test('three nodes are one cluster: each knows the topics that any of them was asked for', async () => {
  const cluster = await ServerCluster.started(1);
  for (const id of [1, 2, 3]) expect(await cluster.createTopic(id, `by-${id}`, 3)).toBe('ok');
  await cluster.pass(500);
  for (const id of [1, 2, 3]) {
    expect(await cluster.topics(id)).toEqual(['by-1', 'by-2', 'by-3']);
    expect((await cluster.leaders(id, 'by-2')).sort()).toEqual([1, 2, 3]);
  }
  const clusterIds = [...cluster.nodes.values()].map(({ server }) => server!.clusterId);
  expect(new Set(clusterIds).size).toBe(1);
  expect(cluster.errors).toEqual([]);
});

test('when the active controller dies another one goes on, and what was answered stays', async () => {
  const cluster = await ServerCluster.started(2);
  expect(await cluster.createTopic(1, 'before')).toBe('ok');
  const first = await cluster.controller(1);
  const others = [1, 2, 3].filter((id) => id !== first);
  cluster.crash(first);
  expect(await cluster.createTopic(others[0]!, 'after')).toBe('ok');
  expect(await cluster.createTopic(others[1]!, 'after')).toBe('TOPIC_ALREADY_EXISTS');
  expect(await cluster.topics(others[0]!)).toEqual(['after', 'before']);
  await cluster.run(cluster.start(first));
  await cluster.pass(500);
  expect(await cluster.topics(first)).toEqual(['after', 'before']);
});

test('a node that stops hands the metadata over: the next request does not wait for an election', async () => {
  const cluster = await ServerCluster.started(3);
  const first = await cluster.controller(1);
  const other = [1, 2, 3].find((id) => id !== first)!;
  await cluster.stop(first);
  expect(await cluster.controller(other)).not.toBe(first);
  const beganMs = cluster.scheduler.nowMs;
  expect(await cluster.createTopic(other, 't')).toBe('ok');
  expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(300);
});

test('a broker that is dead leads nothing, and leads again when it is back', async () => {
  const cluster = await ServerCluster.started(4);
  expect(await cluster.createTopic(1, 't', 3)).toBe('ok');
  cluster.crash(3);
  await cluster.pass(15_000);
  expect(new Set(await cluster.leaders(1, 't'))).toEqual(new Set([1, 2]));
  await cluster.run(cluster.start(3));
  await cluster.pass(15_000);
  expect((await cluster.leaders(1, 't')).sort()).toEqual([1, 2, 3]);
});

test('a node without a majority waits, says so, and serves again when one is back', async () => {
  const cluster = await ServerCluster.started(10);
  cluster.crash(1);
  cluster.crash(2);
  await cluster.pass(60_000);
  const { log, fatal } = cluster.node(3);
  expect(log).toContainEqual(
    expect.objectContaining({ message: 'a heartbeat of the broker was not answered' }),
  );
  await cluster.run(cluster.start(1));
  expect(await cluster.createTopic(3, 'after')).toBe('ok');
  expect([...fatal, ...cluster.errors]).toEqual([]);
});

test('a node is ready only while it hears of the active controller, and that of it', async () => {
  const cluster = await ServerCluster.started(11);
  const readiness = (id: number) => cluster.node(id).server!.readiness;
  expect([1, 2, 3].map((id) => readiness(id).ready)).toEqual([true, true, true]);
  const { controllerId } = await cluster.call(3, adminMethods.describeCluster, {});
  const others = [1, 2, 3].filter((id) => id !== controllerId);
  for (const id of others) cluster.crash(id);
  await cluster.pass(2_000);
  expect(readiness(controllerId)).toEqual({
    ready: false,
    reasons: ['no node is known to lead the metadata'],
  });
  await cluster.pass(10_000);
  expect(readiness(controllerId).reasons).toEqual([
    expect.stringContaining('no node leads the metadata: that takes a majority of the voters'),
  ]);
  await cluster.run(cluster.start(others[0]!));
  await cluster.pass(2_000);
  expect(readiness(controllerId)).toEqual({ ready: true, reasons: [] });
});

test('a broker that is down is told of as such', async () => {
  const cluster = await ServerCluster.started(12);
  const brokers = async () => {
    const response = await cluster.call(1, adminMethods.describeCluster, {});
    return [response.brokers, response.fencedBrokers].map((some) =>
      some.map(({ nodeId }) => nodeId),
    );
  };
  await cluster.pass(1_000);
  expect(await brokers()).toEqual([[1, 2, 3], []]);
  cluster.crash(3);
  await cluster.pass(15_000);
  expect(await brokers()).toEqual([[1, 2], [3]]);
});

test('all may lose their power at once', async () => {
  const cluster = await ServerCluster.started(5);
  expect(await cluster.createTopic(2, 't', 3)).toBe('ok');
  for (const id of [1, 2, 3]) cluster.crash(id, 'power');
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id))));
  expect(await cluster.topics(3)).toEqual(['t']);
  await cluster.pass(15_000);
  expect((await cluster.leaders(3, 't')).sort()).toEqual([1, 2, 3]);
});

/** A cluster with a topic, its leader, and a voter that is to be taken out. */
async function withSurplusVoter(seed: number) {
  const cluster = await ServerCluster.started(seed);
  expect(await cluster.createTopic(1, 'before', 3)).toBe('ok');
  const leader = await cluster.controller(1);
  const surplus = [1, 2, 3].find((id) => id !== leader)!;
  const remove = () =>
    cluster.call(leader, adminMethods.removeVoter, { nodeId: surplus, force: false });
  const voters = async () => {
    const { members } = await cluster.call(leader, adminMethods.describeQuorum, {});
    return members.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
  };
  return { cluster, leader, surplus, remove, voters };
}

test('a voter that is taken out goes on as an observer', async () => {
  const { cluster, surplus, remove, voters } = await withSurplusVoter(7);
  await remove();
  await cluster.pass(5_000);
  expect(await cluster.createTopic(surplus, 'after')).toBe('ok');
  await cluster.pass(500);
  expect(await cluster.topics(surplus)).toEqual(['after', 'before']);
  expect(await voters()).not.toContain(surplus);
});

test('a voter that was taken out while it was down does not know, and starts as an observer', async () => {
  const { cluster, surplus, remove, voters } = await withSurplusVoter(8);
  cluster.crash(surplus);
  await remove();
  await cluster.run(cluster.start(surplus));
  await cluster.pass(15_000);
  expect((await cluster.leaders(surplus, 'before')).sort()).toEqual([1, 2, 3]);
  expect(await voters()).not.toContain(surplus);
});
