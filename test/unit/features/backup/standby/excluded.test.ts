import { expect, test } from 'vitest';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { COMPACTED, topicsOf, twoSites } from './two-sites.ts';

test('a promotion keeps the old records of every kind of excluded topic', async () => {
  const { original, standby, sync, follow } = await twoSites();
  const { admin, run, client } = original;
  const kinds = {
    plain: { 'retention.ms': '1h', 'retention.bytes': '100000' },
    store: { 'key.index': 'events', 'allowed.writes': 'all' },
    table: { 'key.index': 'table', 'allowed.writes': 'all' },
    compacted: { ...COMPACTED, 'cleanup.policy': 'compact,delete' },
    deduplicated: { 'deduplication.window.ms': '1h' },
  };
  for (const [name, configs] of Object.entries(kinds)) {
    await run(admin.createTopic({ name, partitionCount: 1, configs }));
    await original.send(name, ['k=1']);
  }
  await run(admin.createQueue('q', { topics: ['store'] }));
  void client.queue('q').run((job) => job.reject('no'));
  await original.pass(3_000);
  await sync();
  const excluded = [...Object.keys(kinds), 'q.dead-letters'];
  await run(createBackup({ ...original.depsOf(client), excluded }));
  await follow();
  standby.cluster.servers.scheduler.skippedMs += 60 * 86_400_000;
  await standby.restore();
  await standby.pass(310_000);
  for (const kind of excluded) {
    const { name } = topicsOf(standby).find(({ name }) => name.startsWith(`${kind}.standby`))!;
    expect(await standby.read(name), kind).toEqual(['0:k=1']);
  }
});
