import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { offset } from '../../../../src/base/model/ids.ts';
import { makeBatch } from '../log/log-world.ts';
import { ReplicaWorld } from './replica-world.ts';

/** What is left of records when leaders change at a bad moment. */

async function expectEqual(world: ReplicaWorld, leader: number) {
  await world.replicated(leader);
  const expected = await world.bytesOf(leader);
  for (const id of world.replicas.keys()) expect(await world.bytesOf(id)).toEqual(expected);
}

test('a follower that restarts keeps what it has beyond its high watermark, and leads with it', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.until(() => world.replica(1).partition.highWatermark === 1);
  expect(world.replica(2).partition.highWatermark, 'it is told later').toBe(0);
  world.crash(2);
  world.crash(1);
  await world.start(2);
  world.elect(2, 2, { isr: [2, 3] });
  expect(world.replica(2).partition.log.logEndOffset).toBe(1);
  await world.start(1);
  world.elect(2, 2);
  await expectEqual(world, 2);
});

test('what only an old leader has gives way to what the new one wrote at the same offset', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  world.cut(1, 2);
  world.cut(1, 3);
  world.append(1, 3);
  await world.pass(100);
  world.crash(1);
  world.elect(2, 2, { isr: [2, 3] });
  world.append(2);
  await world.replicated(2, [2, 3]);
  world.wires.mend();
  await world.start(1);
  world.elect(2, 2);
  await expectEqual(world, 2);
  expect(world.replica(1).partition.log.logEndOffset).toBe(2);
  expect(world.said(1, 'were never safe')).toHaveLength(1);
});

test('a follower that slept through elections is checked, though it has the same leader', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  world.replica(3).logs.machine.pause();
  world.elect(2, 2, { told: [1, 2] });
  world.append(2);
  await world.replicated(2, [1, 2]);
  world.elect(1, 3, { told: [1, 2] });
  world.append(1);
  await world.replicated(1, [1, 2]);
  world.replica(3).logs.machine.resume();
  world.elect(1, 3);
  await expectEqual(world, 1);
});

test('a leader that wrote nothing leaves its mark, by which others find where they part', async () => {
  const world = await ReplicaWorld.open();
  world.elect(3, 1, { told: [3], isr: [3], minInSync: 1 });
  world.append(3, 5);
  await world.pass(100);
  world.elect(1, 2, { told: [1, 2], isUnclean: true });
  await world.pass(100);
  world.elect(2, 3, { told: [1, 2] });
  world.append(2);
  await world.replicated(2, [1, 2]);
  world.elect(2, 3);
  await expectEqual(world, 2);
  expect(world.replica(3).partition.log.logEndOffset).toBe(1);
});

test('a follower of an older epoch makes nothing safe', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  const stale = world.replica(2).partition;
  world.elect(1, 2, { told: [1] });
  world.append(1);
  await world.pass(5_000);
  expect(stale.log.logEndOffset).toBe(1);
  expect(world.replica(1).partition.highWatermark).toBe(1);
  world.elect(1, 2);
  await world.until(() => world.replica(1).partition.highWatermark === 2);
});

test('a leader that has not heard of its successor makes nothing safe any more', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  world.elect(2, 2, { told: [2, 3] });
  const told: string[] = [];
  const end = offset(world.append(1));
  const settle = (error: { name: string } | null) => told.push(error?.name ?? 'safe');
  world.replica(1).partition.whenSafe('all', { offset: end, deadlineMs: Infinity, settle });
  await world.pass(30_000);
  expect(told).toEqual([]);
  const read = world
    .replica(1)
    .partition.read(offset(1), { maxBytes: 1_000, isolation: 'read_uncommitted' });
  expect(read, 'nor does anybody read it').toMatchObject({ bytes: 0 });
  world.elect(2, 2);
  expect(told).toEqual(['NOT_LEADER_OR_FOLLOWER']);
  await expectEqual(world, 2);
});

test('a reader ahead of the high watermark of a new leader waits, and goes on with the same records', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  world.append(1);
  await world.until(() => world.replica(1).partition.highWatermark === 2);
  world.crash(1);
  world.elect(2, 2, { isr: [2, 3] });
  const { partition } = world.replica(2);
  expect(partition.highWatermark).toBe(0);
  expect(partition.knowsSafeRecords).toBe(false);
  expect(
    partition.read(offset(2), { maxBytes: 1_000, isolation: 'read_uncommitted' }),
  ).toMatchObject({ ok: true, bytes: 0 });
  await world.until(() => partition.knowsSafeRecords);
  expect(partition.highWatermark).toBe(2);
});

test('a follower cuts first and learns the high watermark after that', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1, { told: [1], isr: [1], minInSync: 1 });
  world.append(1, 5);
  await world.pass(100);
  world.elect(2, 2, { told: [2, 3], isr: [2, 3], isUnclean: true });
  world.append(2, 9);
  await world.replicated(2, [2, 3]);
  const old = world.replica(1).partition;
  const before = await world.bytesOf(2);
  world.elect(2, 2);
  await world.until(() => old.highWatermark === 9);
  expect(await world.bytesOf(1)).toEqual(before);
});

test('a replica whose disk was emptied is filled, and counts for nothing before that', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1);
  for (let count = 0; count < 30; count++) world.append(1, 5);
  await world.replicated(1);
  const { partition, logs } = world.replica(2);
  partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
  world.replica(2).network.unfollow(partition);
  await logs.run(
    partition.follower.truncate(() => partition.log.truncateFullyAndStartAt(offset(0))),
  );
  const end = world.append(1);
  world.elect(1, 1);
  await world.until(() => partition.log.flushedOffset > 10);
  expect(world.replica(1).partition.highWatermark).toBe(150);
  await world.until(() => world.replica(1).partition.highWatermark === end);
  await expectEqual(world, 1);
});

test('a replica that was away until the log starts later begins where it starts, within a batch, too', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  world.crash(3);
  world.elect(1, 1, { isr: [1, 2] });
  for (let count = 0; count < 20; count++) world.append(1, 10);
  await world.replicated(1, [1, 2]);
  const { partition } = world.replica(1);
  await world.scheduler.complete(partition.log.advanceLogStart(offset(155)));
  await world.start(3);
  world.elect(1, 1);
  await world.replicated(1);
  await world.until(() => world.replica(3).partition.log.logStartOffset === 155);
  const [first] = await world.replica(3).logs.readAll(155);
  expect(first).toEqual((await world.replica(1).logs.readAll(155))[0]);
});

test('a record that was answered is on every replica in sync, whatever fails with all of them', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  const answered: number[] = [];
  for (let count = 0; count < 40; count++) {
    const outcome = world.replica(1).partition.append(makeBatch({ tag: count }), 'client');
    if (!outcome.ok) throw new Error(outcome.detail);
    world.replica(1).partition.whenSafe('all', {
      offset: offset(outcome.lastOffset + 1),
      deadlineMs: Infinity,
      settle: (error) => {
        if (error === null) answered.push(outcome.lastOffset);
      },
    });
    await world.pass(1);
  }
  for (const id of [1, 2, 3]) world.crash(id, 'power');
  expect(answered.length).toBeGreaterThan(5);
  for (const id of [1, 2, 3]) {
    await world.start(id);
    expect(world.replica(id).partition.log.logEndOffset).toBeGreaterThan(answered.at(-1)!);
  }
});
