import { expect, test, vi } from 'vitest';
import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { QuorumAdmin } from '../../../src/core/controller/quorum-admin.ts';
import { clientWorld } from '../../support/client-world.ts';
import { effort } from '../../support/effort.ts';
import { ServerCluster } from '../../support/server-cluster.ts';

const MIB = 2 ** 20;

const replace = (cluster, nodeId) => cluster.call(1, adminMethods.replaceBroker, { nodeId });

async function voters(cluster) {
  const { members } = await cluster.call(1, adminMethods.describeQuorum, {});
  return members.flatMap(({ voter, nodeId }) => (voter ? [nodeId] : [])).toSorted();
}

async function startEmpty(cluster, id) {
  let failure;
  cluster.start(id).catch((error) => {
    failure = error;
  });
  await cluster.pass(4_000);
  expect(failure).toBeUndefined();
  expect(cluster.node(id).server, `node ${id} serves`).toBeDefined();
}

/** Starts an empty node and wipes it `ms` later. True if it had begun to serve. */
async function loseInStart(cluster, id, ms) {
  cluster.start(id).catch(() => {});
  await cluster.pass(ms);
  const hasServed = cluster.node(id).server !== undefined;
  cluster.wipe(id);
  return hasServed;
}

test('a replacement that is lost at any moment of its start can be replaced in turn', async () => {
  for (let ms = 0, hasServed = false; !hasServed; ms += effort(3, 12)) {
    const cluster = await ServerCluster.started(1);
    await cluster.createTopic(1, 't');
    await cluster.pass(500);
    cluster.wipe(3);
    await replace(cluster, 3);
    hasServed = await loseInStart(cluster, 3, ms);
    await replace(cluster, 3);
    await startEmpty(cluster, 3);
    expect(await voters(cluster), `lost after ${ms} ms`).toEqual([1, 2, 3]);
  }
});

test('for a node that is lost before it first registers, the refusal names what helps', async () => {
  const cluster = await ServerCluster.started(1);
  cluster.start(4).catch(() => {});
  const hasJoined = ({ message }) => message === 'this node has joined a cluster';
  while (!cluster.node(4).log.some(hasJoined)) await cluster.pass(1);
  cluster.wipe(4);
  await expect(replace(cluster, 4)).rejects.toThrow('run "varve quorum remove-voter 4"');
  await cluster.call(1, adminMethods.removeVoter, { nodeId: 4, force: false });
  await startEmpty(cluster, 4);
});

test.each([0, 200, 400])(
  'a controller that has restarted %i ms ago replaces a node',
  async (ms) => {
    const cluster = await ServerCluster.started(1);
    await cluster.createTopic(1, 't');
    const controller = await cluster.controller(1);
    const [other, lost] = [1, 2, 3].filter((id) => id !== controller);
    cluster.wipe(lost);
    await cluster.pass(3_000);
    cluster.crash(controller);
    cluster.start(controller);
    await cluster.pass(ms);
    await cluster.call(other, adminMethods.replaceBroker, { nodeId: lost });
    await startEmpty(cluster, lost);
    expect(await voters(cluster)).toEqual([1, 2, 3]);
  },
);

// Seeds 360, 427 and 1076 of the queues.
test('a node that comes back with its disk while it is being given up gets its vote back', async () => {
  const cluster = await ServerCluster.started(1);
  const controller = await cluster.controller(1);
  const id = 1 + (controller % 3);
  cluster.crash(id);
  await cluster.pass(3_000);
  const { removeMember } = QuorumAdmin.prototype;
  using late = vi.spyOn(QuorumAdmin.prototype, 'removeMember');
  late.mockImplementationOnce(async function (member) {
    void cluster.start(id);
    await new Promise((resolve) => cluster.scheduler.after(2_000, resolve));
    await removeMember.call(this, member);
  });
  await cluster.run(cluster.replaceBroker(controller, id));
  await cluster.pass(8_000);
  expect([late.mock.calls.length, await voters(cluster)]).toEqual([1, [1, 2, 3]]);
});

test('a controller that has paused does not take a dead replacement for a running one', async () => {
  const cluster = await ServerCluster.started(1);
  cluster.wipe(3);
  await replace(cluster, 3);
  for (const id of [1, 2]) cluster.node(id).machine.pause();
  await cluster.pass(3_000);
  for (const id of [1, 2]) cluster.node(id).machine.resume();
  await cluster.pass(3_000);
  cluster.start(3).catch(() => {});
  const hasJoined = ({ message }) => message === 'this node has joined a cluster';
  while (!cluster.node(3).log.some(hasJoined)) await cluster.pass(1);
  cluster.wipe(3);
  await replace(cluster, 3);
  await startEmpty(cluster, 3);
});

test.each([
  [2.5, false],
  [30, true],
])('an empty disk of %d MiB with a reserve of 2 is let in for 1 MiB: %s', async (mib, isLetIn) => {
  const settings = {
    'log.disk.free.min.bytes': `${2 * MIB}`,
    'log.journal.commit.max.bytes': '0',
    'cluster.repair': 'restore',
  };
  const { client, cluster, run, pass } = await clientWorld({ nodes: 3, settings });
  await run(client.admin().createTopic({ name: 't', replicationFactor: 3 }));
  const producer = client.producer({ compression: 'none' });
  for (let i = 0; i < 2; i++) await run(producer.send({ topic: 't', value: 'x'.repeat(MIB / 2) }));
  const { servers } = cluster;
  servers.wipe(3);
  const sizes = { spaceLeft: mib * MIB, diskBytes: mib * MIB };
  Object.assign(servers.add(3).machine.disk.faults, sizes);
  servers.start(3, settings).catch(() => {});
  await pass(30_000);
  expect(servers.node(3).server !== undefined).toBe(isLetIn);
});
