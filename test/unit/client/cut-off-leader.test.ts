import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { recordingLogger } from '../../support/recording-logger.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

const IDS = [1, 2, 3];

/**
 * A partition whose leader is the only broker that the client is told of, and can be cut off from
 * the other nodes.
 */
async function ledByOne(seed) {
  const cluster = await ServerCluster.started(seed);
  const { env } = cluster.clients;
  const controller = await cluster.controller(1);
  const leader = IDS.find((id) => id !== controller);
  const clientOf = (id) => {
    const brokers = [`${hostOf(id)}:9095`];
    return cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  };
  const client = await clientOf(leader);
  const admin = client.admin();
  await cluster.run(admin.createTopics([{ name: 't', partitionCount: 3, replicationFactor: 3 }]));
  const { partitions } = await cluster.run(admin.describeTopic('t'));
  const { partition } = partitions.find(({ leaderId }) => leaderId === leader);
  const producer = client.producer({ value: 'string' });
  const send = (value) => cluster.run(producer.send({ topic: 't', partition, value }));
  const cutOff = () => {
    for (const id of IDS) if (id !== leader) cluster.wires.cut(hostOf(leader), hostOf(id));
  };
  return { cluster, clientOf, leader, partition, send, cutOff };
}

test('a producer finds the new leader while the old one is cut off from all nodes, but not from the client', async () => {
  const { send, cutOff } = await ledByOne(31);
  expect(await send('before')).toMatchObject({ offset: 0 });
  cutOff();
  expect(await send('after')).toMatchObject({ offset: 1 });
});

test('so does a consumer that waits for records', async () => {
  const { cluster, clientOf, leader, partition, send, cutOff } = await ledByOne(32);
  await send('before');
  const client = await clientOf(leader);
  const topics = [{ topic: 't', partitions: [partition] }];
  const records = client
    .consumer({ topics, from: 'earliest', value: 'string' })
    [Symbol.asyncIterator]();
  expect(await cluster.run(records.next())).toMatchObject({ value: { value: 'before' } });
  const next = records.next();
  cutOff();
  await send('after');
  expect(await cluster.run(next)).toMatchObject({ value: { value: 'after' } });
});

const counting = { initial: 0, apply: (count) => count + 1 };

test('a projection that begins at such a leader has all acknowledged records when it has caught up', async () => {
  const { cluster, clientOf, leader, send, cutOff } = await ledByOne(33);
  await send('before');
  cutOff();
  await send('after');
  const projection = (await clientOf(leader)).projection('t', counting);
  await cluster.run(projection.caughtUp);
  expect(projection.state).toBe(2);
});

test('the last node still serves a projection, which warns', async () => {
  const cluster = await ServerCluster.started(34);
  const lines = [];
  const options = { brokers: [`${hostOf(1)}:9095`], logger: recordingLogger(lines) };
  const { clients, transport } = cluster;
  const client = await cluster.run(openClient(options, { env: clients.env, transport }));
  const configs = { 'retention.ms': -1 };
  await cluster.run(client.admin().createTopic({ name: 't', partitionCount: 1, configs }));
  await cluster.run(client.producer({ value: 'string' }).send({ topic: 't', value: 'v' }));
  const [leader] = await cluster.leaders(1, 't');
  for (const id of IDS) if (id !== leader) cluster.crash(id);
  const projection = client.projection('t', counting);
  await cluster.run(projection.caughtUp);
  const warnings = lines.filter(({ level }) => level === 'warn').map(({ message }) => message);
  expect([projection.state, warnings]).toEqual([1, [expect.stringContaining('cannot confirm')]]);
});
