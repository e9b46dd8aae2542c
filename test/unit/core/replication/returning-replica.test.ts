import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

test('a replica that was removed is in sync again when it has all records, not before', async () => {
  const cluster = await ServerCluster.started(11);
  const { env } = cluster.clients;
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const client = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  const admin = client.admin();
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  const beginMove = (...replicaIds) =>
    cluster.run(
      admin.reassignPartitions({ partitions: [{ topic: 't', partition: 0, replicaIds }] }),
    );
  const hasMoved = async () => {
    for (;;) {
      const { replicaIds, isrIds } = await partition();
      if (replicaIds.length === 2 && isrIds.length === 2) return;
      await cluster.pass(10);
    }
  };
  const controller = await cluster.controller(1);
  const [leader, follower] = [1, 2, 3].filter((id) => id !== controller);
  await cluster.run(admin.createTopics([{ name: 't', partitionCount: 1, replicationFactor: 3 }]));
  await beginMove(leader, follower);
  await hasMoved();
  await cluster.run(admin.electLeaders());
  const producer = client.producer({ value: 'string' });
  await cluster.run(producer.send({ topic: 't', value: 'safe' }));

  await beginMove(leader, controller);
  await hasMoved();
  await cluster.pass(1_000);
  cluster.wires.cut(hostOf(leader), hostOf(follower));
  await beginMove(leader, follower);
  await cluster.pass(3_000);
  expect(await partition()).toMatchObject({ leaderId: leader, addingIds: [follower] });

  cluster.wires.mend();
  await hasMoved();
  cluster.crash(leader);
  const values = [];
  const read = async () => {
    const options = { topics: ['t'], from: 'earliest', until: 'end', value: 'string' };
    for await (const { value } of client.consumer(options)) values.push(value);
  };
  await cluster.run(read());
  expect(values).toEqual(['safe']);
});

test('a follower that its leader does not hear does not come back into the in-sync set', async () => {
  const cluster = new ServerCluster(12, [1, 2, 3]);
  const settings = { 'replica.lag.time.max.ms': '1000' };
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id, settings))));
  const { env } = cluster.clients;
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const client = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  const admin = client.admin();
  const controller = await cluster.controller(1);
  const replicaIds = [1, 2, 3].filter((id) => id !== controller);
  await cluster.run(admin.createTopics([{ name: 't', partitionCount: 1, replicationFactor: 2 }]));
  await cluster.run(
    admin.reassignPartitions({ partitions: [{ topic: 't', partition: 0, replicaIds }] }),
  );
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  await cluster.pass(3_000);
  const { leaderId, isrIds } = await partition();
  expect(isrIds.toSorted()).toEqual(replicaIds);
  cluster.wires.cut(hostOf(replicaIds[0]), hostOf(replicaIds[1]));
  const sent = client.producer({ value: 'string' }).send({ topic: 't', value: 'late' });
  await cluster.pass(6_000);
  const seen = new Set();
  for (let i = 0; i < 100; i++) {
    seen.add(`${(await partition()).isrIds}`);
    await cluster.pass(100);
  }
  expect([...seen]).toEqual([`${leaderId}`]);
  cluster.wires.mend();
  expect(await cluster.run(sent)).toMatchObject({ offset: 0 });
});

test('a replica that lost records of a topic before they were fsynced does not lead, though the topic has become durable', async () => {
  const cluster = await ServerCluster.started(13);
  const { env } = cluster.clients;
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const client = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  const admin = client.admin();
  const controller = await cluster.controller(1);
  const [lossy, other] = [1, 2, 3].filter((id) => id !== controller);
  const configs = { durability: 'replicated' };
  const topic = { name: 't', partitionCount: 1, replicationFactor: 2, configs };
  await cluster.run(admin.createTopics([topic]));
  const move = { topic: 't', partition: 0, replicaIds: [lossy, other] };
  await cluster.run(admin.reassignPartitions({ partitions: [move] }));
  await cluster.pass(3_000);
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  expect((await partition()).isrIds.toSorted()).toEqual([lossy, other]);

  const { disk } = cluster.node(lossy).machine;
  disk.plan({ operation: 'sync', path: /t-0.*\.log$/, delayMs: 60_000 });
  await cluster.run(client.producer({ value: 'string' }).send({ topic: 't', value: 'safe' }));
  await cluster.run(admin.alterConfigs([{ name: 't', set: { durability: 'durable' } }]));
  await cluster.pass(500);
  cluster.wires.cut(hostOf(lossy), hostOf(other));
  cluster.crash(lossy, 'power');
  disk.clearFaults();
  await cluster.run(cluster.start(lossy));
  cluster.crash(other);
  await cluster.pass(5_000);
  expect(await partition()).toMatchObject({ leaderId: -1 });

  cluster.wires.mend();
  await cluster.run(cluster.start(other));
  const values = [];
  const read = async () => {
    const options = { topics: ['t'], from: 'earliest', until: 'end', value: 'string' };
    for await (const { value } of client.consumer(options)) values.push(value);
  };
  await cluster.run(read());
  expect(values).toEqual(['safe']);
});
