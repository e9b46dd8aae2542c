import { expect, test } from 'vitest';
import { Cluster } from '../../../../src/features/backup/cluster.ts';
import { backUpContinuously } from '../../../../src/features/backup/continuous.ts';
import { createBackup } from '../../../../src/features/backup/create.ts';
import { entriesOf } from '../../../../src/features/backup/manifest.ts';
import { rereadShare } from '../../../../src/features/backup/reread.ts';
import { verifyBackups } from '../../../../src/features/backup/upkeep.ts';
import { type BackupWorld, backupWorld, filesOf, large, TINY_PAGES } from './backup-world.ts';

async function backedUp(options = {}) {
  const world = await backupWorld(options);
  await world.cluster.addTopic('t');
  await world.send('t', large(3));
  return { world, first: await world.backUp() };
}

async function runContinuously(world: BackupWorld, count: number): Promise<void> {
  const stop = new AbortController();
  const deps = world.depsOf(world.client);
  const cluster = new Cluster(world.client, world.env, stop.signal, deps.warn);
  let made = 0;
  await world.run(
    backUpContinuously({ ...deps, cluster }, 1_000, async () => {
      if (++made === count) stop.abort();
    }),
  );
}

test.for(['single', 'continuous'])('a %s backup copies a corrupt file again', async (kind) => {
  const { world } = await backedUp();
  const { store, archive } = world;
  store.objects.get(store.dataFiles[0]!)![1_000]! ^= 1;
  await (kind === 'single' ? world.backUp() : runContinuously(world, 1));
  const { transfer } = world.depsOf(world.client);
  const newest = (await archive.ids()).slice(-1);
  expect(await world.run(verifyBackups(archive, newest, transfer))).toEqual([]);
  expect(world.warnings).toEqual([expect.stringMatching(/fails its checksum, so .* again/)]);
});

test('shares of a history that follow each other read each file in turn', async () => {
  const { world } = await backedUp({ paging: TINY_PAGES });
  await world.cluster.addTopic('u');
  for (let n = 0; n < 4; n++) {
    for (const topic of ['t', 'u']) await world.send(topic, large(3));
    await world.backUp();
  }
  const manifest = await world.backUp();
  const chunks = (await filesOf(world.archive, manifest)).filter((name) => name.endsWith('.log'));
  const read: string[] = [];
  world.store.before = (_, name) => name.endsWith('.log') && read.push(name);
  const [deps, lists] = [world.depsOf(world.client), entriesOf(manifest.topics)];
  let place;
  for (let n = 0; n < 2 * chunks.length; n++)
    place = (await world.run(rereadShare(deps, lists, place, 1))).rereadTo;
  expect(read.sort()).toEqual([...chunks, ...chunks].sort());
  expect(manifest.rereadTo).toBeDefined();
});

test('under a rule that expires files a backup completes and fails, and health says so', async () => {
  const { world } = await backedUp();
  const kinds = async () => {
    await world.pass(100);
    return (await world.run(world.admin.checkHealth())).problems.map(({ kind }) => kind);
  };
  world.store.expiryOf = async () => ({ atMs: 0, rule: 'tidy' });
  await expect(world.backUp()).rejects.toThrow(/is complete, but .*"tidy"/);
  expect(await world.archive.ids()).toHaveLength(2);
  expect(await kinds()).toContain('backup-expiring');
  await runContinuously(world, 2);
  expect(world.warnings).toEqual([expect.stringContaining('"tidy"')]);
  world.store.expiryOf = async () => undefined;
  await world.backUp();
  expect(await kinds()).not.toContain('backup-expiring');
});

test('a folder whose backups are gone gets no new one until that is confirmed', async () => {
  const { world } = await backedUp();
  const { store } = world;
  store.folder = '/mnt/backups';
  await world.backUp();
  store.objects.clear();
  await expect(world.backUp()).rejects.toMatchObject({ reason: 'unconfirmed' });
  await expect(runContinuously(world, 1)).rejects.toThrow('mounted');
  expect(store.objects.size).toBe(0);
  store.folder = '/mnt/new';
  await world.backUp();
  store.objects.clear();
  await world.run(createBackup({ ...world.depsOf(world.client), force: true }));
  const other = await world.another();
  await other.restore();
  store.objects.clear();
  await other.backUp();
});
