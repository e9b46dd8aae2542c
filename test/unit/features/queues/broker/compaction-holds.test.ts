import { expect, test } from 'vitest';
import { queueWorld, upTo } from '../../../../support/queue-world.ts';

test('no replica compacts unfinished jobs, and each compacts finished ones', async () => {
  const settings = { 'log.cleaner.backoff.ms': '500ms' };
  const { run, pass, admin, cluster, send, work } = await queueWorld({}, { nodes: 2, settings });
  const configs = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 1_000 };
  await run(admin.alterConfigs([{ name: 't', set: configs }]));
  await cluster.move('t', 0, 1, 2);
  await run(admin.electLeaders([{ topic: 't', partition: 0 }]));
  const compactedTo = (id: number) =>
    cluster.servers.node(id).server.broker.services.replicas.partition('t', 0).log.compactedTo;
  for (const n of upTo(10)) await send([n], { key: 'a' });
  await pass(70_000);
  expect([1, 2].map(compactedTo)).toEqual([0, 0]);
  const { seen } = work();
  await pass(70_000);
  expect(seen).toHaveLength(10);
  expect([1, 2].map(compactedTo)).toEqual([10, 10]);
});
