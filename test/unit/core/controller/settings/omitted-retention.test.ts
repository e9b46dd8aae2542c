import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { queueWorld } from '../../../../support/queue-world.ts';

type Configs = Record<string, string>;

const replacing = (name: string, configs: Configs) => [
  { name, replacement: Object.entries(configs).map(([key, value]) => ({ key, value })) },
];

async function world() {
  const { cluster, run, admin } = await queueWorld();
  const { controller } = cluster.servers.node(1).server.broker.services;
  return { run, admin, controller };
}

const from = (wanted: string, entries): Configs =>
  Object.fromEntries(
    entries.filter(({ source }) => source === wanted).map(({ name, value }) => [name, value]),
  );

test.each<[Configs, Configs, Configs]>([
  [{ 'retention.ms': '-1', 'segment.ms': '5000' }, {}, { 'retention.ms': '-1' }],
  [{ 'retention.ms': '30d' }, {}, { 'retention.ms': '2592000000' }],
  [{ 'retention.ms': '1d', 'retention.bytes': '1GiB' }, {}, {}],
  [{ 'retention.ms': '-1' }, { 'retention.ms': '5' }, { 'retention.ms': '5' }],
  [{ 'cleanup.policy': 'compact' }, {}, { 'cleanup.policy': 'compact' }],
  [{ 'cleanup.policy': 'compact,delete' }, {}, {}],
  [{ 'min.compaction.lag.ms': '9' }, {}, { 'min.compaction.lag.ms': '9' }],
  [{ 'deduplication.window.ms': '1s' }, {}, { 'deduplication.window.ms': '1000' }],
])('replacing %j with %j leaves %j', async (configs, given, left) => {
  const { run, admin, controller } = await world();
  await run(admin.createTopic({ name: 'u', configs }));
  const results = await run(controller.alterTopicConfigs(replacing('u', given), false, nodeCaller));
  expect(results).toEqual([{ name: 'u' }]);
  const [{ entries }] = await run(admin.describeConfigs(['u']));
  expect(from('topic', entries)).toEqual(left);
});

test('replacing the settings of all brokers keeps the mode, the repair and a longer retention', async () => {
  const { run, admin, controller } = await world();
  const kept = { 'access.mode': 'audit', 'cluster.repair': 'off', 'log.retention.ms': '-1' };
  await run(admin.alterBrokerConfigs({ set: { ...kept, 'log.segment.bytes': '2MiB' } }));
  const given = { 'message.max.bytes': '2000000' };
  await run(controller.alterBrokerConfigs(replacing('', given), false, nodeCaller));
  const { entries } = await run(admin.describeBrokerConfigs());
  expect(from('cluster', entries)).toEqual({ ...kept, ...given });
});
