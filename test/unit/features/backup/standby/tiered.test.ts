import { expect, test } from 'vitest';
import { Archive } from '../../../../../src/features/backup/archive.ts';
import { restoreBucket } from '../../../../../src/features/backup/bucket/restore-bucket.ts';
import { Cluster } from '../../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { followBackups } from '../../../../../src/features/backup/standby/follow.ts';
import { Transfer } from '../../../../../src/features/backup/transfer.ts';
import { numbers, padded, SWEPT_MS, TIERED, tierWorld } from '../../../../support/tier-world.ts';
import { MemoryStore, strings } from '../backup-world.ts';

const WEEK_MS = 7 * 86_400_000;

type Site = Awaited<ReturnType<typeof tierWorld>>;

async function tieredSites() {
  const original = await tierWorld({ seed: 2, configs: { 'retention.ms': '-1' } });
  const standby = await tierWorld({ seed: 3 });
  await standby.run(standby.admin.deleteTopic('t', { purge: true }));
  const store = new MemoryStore();
  const warn = (text: string) => expect(text).not.toContain('keeps trying');
  const depsOf = ({ client, servers: { clients } }: Site, signal?: AbortSignal) => ({
    archive: new Archive(store),
    warn,
    cluster: new Cluster(client, clients.env, signal, warn),
    transfer: new Transfer(clients.env),
  });
  return {
    original,
    standby,
    depsOf,
    async syncAndPassWeek() {
      await original.run(createBackup(depsOf(original)));
      const stop = new AbortController();
      await standby.run(followBackups(depsOf(standby, stop.signal), {}, async () => stop.abort()));
      for (const site of [original, standby]) {
        await site.pass(2_000);
        site.servers.scheduler.skippedMs += WEEK_MS;
        await site.pass(2 * SWEPT_MS);
      }
    },
  };
}

test('a store that stays closed for weeks uploads, evicts, and erases from its bucket', async () => {
  const { original, standby, depsOf, syncAndPassWeek } = await tieredSites();
  const configs = { ...TIERED, 'local.retention.bytes': '-2', 'local.retention.ms': '1d' };
  await original.run(original.admin.createEventStore('s', { partitionCount: 1, configs }));
  const store = original.client.eventStore('s', strings);
  for (let n = 0; n < 20; n++)
    for (const key of ['SECRET', 'KEPT'])
      await original.run(store.append(key.toLowerCase(), [padded(key)], { expected: 'any' }));
  await syncAndPassWeek();
  await syncAndPassWeek();
  expect(standby.objectsWith('SECRET')).not.toEqual([]);
  expect(standby.replica(1, 's').log.localStartOffset).toBe(40);

  await original.run(store.erase('secret'));
  await syncAndPassWeek();
  await syncAndPassWeek();
  expect(original.objectsWith('SECRET')).toEqual([]);
  expect(standby.objectsWith('SECRET')).toEqual([]);

  await standby.run(restoreBackup(depsOf(standby), { promotes: true }));
  const promoted = standby.client.eventStore('s', strings);
  await standby.run(promoted.append('kept', ['new'], { expected: 39 }));
  expect(await standby.run(Array.fromAsync(promoted.read('kept')))).toHaveLength(21);
});

test('the bucket follows the log start, and both buckets restore after the promotion', async () => {
  const { original, standby, depsOf, syncAndPassWeek } = await tieredSites();
  await original.fill(40, () => ({ key: 'DELETED' }));
  await syncAndPassWeek();
  expect(standby.objectsWith('DELETED')).not.toEqual([]);
  await original.fill(40);
  await original.run(
    original.admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 45 }]),
  );
  await syncAndPassWeek();
  expect(standby.objectsWith('DELETED')).toEqual([]);
  await original.fill(20);
  original.servers.scheduler.skippedMs += WEEK_MS;
  await original.pass(5_000);

  await standby.run(restoreBackup(depsOf(standby), { promotes: true }));
  expect(await standby.run(standby.replay())).toEqual(numbers(45, 80));
  await standby.pass(5_000);
  for (const [from, to, end] of [
    [standby, await tierWorld({ seed: 4 }), 80],
    [original, standby, 100],
  ] as const) {
    await to.run(to.admin.deleteTopic('t'));
    const store = from.bucket.readOnlyCopy();
    await to.run(restoreBucket({ ...depsOf(to), store }, { topic: 't' }));
    expect(await to.run(to.replay())).toEqual(numbers(45, end));
  }
});

test('a promotion keeps the evicted records of an excluded topic', async () => {
  const { original, standby, depsOf, syncAndPassWeek } = await tieredSites();
  const producer = original.client.producer(strings);
  for (let n = 0; n < 20; n++)
    await original.run(producer.send({ topic: 't', value: padded(`${n}`) }));
  await syncAndPassWeek();
  expect(standby.replica(1, 't').log.localStartOffset).toBeGreaterThan(0);
  await original.run(createBackup({ ...depsOf(original), excluded: ['t'] }));
  await standby.run(
    restoreBackup(depsOf(standby), {
      promotes: true,
      configs: { 'retention.ms': '1000' },
      force: true,
    }),
  );
  await standby.pass(2 * SWEPT_MS);
  const names = (await standby.run(standby.admin.listTopics())).map(({ name }) => name);
  const topics = names.filter((name) => name.startsWith('t.standby'));
  const records = standby.client.consumer({ topics, from: 'earliest', until: 'end' });
  expect(await standby.run(Array.fromAsync(records))).toHaveLength(20);
});
