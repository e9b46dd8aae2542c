import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

const RATE = 20_000;

test('a new replica copies old records at the rate, and replicas in sync are not held back by it', async () => {
  const cluster = new ServerCluster(21, [1, 2, 3]);
  const settings = { 'leader.replication.throttled.rate': `${RATE}` };
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id, settings))));
  const { env } = cluster.clients;
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const client = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  const admin = client.admin();
  await cluster.run(admin.createTopics([{ name: 't', partitionCount: 1, replicationFactor: 2 }]));
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  const producer = client.producer({ value: 'bytes' });
  const send = async (count) => {
    for (let left = count; left > 0; left--) {
      await cluster.run(producer.send({ topic: 't', value: new Uint8Array(1_000) }));
    }
  };
  // Five times as many bytes as old records may take in a second.
  await send(100);
  const { replicaIds } = await partition();
  const added = [1, 2, 3].find((id) => !replicaIds.includes(id));
  const copied = async () => {
    const [{ replicas }] = await cluster.run(
      admin.describeReplicas([{ topic: 't', partition: 0 }]),
    );
    return replicas.find(({ nodeId }) => nodeId === added).flushedOffset;
  };

  const target = { topic: 't', partition: 0, replicaIds: [...replicaIds, added] };
  await cluster.run(admin.reassignPartitions({ partitions: [target] }));
  await cluster.pass(2_000);
  const soon = await copied();
  expect(soon).toBeGreaterThan(20);
  expect(soon).toBeLessThan(60);
  // Acknowledged by both that are in sync: at the rate that would take longer than the whole copy.
  await send(100);
  expect((await partition()).isrIds).toHaveLength(2);
  expect(await copied()).toBeLessThan(100);

  await cluster.pass(15_000);
  expect(await partition()).toMatchObject({
    addingIds: [],
    isrIds: expect.arrayContaining([added]),
  });
  expect(await copied()).toBe(200);
  await send(10);
  expect(await copied()).toBe(210);
});

test('while too few are in sync, a replica catches up without a limit', async () => {
  const cluster = new ServerCluster(22, [1, 2, 3]);
  const settings = { 'leader.replication.throttled.rate': '1' };
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id, settings))));
  const { env } = cluster.clients;
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const client = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  const admin = client.admin();
  await cluster.run(admin.createTopics([{ name: 't', partitionCount: 1, replicationFactor: 3 }]));
  const producer = client.producer({ value: 'string' });
  const { leaderId } = (await cluster.run(admin.describeTopic('t'))).partitions[0];
  const [first, second] = [1, 2, 3].filter((id) => id !== leaderId);
  await cluster.stop(first);
  for (let count = 0; count < 20; count++) {
    await cluster.run(producer.send({ topic: 't', value: 'x'.repeat(1_000) }));
  }
  await cluster.run(cluster.start(first, settings));
  await cluster.pass(5_000);
  expect((await cluster.run(admin.describeTopic('t'))).partitions[0].isrIds).not.toContain(first);
  await cluster.stop(second);
  expect(await cluster.run(producer.send({ topic: 't', value: 'after' }))).toMatchObject({
    offset: 20,
  });
});
