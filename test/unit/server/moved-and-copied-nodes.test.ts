import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import type { DiskState } from '../../simulation/env/disk-state.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

/** Starts a node and says how that has ended so far. */
function begin(
  cluster: ServerCluster,
  id: number,
  settings: Readonly<Record<string, string>> = {},
) {
  const start = { isServing: false, failure: '' };
  cluster.start(id, settings).then(
    () => {
      start.isServing = true;
    },
    (error: unknown) => {
      start.failure = String(error);
    },
  );
  return start;
}

/** Reasons that a node has logged as warnings. */
const reasons = (cluster: ServerCluster, id: number): string =>
  cluster
    .node(id)
    .log.filter(({ level }) => level === 'warn')
    .map(({ fields }) => String(fields['reason'] ?? ''))
    .join('\n');

const votersWith = (third: string) => ({
  'controller.quorum.voters': `1@127.0.0.1:9093,2@127.0.0.2:9093,3@${third}`,
});

test('a voter that has moved is found by what it says of itself, not by the lists of the others', async () => {
  const cluster = await ServerCluster.started(1);
  await cluster.stop(3);
  const moved = '127.0.0.33:9093';
  await cluster.run(cluster.start(3, { 'peer.listener': moved, ...votersWith(moved) }));
  expect(await cluster.createTopic(3, 'after')).toBe('ok');
  // It can also be found as leader.
  await cluster.stop(await cluster.controller(1));
  expect(await cluster.createTopic(3, 'later')).toBe('ok');
});

test('an observer that has moved is found, too', async () => {
  const cluster = await ServerCluster.started(7);
  await cluster.run(cluster.start(4));
  await cluster.stop(4);
  await cluster.run(cluster.start(4, { 'peer.listener': '127.0.0.44:9093' }));
  expect(await cluster.createTopic(4, 'after')).toBe('ok');
});

test('a voter that is not found where it says it is says why it waits', async () => {
  const cluster = await ServerCluster.started(2);
  await cluster.stop(3);
  const start = begin(cluster, 3, { 'peer.listener': '127.0.0.33:9093' });
  await cluster.pass(30_000);
  expect(start).toEqual({ isServing: false, failure: '' });
  expect(reasons(cluster, 3)).toMatch(
    /leads the metadata.* find this node at 127\.0\.0\.3:9093 \(peer\.advertised\.listener\)/,
  );
});

test('a node without a majority says what it waits for', async () => {
  const cluster = await ServerCluster.started(3);
  cluster.crash(1);
  cluster.crash(2);
  await cluster.pass(30_000);
  expect(reasons(cluster, 3)).toContain('no node leads the metadata: that takes a majority');
});

/** Node 3 has stopped for good; its disk is given as it was some changes ago. */
async function withOlderDisk(seed: number): Promise<{ cluster: ServerCluster; disk: DiskState }> {
  const cluster = await ServerCluster.started(seed);
  await cluster.stop(3);
  const disk = cluster.node(3).machine.disk.state.clone();
  await cluster.run(cluster.start(3));
  expect(await cluster.createTopic(1, 'since')).toBe('ok');
  await cluster.pass(500);
  cluster.crash(3);
  return { cluster, disk };
}

test('an older folder of a voter is refused by the leader that it had acknowledged more to', async () => {
  const { cluster, disk } = await withOlderDisk(4);
  cluster.add(3, disk);
  const start = begin(cluster, 3);
  await cluster.pass(30_000);
  expect(start).toEqual({ isServing: false, failure: '' });
  const leader = await cluster.controller(1);
  for (const id of [3, leader]) {
    expect(reasons(cluster, id)).toMatch(/its folder is an older copy; .*broker replace 3/);
  }
});

