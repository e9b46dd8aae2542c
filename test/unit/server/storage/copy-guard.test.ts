import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

const IDS = [1, 2, 3];
const listed = (machineOf) => IDS.map((id) => `${id}@${hostOf(machineOf(id))}:9093`).join();
/** The copy of node n runs on machine 20 + n. */
const COPIES = { 'controller.quorum.voters': listed((id) => 20 + id) };

const backUp = (cluster) =>
  IDS.map((id) => cluster.add(20 + id, cluster.node(id).machine.disk.state.clone()));
const startCopy = (cluster, id, settings = COPIES) =>
  cluster.start(20 + id, { 'node.id': `${id}`, ...settings });
const startAll = (cluster, ids) => cluster.run(Promise.all(ids.map((id) => cluster.start(id))));
const refusals = (cluster, id) =>
  cluster
    .node(id)
    .log.filter(({ message }) => message === 'a peer was refused')
    .map(({ fields }) => fields.reason)
    .join();

test('a copy does not start while its original runs, and says how it becomes a cluster of its own', async () => {
  const cluster = await ServerCluster.started(1);
  backUp(cluster);
  await expect(cluster.run(startCopy(cluster, 1))).rejects.toThrow(
    /seems to be a copy.*node 1 of cluster \S+ runs at 127.0.0.1:9093.*varve quorum recover \/data/,
  );
});

test('a copy whose original is down does not start while another voter runs twice', async () => {
  const cluster = await ServerCluster.started(2);
  backUp(cluster);
  cluster.crash(1);
  cluster.crash(2);
  startCopy(cluster, 2).catch(() => {});
  await cluster.pass(500);
  await startAll(cluster, [2]);
  await expect(cluster.run(startCopy(cluster, 1))).rejects.toThrow('node 2 of cluster');
});

test('copies that have started while the cluster was down never dial it, also after a restart', async () => {
  const cluster = new ServerCluster(3, IDS);
  const often = { 'metadata.snapshot.interval.entries': '2' };
  await cluster.run(Promise.all(IDS.map((id) => cluster.start(id, often))));
  backUp(cluster);
  for (const id of IDS) cluster.crash(id);
  const startCopies = () => cluster.run(Promise.all([1, 2].map((id) => startCopy(cluster, id))));
  await startCopies();
  for (const machine of [21, 22]) cluster.crash(machine);
  await startCopies();
  expect(await cluster.createTopic(21, 'of-the-copy')).toBe('ok');
  const third = cluster.start(3);
  await cluster.pass(10_000);
  await startAll(cluster, [1, 2]);
  await cluster.run(third);
  expect(await cluster.topics(3)).toEqual([]);
  expect(refusals(cluster, 3)).toBe('');
});

test('all nodes can move at once, and swap their addresses', async () => {
  const cluster = await ServerCluster.started(4);
  expect(await cluster.createTopic(1, 'before')).toBe('ok');
  for (const id of IDS) await cluster.stop(id);
  const next = (id) => (id % 3) + 1;
  const place = (id) => ({
    'controller.quorum.voters': listed(next),
    'peer.listener': `${hostOf(next(id))}:9093`,
  });
  await cluster.run(Promise.all(IDS.map((id) => cluster.start(id, place(id)))));
  expect(await cluster.createTopic(1, 'after')).toBe('ok');
  expect(await cluster.topics(1)).toEqual(['after', 'before']);
});

/** Node 4 does not vote, and leads one partition. */
async function withFourthBroker(seed) {
  const cluster = await ServerCluster.started(seed);
  await startAll(cluster, [4]);
  expect(await cluster.createTopic(1, 'orders', 4)).toBe('ok');
  await cluster.pass(1_000);
  return cluster;
}

test('copies of the voters only ask a broker of the original who it is', async () => {
  const cluster = await withFourthBroker(5);
  backUp(cluster);
  for (const id of IDS) cluster.crash(id);
  const paths = new Set();
  const endOf = cluster.wires.endOf.bind(cluster.wires);
  cluster.wires.endOf = (...args) => {
    const end = endOf(...args);
    const connect = (to, options) => {
      const channel = end.connect(to, options);
      if (to !== `${hostOf(4)}:9093`) return channel;
      const noted =
        (kind) =>
        (path, ...rest) => {
          paths.add(path.split('/').at(-1));
          return channel[kind](path, ...rest);
        };
      return { unary: noted('unary'), stream: noted('stream'), close: () => channel.close() };
    };
    return { ...end, connect };
  };
  await cluster.run(Promise.all(IDS.map((id) => startCopy(cluster, id))));
  await cluster.pass(10_000);
  expect([...paths]).toEqual(['Introduce']);
});

test('voters that have moved together follow a broker that has stayed', async () => {
  const cluster = await withFourthBroker(6);
  const staying = await cluster.controller(1);
  const machineOf = (id) => (id === staying ? id : 20 + id);
  const moving = IDS.filter((id) => id !== staying);
  for (const id of moving) cluster.crash(id);
  backUp(cluster);
  const settings = { 'controller.quorum.voters': listed(machineOf) };
  await cluster.run(Promise.all(moving.map((id) => startCopy(cluster, id, settings))));
  await cluster.pass(10_000);
  expect(await cluster.createTopic(4, 'after', 4)).toBe('ok');
  await cluster.pass(30_000);
  const { topics } = await cluster.call(4, adminMethods.describeTopics, { names: ['after'] });
  const led = topics[0].partitions.find(({ leaderId }) => leaderId === 4);
  expect(led.isrIds).toHaveLength(3);
});

test('a voter that has moved follows a broker that knows the leader under another address', async () => {
  const cluster = new ServerCluster(7, IDS);
  // The list has names, and each node announces the address of its machine.
  const machines = new Map(IDS.map((id) => [`voter-${id}:9093`, id]));
  const endOf = cluster.wires.endOf.bind(cluster.wires);
  cluster.wires.endOf = (...args) => {
    const end = endOf(...args);
    const resolved = (to) => (machines.has(to) ? `${hostOf(machines.get(to))}:9093` : to);
    return { ...end, connect: (to, options) => end.connect(resolved(to), options) };
  };
  const start = (id, machine = id) =>
    cluster.start(machine, {
      'node.id': `${id}`,
      'controller.quorum.voters': IDS.map((each) => `${each}@voter-${each}:9093`).join(),
      'peer.advertised.listener': `${hostOf(machine)}:9093`,
    });
  await cluster.run(Promise.all([...IDS, 4].map((id) => start(id))));
  const leader = await cluster.controller(1);
  const moving = (leader % 3) + 1;
  await cluster.stop(moving);
  backUp(cluster);
  machines.set(`voter-${moving}:9093`, 20 + moving);
  await cluster.run(start(moving, 20 + moving));
  expect(await cluster.createTopic(4, 'after', 12)).toBe('ok');
  await cluster.pass(60_000);
  const { topics } = await cluster.call(4, adminMethods.describeTopics, { names: ['after'] });
  const followed = topics[0].partitions.filter(
    ({ leaderId, replicaIds }) => leaderId === 4 && replicaIds.includes(moving),
  );
  expect(new Set(followed.map(({ isrIds }) => isrIds.length))).toEqual(new Set([3]));
});
