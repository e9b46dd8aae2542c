import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { leaderEpoch, nodeId, offset } from '../../../../src/base/model/ids.ts';
import { ManagerWorld } from './manager-world.ts';
import { ReplicaWorld } from './replica-world.ts';

/** Replica 1 leads and has three safe records; replica 2 follows and serves readers. */
async function followed(ids = [1, 2]) {
  const world = await ReplicaWorld.open(ids);
  world.elect(1, 1);
  for (let count = 0; count < 3; count++) world.append(1);
  await world.replicated(1);
  const { partition } = world.replica(2);
  partition.follower.serveReaders(leaderEpoch(1));
  const told = [];
  const wait = (at) =>
    partition.whenReadable({
      offset: offset(at),
      deadlineMs: Number.POSITIVE_INFINITY,
      settle: (error) => told.push(error?.name ?? 'readable'),
    });
  const read = (from) =>
    partition.read(offset(from), { maxBytes: 100_000, isolation: 'read_uncommitted' });
  const fromFile = (from) => world.scheduler.complete(read(from));
  return { world, partition, told, wait, read, fromFile };
}

test('a follower serves what is safe, and wakes who waits when more is', async () => {
  const { world, told, wait, read, fromFile } = await followed();
  expect(await fromFile(1)).toMatchObject({ ok: true, nextOffset: 3 });
  expect(read(3)).toMatchObject({ ok: true, bytes: 0 });
  wait(3);
  wait(4);
  expect(told).toEqual(['readable']);
  world.append(1);
  await world.replicated(1);
  expect(told).toEqual(['readable', 'readable']);
  expect(read(3)).toMatchObject({ ok: true, nextOffset: 4 });
});

test('what is not safe yet is not served, and an offset is out of range only for a confirmed follower', async () => {
  const { world, partition, read } = await followed([1, 2, 3]);
  // It is in sync and lacks the record.
  world.cut(1, 3);
  world.append(1);
  await world.until(() => partition.log.logEndOffset === 4);
  expect(read(3)).toMatchObject({ ok: true, bytes: 0 });
  expect((await world.scheduler.complete(read(5))).error).toBe(Errors.OFFSET_OUT_OF_RANGE);
  world.controller.isReached = false;
  expect((await world.scheduler.complete(read(5))).error).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
});

test('readers are sent away when the leader is not heard, and when the replica is not in sync', async () => {
  const { world, partition, told, wait, read, fromFile } = await followed();
  const refused = { ok: false, error: Errors.NOT_LEADER_OR_FOLLOWER };
  wait(4);
  partition.follower.serveReaders(null);
  expect(told).toEqual(['NOT_LEADER_OR_FOLLOWER']);
  expect(read(0)).toMatchObject(refused);
  partition.follower.serveReaders(leaderEpoch(1));
  expect(await fromFile(0)).toMatchObject({ ok: true });
  wait(4);
  world.cut(1, 2);
  await world.until(() => told.length === 2);
  expect(told[1]).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(read(0)).toMatchObject(refused);
});

test('a follower is found by readers that come for it, in its leader epoch, while it is in sync', async () => {
  const world = await ManagerWorld.open();
  world.metadata.topic('t', [2, 1, 3]);
  world.start();
  const nearby = { rack: 'b', offset: 0 };
  const found = (more = {}) => world.found('t', { nearby, ...more });
  expect(found()).toBe('NOT_LEADER_OR_FOLLOWER');
  world.manager.partition('t', 0).follower.learnHighWatermark(offset(0));
  expect(found()).toBe('led');
  expect(found({ nearby: undefined })).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(found({ leaderEpoch: 0 })).toBe('led');
  expect(found({ leaderEpoch: 1 })).toBe('UNKNOWN_LEADER_EPOCH');
  world.metadata.fence(1);
  world.follow();
  expect(found()).toBe('NOT_LEADER_OR_FOLLOWER');
});

test('a leader keeps readers that nobody else can serve', async () => {
  const world = await ManagerWorld.open();
  world.metadata.topic('t', [1, 2, 3]);
  world.start();
  // Nobody follows.
  const nearby = { rack: world.metadata.broker(2).rack, offset: 0 };
  expect(world.manager.find(world.claim('t', { nearby }))).toMatchObject({ nearbyId: undefined });
  expect(world.manager.partition('t', 0).inSync.canServe(nodeId(2), offset(0))).toBe(false);
});

test('a follower keeps written records in memory only once it is read, or leads', async () => {
  const { world, partition, read } = await followed();
  const keepsNext = async (leader = 1) => {
    const from = partition.highWatermark;
    world.append(leader);
    await world.replicated(leader);
    return !(partition.log.read(from, 1000, partition.highWatermark) instanceof Promise);
  };
  expect(await keepsNext()).toBe(false);
  await read(partition.highWatermark);
  expect(await keepsNext()).toBe(true);
  partition.follower.serveReaders(null);
  expect(await keepsNext()).toBe(false);
  world.elect(2, 2);
  expect(await keepsNext(2)).toBe(true);
});
