import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

/** An admin that asks a node which does not lead the metadata, and whose disk has this fault. */
async function adminBehind(fault) {
  const cluster = new ServerCluster(3, [1, 2, 3]);
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id))));
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const adminAt = async (id) =>
    (await cluster.run(openClient({ brokers: [`${hostOf(id)}:9095`] }, ports))).admin();
  const { leaderId } = await cluster.run((await adminAt(1)).describeQuorum());
  const id = leaderId === 1 ? 2 : 1;
  const admin = await adminAt(id);
  cluster.node(id).machine.disk.plan({ operation: 'syncStore', path: /./, times: 9, ...fault });
  return { cluster, admin };
}

test('a client reads its own changes from a node that is slower than the majority', async () => {
  const { cluster, admin } = await adminBehind({ delayMs: 300 });
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 2 }));
  expect((await cluster.run(admin.describeTopic('t'))).partitions).toHaveLength(2);
  await cluster.run(admin.deleteTopic('t'));
  expect(await cluster.run(admin.listTopics())).toEqual([]);
});

test('a client sees the controller that it has chosen', async () => {
  const { cluster, admin } = await adminBehind({ delayMs: 1 });
  for (const id of [1, 2, 3, 1]) {
    await cluster.run(admin.transferLeadership(id));
    expect((await cluster.run(admin.describeCluster())).controllerId).toBe(id);
  }
});

test('a node whose disk hangs still tells that the change was made', async () => {
  const { cluster, admin } = await adminBehind({ isStuck: true });
  const created = await cluster.run(admin.createTopic({ name: 't', partitionCount: 2 }));
  expect(created.partitionCount).toBe(2);
});
