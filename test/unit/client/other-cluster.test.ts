import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

const IDS = [1, 2, 3];

async function connected() {
  const cluster = await ServerCluster.started(1);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const brokers = IDS.map((id) => `${hostOf(id)}:9095`);
  const client = await cluster.run(openClient({ brokers }, ports));
  await cluster.run(client.admin().createTopic({ name: 't' }));
  const producer = client.producer({ value: 'string', idempotent: false });
  const send = () => cluster.run(producer.send({ topic: 't', value: 'v' }));
  await send();
  return { cluster, client, send };
}

test('a client leaves a node of another cluster that has taken a known address', async () => {
  const { cluster, client } = await connected();
  cluster.wipe(1);
  await cluster.run(cluster.start(1, { 'controller.quorum.voters': '' }));
  await cluster.pass(3_000);
  expect((await cluster.run(client.admin().describeTopic('t'))).partitions).toHaveLength(1);
});

test('a client forgets leader epochs that a restored cluster has never had', async () => {
  const { cluster, send } = await connected();
  const backup = IDS.map((id) => cluster.node(id).machine.disk.state.clone());
  for (let moves = 0; moves < 8; moves++) {
    const [leader] = await cluster.leaders(1, 't');
    await cluster.stop(leader);
    await send();
    await cluster.run(cluster.start(leader));
    await cluster.pass(1_000);
  }
  const [believed] = await cluster.leaders(1, 't');
  for (const id of IDS) {
    cluster.crash(id);
    cluster.add(id, backup[id - 1]);
  }
  await cluster.run(Promise.all(IDS.map((id) => cluster.start(id))));
  // The node that the client takes for the leader must not lead by chance.
  await cluster.pass(1_000);
  await cluster.stop(believed);
  expect((await send()).offset).toBe(1);
});
