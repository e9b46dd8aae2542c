import { expect, test } from 'vitest';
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
