import { expect, test } from 'vitest';
import { manifestName } from '../../../../src/features/backup/archive.ts';
import { Transfer } from '../../../../src/features/backup/transfer.ts';
import { listBackups, verifyBackups } from '../../../../src/features/backup/upkeep.ts';
import { type BackupWorld, backupWorld, large } from './backup-world.ts';

const DAY_MS = 86_400_000;

/** Three backups with a file each. The last no longer needs the first file. */
async function threeBackups() {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  const ids = [];
  for (let n = 0; n < 3; n++) {
    await world.send('t', large(3));
    if (n === 2) await world.cluster.deleteRecords('t', 0, 3);
    ids.push((await world.backUp()).id);
    await world.pass(10_000);
  }
  return { world, ids, files: world.store.dataFiles };
}

const verify = async ({ archive, env }: BackupWorld) =>
  await verifyBackups(archive, await archive.ids(), new Transfer(env));

test('verify names each damaged file with its records and backups, and a restore stops at it', async () => {
  const { world, ids, files } = await threeBackups();
  const { objects } = world.store;
  expect(await verify(world)).toEqual([]);
  objects.delete(files[0]!);
  // No checksum of a batch covers its offset.
  objects.get(files[2]!)![7]! ^= 1;
  expect(await verify(world)).toEqual([
    {
      file: files[0],
      problem: 'is missing',
      records: 't-0, offsets 0 to 2',
      backups: ids.slice(0, 2),
    },
    {
      file: files[2],
      problem: 'fails its checksum',
      records: 't-0, offsets 6 to 8',
      backups: [ids[2]],
    },
  ]);
  const other = await world.another();
  await expect(other.restore({ backup: ids[0] })).rejects.toThrow(`${files[0]} is missing`);
  expect(await other.run(other.admin.listTopics())).toEqual([]);
  await expect(other.restore()).rejects.toThrow(`${files[2]} fails its checksum`);
  await expect(other.read('t')).rejects.toThrow('is being restored');
});

test('any flipped byte of a manifest is found', async () => {
  const { world, ids } = await threeBackups();
  const name = manifestName(ids[2]!);
  const bytes = world.store.objects.get(name)!;
  for (const at of bytes.keys()) {
    bytes[at]! ^= 1;
    await expect(world.archive.manifest(ids[2]!)).rejects.toThrow(`${name} fails its checksum`);
    bytes[at]! ^= 1;
  }
  bytes[100]! ^= 1;
  const { backups, damage } = await listBackups(world.archive);
  expect([backups.length, damage]).toEqual([2, await verify(world)]);
  await expect(world.prune()).rejects.toThrow(name);
  await world.backUp();
  expect(world.warnings).toEqual([expect.stringContaining(name)]);
});

test('prune removes old backups and only the files that nothing else needs', async () => {
  const { world, ids, files } = await threeBackups();
  const { store, prune } = world;
  await world.send('t', large(6));
  store.failAt(2, 'put');
  await expect(world.backUp({ rate: 1 << 18 })).rejects.toThrow();
  store.heal();
  const unfinished = store.dataFiles.at(-1)!;
  const stray = files[0]!.replace(/0-3-/, '0-2-');
  for (const name of [stray, 'data/notes.txt']) await store.put(name, new Uint8Array(1));
  expect((await prune({ keepMs: DAY_MS })).freedBytes).toBe(0);
  store.nowMs = () => 2 * DAY_MS;
  expect((await prune({ isDryRun: true })).removed).toEqual(ids.slice(0, 2));
  expect((await prune({ keepMs: 29_000 })).kept).toEqual(ids.slice(1));
  expect(store.dataFiles).toEqual([...files, unfinished, 'data/notes.txt']);
  expect((await prune({})).kept).toEqual([ids[2]]);
  expect(store.dataFiles).toEqual([...files.slice(1), unfinished, 'data/notes.txt']);
  expect(await verify(world)).toEqual([]);
});

test('prune keeps the older backups while the newest lacks a file', async () => {
  const { world, ids, files } = await threeBackups();
  await world.store.remove(files[2]!);
  await expect(world.prune()).rejects.toThrow(`${files[2]} is missing`);
  expect(await world.archive.ids()).toEqual(ids);
  await world.backUp();
  expect((await world.prune()).removed).toEqual(ids);
  expect(await verify(world)).toEqual([]);
});

test('the list shows which backup still has the records of a topic', async () => {
  const { world } = await threeBackups();
  await world.cluster.addTopic('other');
  await world.send('other', ['a=1']);
  await world.cluster.deleteRecords('t', 0, 9);
  await world.backUp();
  const recordsOf = async (topic?: string) =>
    (await listBackups(world.archive, topic)).backups.map(({ records }) => records);
  expect([await recordsOf('t'), await recordsOf('other')]).toEqual([[3, 6, 6, 0], [1]]);
  await world.restore({ topic: 't', as: 'u' });
  expect(world.warnings).toContainEqual(expect.stringContaining('has no record of t, so'));
});
