import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { resume } from '../../../../src/features/backup/copy-partition.ts';
import { createBackup } from '../../../../src/features/backup/create.ts';
import { type BackupWorld, backupWorld, large } from './backup-world.ts';

const RATE = 256 * 1024;
const COMPACTED = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': '1000',
  'min.cleanable.dirty.ratio': '0',
};
const CLEANING = { 'log.cleaner.backoff.ms': '500' };

async function restored(world: BackupWorld, topic: string): Promise<string[]> {
  const other = await world.another();
  await other.restore();
  return await other.read(topic);
}

test('a run copies only what is new, and nothing if nothing is', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', large(10));
  expect((await world.backUp()).copied).toBeGreaterThan(1_000_000);
  expect((await world.backUp()).copied).toBe(0);
  await world.send('t', ['a=1']);
  expect((await world.backUp()).copied).toBeLessThan(100);
  expect((await world.backUp({ full: true })).copied).toBeGreaterThan(1_000_000);
  expect(await restored(world, 't')).toEqual(await world.read('t'));
  expect(world.warnings).toEqual([]);
});

test('frequent small backups pile up no files in the newest', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  for (let n = 0; n < 5; n++) {
    await world.send('t', [`k=${n}`]);
    await world.backUp();
  }
  expect((await world.backUp()).topics[0]!.partitions[0]!.chunks).toHaveLength(1);
});

test('an interrupted backup does not count, and the next run goes on with it at the given rate', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', large(30));
  world.store.failAt(8);
  await expect(world.backUp({ rate: RATE })).rejects.toThrow('the store has failed');
  expect(await world.archive.ids()).toEqual([]);
  world.store.heal();
  const beganMs = world.elapsedMs();
  const { copied } = await world.backUp({ rate: RATE });
  expect(copied).toBeLessThan(1_000_000);
  expect(world.elapsedMs() - beganMs).toBeGreaterThanOrEqual((1000 * copied) / RATE);
  expect(await restored(world, 't')).toEqual(await world.read('t'));
});

test('a file that is lost is copied again', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', large(10));
  await world.backUp({ rate: RATE });
  const lost = world.store.dataFiles[1]!;
  world.store.objects.delete(lost);
  await world.backUp();
  expect(world.warnings).toEqual([expect.stringContaining(`${lost} is missing`)]);
  expect(await restored(world, 't')).toEqual(await world.read('t'));
});

test('a partition that has diverged is copied anew, although it is as long as before', async () => {
  const world = await backupWorld({ nodes: 3 });
  const { cluster, admin, run } = world;
  await cluster.addTopic('t');
  await cluster.move('t', 0, 2);
  await world.send('t', large(5, 'old'));
  await world.backUp();
  await cluster.killNode(2);
  await world.pass(10_000);
  await run(admin.recreatePartition({ topic: 't', partition: 0 }));
  await world.send('t', large(6, 'new'));
  await world.backUp();
  expect(world.warnings).toEqual([expect.stringContaining('t-0 is copied anew')]);
  expect(await restored(world, 't')).toEqual(await world.read('t'));
});

test('a key stays deleted whose tombstone came and went between two backups', async () => {
  const world = await backupWorld({ settings: CLEANING });
  await world.run(world.admin.createTopic({ name: 't', partitionCount: 1, configs: COMPACTED }));
  await world.send('t', ['gone=1', ...large(3)]);
  await world.backUp();
  for (const texts of [['gone', 'a=1'], ['b=1'], ['c=1']]) {
    await world.send('t', texts);
    world.log('t').roll();
    await world.pass(5_000);
  }
  expect(world.log('t').tombstonesFrom).toBe(5);
  await world.backUp();
  expect(world.warnings).toEqual([expect.stringContaining('dropped tombstones')]);
  expect((await restored(world, 't')).join()).not.toContain('gone');
  expect((await world.backUp()).copied).toBe(0);
});

test('a key keeps a value when compaction passes the cut during the copy', async () => {
  const world = await backupWorld({ settings: CLEANING });
  await world.run(world.admin.createTopic({ name: 't', partitionCount: 1, configs: COMPACTED }));
  await world.send('t', [...large(12), 'late=1']);
  world.store.before = async (_, name) => {
    if (!name.startsWith('data/')) return;
    world.store.heal();
    await world.producer.send({ topic: 't', key: 'late', value: '2' });
    world.log('t').roll();
    await delay(5_000, world.env.timers);
  };
  await world.backUp({ rate: RATE });
  expect((await restored(world, 't')).slice(12)).toEqual(['13:late=2']);
});

test('a backup outlives a leader, and records that are deleted under it', async () => {
  const world = await backupWorld({ nodes: 3 });
  await world.cluster.addTopic('t');
  await world.cluster.move('t', 0, 2, 3, 1);
  await world.send('t', large(30));
  const backingUp = createBackup(world.depsOf(world.client, RATE));
  await world.pass(1_500);
  await world.cluster.deleteRecords('t', 0, 17);
  await world.pass(2_000);
  await world.cluster.killNode(2);
  await world.run(backingUp);
  expect(await restored(world, 't')).toEqual(await world.read('t'));
});

test('a partition without a leader fails the backup by name', async () => {
  const world = await backupWorld({ nodes: 2 });
  await world.cluster.addTopic('t', 2);
  await world.cluster.killNode(2);
  await expect(world.backUp()).rejects.toThrow('t-1 has no leader');
  expect(world.warnings).toEqual([expect.stringMatching(/^t-1 has no leader; .* tries again/)]);
  expect(await world.archive.ids()).toEqual([]);
});

test('without a majority a backup blames the missing controller', async () => {
  const world = await backupWorld({ nodes: 2 });
  await world.cluster.killNode(1);
  await expect(world.backUp()).rejects.toThrow('there is no controller');
});

test('the cluster remembers the last backup, and no other cluster may use its destination', async () => {
  const world = await backupWorld();
  const manifest = await world.backUp();
  expect(world.cluster.servers.node(1).server!.image.backupMs).toBe(manifest.timeMs);
  await world.archive.complete({ ...manifest, clusterId: 'other' });
  await expect(world.backUp()).rejects.toThrow('has backups of cluster other');
});

test('the copy of a compacted partition does not grow for ever', () => {
  const chunk = { from: 0, to: 10, bytes: 30e6, crc: 0, lastEpoch: 0, latestMs: 0 };
  const facts = { leaderEpoch: 0, tombstonesSeenTo: 0, compactedTo: 0, uncheckedBefore: 0 };
  const log = {
    ...facts,
    startOffset: 0,
    stableOffset: 10,
    endOffset: 10,
    open: [],
    copiedEpoch: 0,
    compacted: true,
    tombstonesFrom: 0,
  };
  const brokenAt = (sizeBytes: number) =>
    resume({ ...facts, chunks: [chunk] }, { ...log, sizeBytes }, 0).broken;
  expect([brokenAt(15e6), brokenAt(1e6)]).toEqual([undefined, 'outgrown']);
});

test('a deleted topic is in no backup, and its namesake gets nothing of its state', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['old=1']);
  await world.run(world.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await world.run(world.producer.schedule({ topic: 't', key: 'old', value: '2', delayMs: 9_000 }));
  await world.run(world.admin.deleteTopic('t'));
  await world.cluster.addTopic('t');
  await world.backUp();
  const other = await world.another();
  expect((await other.restore()).topics).toEqual(['t']);
  await other.pass(30_000);
  expect(await other.read('t')).toEqual([]);
  expect((await other.run(other.admin.listGroups())).groups).toEqual([]);
});
