import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { queueWorld } from '../../../../support/queue-world.ts';

test.each(['retention.ms', 'retention.bytes'])('a table refuses %s', async (key) => {
  const { admin, run } = await queueWorld();
  const refusal = `a table cannot have ${key}`;
  const set = { [key]: 1e9 };
  await expect(run(admin.createTable('a', { configs: set }))).rejects.toThrow(refusal);
  await run(admin.createTable('a', { configs: { [key]: -1 } }));
  await expect(run(admin.alterConfigs([{ name: 'a', set }], { force: true }))).rejects.toThrow(
    refusal,
  );
});

test('a table that has a retention can still be declared, changed and restored', async () => {
  const { admin, run, cluster } = await queueWorld();
  const { controller } = cluster.servers.node(1).server.broker.services;
  const set = { 'retention.ms': '1d' };
  const configs = { ...set, 'key.index': 'table' };
  const table = { name: 'a', partitionCount: 1, replicationFactor: 1, configs };
  await run(controller.createTopics([table], false, nodeCaller));
  await run(admin.createTable('a', { configs: set }));
  await run(admin.alterConfigs([{ name: 'a', set: { ...set, 'segment.ms': '1h' } }]));
  await run(admin.createTopics([{ ...table, name: 'b' }], { validateOnly: true, force: true }));
  const [{ entries }] = await run(
    admin.describeConfigs(['a'], { keys: ['retention.ms', 'segment.ms'] }),
  );
  expect(entries.map(({ value }) => value)).toEqual(['86400000', '3600000']);
});