test('an older folder of a voter is refused under a new leader, too, until somebody accepts the loss', async () => {
  const { cluster, disk } = await withOlderDisk(5);
  const leader = await cluster.controller(1);
  await cluster.stop(leader);
  const { machine } = cluster.add(3, disk);
  for (let starts = 0; starts < 2; starts++) {
    const start = begin(cluster, 3);
    await cluster.pass(30_000);
    expect(start.failure).toContain('delete /data/older-copy to go on without the records');
    if (machine.incarnation.isAlive) cluster.crash(3);
    machine.restart();
  }
  await cluster.run(machine.env.files.removeFile('/data/older-copy'));
  await cluster.run(cluster.start(leader));
  await cluster.run(cluster.start(3));
  expect(await cluster.topics(3)).toEqual(['since']);
});

test('after a backup has served in its place, the steps of the manual bring the real folder back', async () => {
  const cluster = await ServerCluster.started(7);
  const leader = await cluster.controller(1);
  const id = (leader % 3) + 1;
  const { clients, transport } = cluster;
  const brokers = [1, 2, 3].map((each) => `${hostOf(each)}:9095`);
  const client = await cluster.run(openClient({ brokers }, { env: clients.env, transport }));
  await cluster.run(
    client.admin().createTopic({ name: 't', partitionCount: 3, replicationFactor: 1 }),
  );
  const place = { topic: 't', partition: (await cluster.leaders(1, 't')).indexOf(id) };
  const end = async () =>
    (await cluster.run(client.admin().listOffsets([{ ...place, at: 'latest' }])))[0].offset;
  // Its producer id changes the metadata, and a backup with older metadata would be refused.
  const producer = client.producer({ value: 'string' });
  await cluster.run(producer.send({ topic: 't', partition: (place.partition + 1) % 3, value: '' }));
  await cluster.pass(2_000);
  const backup = cluster.node(id).machine.disk.state.clone();
  await cluster.run(producer.send({ ...place, value: 'only here' }));
  cluster.crash(id);
  const real = cluster.node(id).machine.disk.state.clone();
  cluster.add(id, backup);
  await cluster.run(cluster.start(id));
  expect(await end()).toBe(0);

  await cluster.stop(id);
  const { machine } = cluster.add(id, real);
  await cluster.stop(leader);
  await cluster.run(cluster.start(leader));
  await expect(cluster.run(cluster.start(id))).rejects.toThrow(
    'cannot replace it, delete /data/older-copy',
  );
  if (machine.incarnation.isAlive) cluster.crash(id);
  machine.restart();
  await cluster.run(machine.env.files.removeFile('/data/older-copy'));
  await cluster.run(cluster.start(id));
  expect(await end()).toBe(1);
});

test('a copy with the very settings of a running voter gives up, and the voter goes on', async () => {
  const cluster = await ServerCluster.started(6);
  expect(await cluster.createTopic(1, 'before')).toBe('ok');
  const leader = await cluster.controller(1);
  const copied = [1, 2, 3].find((id) => id !== leader)!;
  cluster.add(20, cluster.node(copied).machine.disk.state.clone());
  const copy = begin(cluster, 20, { 'node.id': `${copied}` });
  await cluster.pass(30_000);
  expect(copy.failure).toContain(`node ${copied} of cluster`);
  for (const id of [leader, 20]) {
    expect(reasons(cluster, id)).toMatch(/runs already .* has a copy of its folder/);
  }
  expect(reasons(cluster, copied)).toBe('');
  // The voter counts when its vote is needed, although the copy was the first to speak to the third
  // node.
  cluster.crash(leader);
  expect(await cluster.createTopic(copied, 'after')).toBe('ok');
  await cluster.pass(30_000);
  expect(cluster.node(copied).fatal).toEqual([]);
  expect(await cluster.createTopic(copied, 'later')).toBe('ok');
});

test.for(['durable-marks', 'identity.json', 'hard-state'])(
  'a node that cannot read %s says what to do',
  async (name) => {
    const cluster = await ServerCluster.started(1);
    await cluster.stop(3);
    cluster.node(3).machine.disk.plan({
      operation: 'read',
      path: new RegExp(`${name}$`),
      code: 'EIO',
      times: Infinity,
    });
    await expect(cluster.run(cluster.start(3))).rejects.toThrow(
      /EIO.* In a cluster, replace this node/,
    );
  },
);
