import { beforeEach, expect, test } from 'vitest';
import { DiskSpace } from '../../../../../src/core/log/disk/disk-space.ts';

const GIB = 1024 ** 3;

let disk;
beforeEach(() => {
  disk = { free: 0, total: 0, owed: 0, nowMs: 0, told: [], looks: 0 };
});

const spaceOf = (reserveBytes = -1) => {
  const report = (_, message) => disk.told.push(message);
  return new DiskSpace(
    { directory: 'data', reserveBytes },
    {
      files: {
        space: async () => {
          disk.looks++;
          if (disk.free < 0) throw new Error('no such call');
          return { freeBytes: disk.free, totalBytes: disk.total };
        },
      },
      clock: { monotonicMs: () => disk.nowMs },
      reporter: { info: report, warn: report, error: report },
      unwrittenBytes: () => disk.owed,
    },
  );
};

test('a twentieth of a small disk is kept free, and at most a GiB', async () => {
  disk = { ...disk, free: 500, total: 10_000 };
  const space = spaceOf();
  await space.refresh();
  expect(space.take(1)).toBe(
    'the disk of the broker has 500 bytes free, and 500 are kept free (log.disk.free.min.bytes); nothing was stored',
  );
  disk = { ...disk, free: GIB + 4_000, total: 1_000 * GIB };
  const large = spaceOf();
  await large.refresh();
  expect([large.take(600), large.take(400), large.take(1)]).toEqual([
    ...[null, null],
    expect.stringContaining(`${GIB} are kept free`),
  ]);
});

test('what waits to be written is not free, and others have their share', async () => {
  disk = { ...disk, free: 2_000, total: 10_000, owed: 600 };
  const space = spaceOf(1_000);
  await space.refresh();
  expect([space.take(100), space.take(1)]).toEqual([null, expect.any(String)]);
});

test('a disk is full when an append cannot fit, not when others have used up a look', async () => {
  disk = { ...disk, free: 1_400, total: 10_000 };
  const space = spaceOf(1_000);
  await space.refresh();
  expect(space.refused(100)).toBe(false);
  await space.refresh();
  expect(space.isShort).toBe(false);
  expect(space.refused(101)).toBe(true);
  await space.refresh();
  expect(space.isShort).toBe(true);
});

test('what is taken while it looks counts', async () => {
  disk = { ...disk, free: 1_400, total: 10_000 };
  const space = spaceOf(1_000);
  await space.refresh();
  const look = space.refresh();
  expect(space.take(60)).toBe(null);
  await look;
  expect([space.take(41), space.take(40)]).toEqual([expect.any(String), null]);
});

test('it looks again while records come, and takes them when there is space', async () => {
  disk = { ...disk, free: 900, total: 10_000 };
  const space = spaceOf(1_000);
  await space.refresh();
  expect(space.take(1)).toContain('900 bytes free');
  // A little more is none: it would be gone at once.
  for (const [free, isTaken] of [
    [1_100, false],
    [1_200, true],
    [1_100, true],
    [1_000, false],
  ]) {
    disk.free = free;
    disk.nowMs += 1_000;
    space.take(1);
    await Promise.resolve();
    await Promise.resolve();
    expect(space.take(1) === null, `${free}`).toBe(isTaken);
  }
  expect(disk.told).toEqual([
    'the disk is full: no records are taken until it has space',
    'the disk has space again: records are taken',
    'the disk is full: no records are taken until it has space',
  ]);
  const { looks } = disk;
  for (let i = 0; i < 100; i++) space.take(1);
  expect(disk.looks).toBe(looks);
});

test('a disk that does not tell is written to', async () => {
  disk.free = -1;
  const space = spaceOf();
  await space.refresh();
  expect(space.take(GIB)).toBe(null);
  expect(disk.told).toEqual(['it is not known how much space the disk has']);
});

test.each([
  ['records', true, 900],
  ['dead letters', false, 700],
  ['tombstones', false, 500],
  ['coordination', false, 300],
  ['coordination', true, 200],
  ['compaction', false, 100],
])('%s (follower: %s) use a reserve of 1000 bytes down to %i', async (use, isFollower, floor) => {
  disk = { ...disk, free: 1_000, total: 10_000 };
  const space = spaceOf(1_000);
  for (let looks = 0; looks < 100; looks++) {
    await space.refresh();
    expect(space.takeFromReserve(1, 'records')).toBe(false);
    while (space.takeFromReserve(1, use, isFollower)) disk.free--;
  }
  expect(disk.free).toBe(floor + 3);
});

test('the reserve is no part of what replicas can use', async () => {
  disk = { ...disk, free: 900, total: 10_000 };
  const space = spaceOf(1_000);
  await space.refresh();
  expect(space.usable).toEqual({ freeBytes: 0, totalBytes: 9_000 });
});
