import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { NameService } from '../../../simulation/name-service.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

/** Nodes 2 and 3 restart, and for some seconds these hosts take each for the other. */
async function swapped(misled: readonly string[], options: object) {
  const cluster = new ServerCluster(1, [1, 2, 3]);
  const { stale } = new NameService(cluster, misled);
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id))));
  await cluster.createTopic(1, 't', 3);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(
    openClient({ brokers: [`${hostOf(1)}:9095`], ...options }, ports),
  );
  const producer = client.producer({ value: 'string' });
  const sendToAll = () =>
    Promise.all([0, 1, 2].map((partition) => producer.send({ topic: 't', partition, value: 'v' })));
  await cluster.run(sendToAll());

  stale.set(2, 3).set(3, 2);
  for (const id of [2, 3]) cluster.crash(id);
  const restarted = Promise.all([2, 3].map((id) => cluster.start(id)));
  const meanwhile = sendToAll();
  await cluster.pass(7_000);
  stale.clear();
  await cluster.run(Promise.all([restarted, meanwhile]));
  await cluster.pass(5_000);
  await cluster.run(client.admin().electLeaders());
  await cluster.pass(1_000);
  expect((await cluster.leaders(1, 't')).toSorted()).toEqual([1, 2, 3]);
  return { cluster, sendToAll };
}

test('a node forwards to the right ones after two others have swapped their addresses', async () => {
  const { cluster, sendToAll } = await swapped([hostOf(1)], { loadBalanced: true });
  expect((await cluster.run(sendToAll())).map(({ offset }) => offset)).toEqual([2, 2, 2]);
  const refusals = [2, 3].flatMap((id) => cluster.node(id).log.map(({ fields }) => fields.detail));
  expect(refusals).toContainEqual(expect.stringMatching(/leads to node \d, not to node \d$/));
});

test('a client at the wrong node is forwarded to the right one', async () => {
  const { cluster, sendToAll } = await swapped(['clients'], {});
  expect((await cluster.run(sendToAll())).map(({ offset }) => offset)).toEqual([2, 2, 2]);
});
