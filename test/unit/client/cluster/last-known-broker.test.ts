import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

test('a producer learns of a new leader from the old one, if it knows no other broker that runs', async () => {
  const cluster = await ServerCluster.started(1, [1]);
  await cluster.run(cluster.start(2));
  const deps = { env: cluster.clients.env, transport: cluster.transport };
  const connect = () => cluster.run(openClient({ brokers: [`${hostOf(1)}:9095`] }, deps));
  const admin = (await connect()).admin();
  const moveTo = async (id) => {
    const partitions = [{ topic: 't', partition: 0, replicaIds: [id] }];
    await cluster.run(admin.reassignPartitions({ partitions }));
    await cluster.pass(3_000);
  };
  await cluster.run(admin.createTopic({ name: 't', replicationFactor: 1 }));
  await moveTo(1);
  const producer = (await connect()).producer({ value: 'string' });
  const send = async () => (await cluster.run(producer.send({ topic: 't', value: 'v' }))).offset;
  await send();

  await cluster.stop(2);
  await cluster.run(cluster.start(3));
  await moveTo(3);
  expect(await send()).toBe(1);
});
