import { expect, test } from 'vitest';
import type { FileNode } from '../../../src/base/env/file-tree.ts';
import { DATA_DIR } from '../../support/server-cluster.ts';
import { rotFile } from '../env/bit-rot.ts';
import { IDS, SickCluster } from './sick-cluster.ts';

const SEGMENT = `${DATA_DIR}/t-0/${'0'.repeat(20)}.log`;
const FROM_DISK = { 'log.tail.cache.bytes': '0', 'log.journal.commit.max.bytes': '0' };
const SCRUBBING = { 'log.scrub.bytes.per.second': '4194304', 'log.scrub.interval.ms': '1000' };

const segmentOf = (cluster: SickCluster, id: number) =>
  cluster.node(id).machine.disk.tree.find(SEGMENT, 'find') as FileNode;

const FINDERS: Record<string, (cluster: SickCluster, id: number) => Promise<unknown>> = {
  'a reader': (cluster) => cluster.expectAllRecords(),
  'the scrubber': async () => {},
  recovery: (cluster, id) => {
    cluster.crash(id);
    return cluster.run(cluster.start(id));
  },
};

test.each(Object.keys(FINDERS))('a replica is refilled when %s meets a bad sector', async (by) => {
  const cluster = await SickCluster.open({ ...FROM_DISK, ...(by === 'the scrubber' && SCRUBBING) });
  const id = cluster.partitions[0]!.leader!;
  const bad = segmentOf(cluster, id);
  cluster.disk(id).badSectors.set(bad, bad.content.size - 1);
  await FINDERS[by]!(cluster, id);
  await cluster.pass(15_000);
  expect(segmentOf(cluster, id) === bad).toBe(false);
  cluster.expectInSync(...IDS);
  expect(cluster.partitions[0]!.leader).toBe(id);
  await cluster.expectAllRecords();
});

test('a read that fails only once is no damage', async () => {
  const cluster = await SickCluster.open(FROM_DISK);
  const before = cluster.partitions;
  cluster.disk(before[0]!.leader!).plan({ operation: 'read', path: /\.log$/, code: 'EIO' });
  await cluster.expectAllRecords();
  await cluster.pass(2_000);
  expect(cluster.partitions).toEqual(before);
});

test.each(['a reader', 'the scrubber'])('%s waits out a short failure of all disks', async (by) => {
  const cluster = await SickCluster.open({ ...FROM_DISK, ...(by === 'the scrubber' && SCRUBBING) });
  const before = cluster.partitions;
  for (const id of IDS) {
    const { badSectors } = cluster.disk(id);
    const segment = segmentOf(cluster, id);
    badSectors.set(segment, 0);
    cluster.scheduler.after(4_000, () => badSectors.delete(segment));
  }
  await FINDERS[by]!(cluster, 1);
  await cluster.pass(10_000);
  expect(cluster.partitions).toEqual(before);
  expect((await cluster.run(cluster.client.admin().checkHealth())).problems).toEqual([]);
});

/** Partition 0 has only two replicas in sync, and the first `count` of them have a bad batch. */
async function damagedAtMinimum(count: number) {
  const cluster = await SickCluster.open({ ...FROM_DISK, ...SCRUBBING });
  const [leader, follower, absent] = cluster.partitions[0]!.replicas;
  cluster.crash(absent!);
  const bad = [];
  for (const id of [leader!, follower!].slice(0, count)) {
    await cluster.write(3_000);
    const segment = segmentOf(cluster, id);
    bad.push({ id, segment, position: segment.content.size - 1 });
  }
  for (const { id, position } of bad)
    rotFile(cluster.node(id).machine.disk.state, SEGMENT, { type: 'flip', position, bit: 0 });
  await cluster.pass(10_000);
  return { cluster, follower, absent: absent!, bad };
}

test('a damaged leader hands over, and stays in sync until writes can do without it', async () => {
  const { cluster, follower, absent, bad } = await damagedAtMinimum(1);
  const { id, segment } = bad[0]!;
  expect(cluster.partitions[0]!.leader).toBe(follower);
  expect(await cluster.write(1_000)).toBeLessThan(1_000);
  expect(segmentOf(cluster, id) === segment).toBe(true);
  await cluster.run(cluster.start(absent));
  await cluster.pass(10_000);
  expect(segmentOf(cluster, id) === segment).toBe(false);
  cluster.expectInSync(...IDS);
  await cluster.expectAllRecords();
});

test('two damaged replicas alternate slowly, and a third copies the sound records of both', async () => {
  const { cluster, absent } = await damagedAtMinimum(2);
  expect(cluster.partitions[0]!.leaderEpoch).toBeLessThan(6);
  await cluster.run(cluster.start(absent));
  await cluster.pass(30_000);
  cluster.expectInSync(...IDS);
  await cluster.expectAllRecords();
});
