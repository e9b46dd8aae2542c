import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

const UNCLEAN = 'unclean.leader.election.enable';

test.each([
  ['nothing is set', {}, {}, false],
  ['its topic allows it', {}, { [UNCLEAN]: true }, true],
  ['the nodes allow it', { [UNCLEAN]: 'true' }, {}, true],
  ['only the nodes allow it', { [UNCLEAN]: 'true' }, { [UNCLEAN]: false }, false],
])('a replica that is behind, alone, when %s', async (_, settings, own, leads) => {
  const cluster = new ServerCluster(3, [1, 2, 3]);
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id, settings))));
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(openClient({ brokers }, ports));
  const admin = client.admin();
  const configs = { 'min.insync.replicas': 1, ...own };
  await cluster.run(admin.createTopic({ name: 't', replicationFactor: 2, configs }));
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  const [ahead, behind] = (await partition()).replicaIds;
  const send = (value) =>
    cluster.run(client.producer({ value: 'string' }).send({ topic: 't', value }));
  await send('both');
  await cluster.stop(behind);
  await send('one');
  cluster.crash(ahead);
  await cluster.run(cluster.start(behind, settings));
  await cluster.pass(25_000);
  expect((await partition()).leaderId).toBe(leads ? behind : -1);

  await cluster.run(cluster.start(ahead, settings));
  await cluster.pass(15_000);
  expect((await partition()).isrIds).toHaveLength(2);
  const options = { topics: ['t'], from: 'earliest', until: 'end', value: 'string' };
  const values = await cluster.run(Array.fromAsync(client.consumer(options), ({ value }) => value));
  expect(values).toEqual(leads ? ['both'] : ['both', 'one']);
});
