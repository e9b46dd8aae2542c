import { expect, test } from 'vitest';
import { queueWorld } from '../../../../support/queue-world.ts';

test('jobs that compaction takes are logged with their number, but not those before a new queue', async () => {
  const settings = { 'log.cleaner.backoff.ms': '500ms' };
  const world = await queueWorld({ holdRetention: false }, { settings });
  const { run, pass, admin, client, cluster } = world;
  const set = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '100' };
  await run(admin.alterConfigs([{ name: 't', set }]));
  await world.counts();
  await world.send([1, 2, 3, 4], { key: 'a' });
  await pass(3_000);
  await run(admin.createQueue('late', { topics: ['t'] }));
  void client.queue('late').run(() => {});
  const { seen } = world.work();
  await pass(500);
  expect(seen).toEqual(['4#1']);
  const lines = cluster.servers
    .node(1)
    .log.filter(({ message }) => /before their jobs/.test(message));
  expect(lines.map(({ fields }) => fields.count)).toEqual([3]);
});
