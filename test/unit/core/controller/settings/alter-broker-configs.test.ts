import { expect, test } from 'vitest';
import { ChangePlan } from '../../../../../src/core/controller/change-plan.ts';
import { alterBrokerConfigs } from '../../../../../src/core/controller/settings/alter-broker-configs.ts';
import { emptyImage } from '../../../../../src/core/metadata/image.ts';
import { anotherClient, clientWorld } from '../../../../support/client-world.ts';

const RATE = 'leader.replication.throttled.rate';

test('a default for topics counts at once, on all brokers and after a restart, until it is unset', async () => {
  const world = await clientWorld({ nodes: 2, settings: { 'message.max.bytes': '9000' } });
  const { cluster, client, run, failure, pass } = world;
  await cluster.addTopic('t', 2);
  // Node 2 has to forward the change to the controller.
  const admin = (await anotherClient(world, { brokers: [cluster.addresses[1]] })).admin();
  const producer = client.producer();
  const send = (partition) => producer.send({ topic: 't', partition, value: 'x'.repeat(2000) });
  const entry = async () =>
    (await run(admin.describeConfigs(['t'])))[0].entries.find(
      (e) => e.name === 'max.message.bytes',
    );
  await run(admin.alterBrokerConfigs({ set: { 'message.max.bytes': '1KiB' } }));
  expect((await failure(send(0))).code).toBe('MESSAGE_TOO_LARGE');
  await cluster.killNode(2);
  await cluster.startNode(2);
  expect((await failure(send(1))).code).toBe('MESSAGE_TOO_LARGE');
  expect(await entry()).toMatchObject({ value: '1024', source: 'cluster' });
  await run(admin.alterBrokerConfigs({ unset: ['message.max.bytes'] }));
  await pass(20);
  expect((await run(send(1))).offset).toBe(0);
  expect(await entry()).toMatchObject({ value: '9000', source: 'broker' });
});

test('a lower minimum lets waiting records through, and the absent replica can no longer lead', async () => {
  const { cluster, client, run, pass } = await clientWorld({ nodes: 3 });
  await cluster.addTopic('t');
  await cluster.move('t', 0, 2, 3);
  await cluster.killNode(3);
  const sent = client.producer().send({ topic: 't', value: 'x' });
  await pass(3000);
  expect(await cluster.values('t')).toEqual([]);
  await run(client.admin().alterBrokerConfigs({ set: { 'min.insync.replicas': 1 } }));
  expect((await run(sent)).offset).toBe(0);
  await cluster.killNode(2);
  await cluster.startNode(3);
  await pass(3000);
  expect((await run(client.admin().describeTopic('t'))).partitions[0].leaderId).toBe(-1);
});

test('a move stalls under a tiny rate, and ends as soon as its leader has no limit', async () => {
  const { cluster, client, run, pass } = await clientWorld({ nodes: 2 });
  const admin = client.admin();
  await cluster.addTopic('t');
  for (let i = 0; i < 3; i++) await cluster.fill('t', 0, 100);
  await run(admin.alterBrokerConfigs({ set: { [RATE]: 1 } }));
  await run(admin.reassignPartitions({ topics: [{ topic: 't', replicationFactor: 2 }] }));
  const inSync = async () => (await run(admin.describeTopic('t'))).partitions[0].isrIds;
  await pass(5000);
  expect(await inSync()).toEqual([1]);
  await run(admin.alterBrokerConfigs({ nodeId: 1, set: { [RATE]: 0 } }));
  await pass(1000);
  expect(await inSync()).toEqual([1, 2]);
});

test.each([
  [{ set: { [RATE]: 5, 'node.id': 2 } }, '"node.id" cannot change while a broker runs'],
  [{ set: { 'log.retention.ms': 'soon' } }, 'log.retention.ms'],
  [{ nodeId: 1, set: { [RATE]: 5, 'log.retention.ms': 5 } }, 'set it for all brokers'],
  [{ nodeId: 0, set: { [RATE]: 5 } }, 'the cluster has no broker "0"'],
])('%j is refused, and changes nothing', async (changes, text) => {
  const { client, run, failure } = await clientWorld();
  const before = await run(client.admin().describeBrokerConfigs());
  expect((await failure(client.admin().alterBrokerConfigs(changes))).message).toContain(text);
  expect(await run(client.admin().describeBrokerConfigs())).toEqual(before);
});

test('to delete what is not set succeeds', () => {
  const plan = new ChangePlan(emptyImage, 0);
  const [deleted] = alterBrokerConfigs(plan, [
    { name: '', operations: [{ key: 'other.throttle', operation: 'delete', value: null }] },
  ]);
  expect([deleted.error, plan.records]).toEqual([undefined, []]);
});
