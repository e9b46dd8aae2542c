import { expect, test } from 'vitest';
import { Confirmations } from '../../../../src/core/replication/confirmations.ts';
import { ReplicaWorld } from './replica-world.ts';

/** Replica 1 leads and has one safe record. */
async function led(sets = {}) {
  const world = await ReplicaWorld.open();
  world.elect(1, 1, sets);
  world.append(1);
  await world.replicated(1);
  const { partition } = world.replica(1);
  const read = async (from) => {
    const outcome = await world.scheduler.complete(
      Promise.resolve(partition.read(from, { maxBytes: 1_000, isolation: 'read_uncommitted' })),
    );
    return outcome.ok ? 'ok' : outcome.error.name;
  };
  return { world, partition, read };
}

test('the followers confirm a leader without the controller', async () => {
  const { world, read } = await led();
  world.controller.isReached = false;
  expect(await read(5)).toBe('OFFSET_OUT_OF_RANGE');
  expect(world.controller.asked).toBe(0);
});

test('a deposed leader does not say that an offset is out of range, and still serves its records', async () => {
  const { world, read } = await led();
  world.controller.isReached = false;
  world.elect(2, 2, { isr: [2, 3], told: [2, 3] });
  world.append(2, 10);
  expect(await read(5)).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(await read(0)).toBe('ok');
});

test('the echo of a follower that has left the partition confirms nothing', async () => {
  const { world, partition, read } = await led({ isr: [1, 2] });
  world.controller.isReached = false;
  const { network, partition: followed } = world.replica(2);
  // Another partition keeps the stream open.
  const follower = { whenTruncated: () => new Promise(() => {}), disconnected() {} };
  const other = Object.create(followed, { follower: { value: follower } });
  network.follow(other, 1, 1);
  network.unfollow(followed);
  expect(await read(5)).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(partition.isLed && world.replica(1).network.isFollowerAlive(2)).toBe(true);
});

test('the controller confirms a leader that is alone in sync, or has a silent follower', async () => {
  const alone = await led({ isr: [1], minInSync: 1 });
  expect(await alone.read(5)).toBe('OFFSET_OUT_OF_RANGE');
  expect(alone.world.controller.asked).toBe(1);
  const { world, read } = await led();
  world.cut(1, 3);
  expect(await read(5)).toBe('OFFSET_OUT_OF_RANGE');
  expect(world.controller.asked).toBe(1);
});

test('requests share a round, and after a failure they fail at once for a while', async () => {
  const { world, partition, read } = await led({ isr: [1], minInSync: 1 });
  world.controller.isReached = false;
  await world.scheduler.complete(
    Promise.all(
      [5, 6, 7].map((from) => partition.read(from, { maxBytes: 1, isolation: 'read_uncommitted' })),
    ),
  );
  expect(await read(5)).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(world.controller.asked).toBe(1);
  world.controller.isReached = true;
  await world.pass(1_001);
  expect(await read(5)).toBe('OFFSET_OUT_OF_RANGE');
});

test('a silent follower is waited for once, and fails only the partitions that need it', async () => {
  const world = await ReplicaWorld.open();
  const asked = [];
  const late = Promise.withResolvers();
  const confirmations = new Confirmations({
    ...world.replica(1).logs.env,
    echo: (node) => {
      asked.push(node);
      return node === 2 ? Promise.resolve(true) : late.promise;
    },
    catchUp: () => Promise.reject(new Error('no controller')),
  });
  const confirm = (follower) => {
    const inSync = { hasMinInSync: true, hasOthers: true, mayLead: new Set([follower]) };
    return world.scheduler.complete(confirmations.confirm({ inSync, readableEpoch: 1 }));
  };
  expect([await confirm(3), await confirm(2)]).toEqual([false, true]);
  await world.pass(5_000);
  expect(await confirm(3)).toBe(false);
  expect(asked).toEqual([3, 2]);
  late.resolve(true);
  await world.pass(1);
  expect(await confirm(3)).toBe(true);
});

test('a leader that does not know its high watermark says nothing of the end', async () => {
  const { world, read } = await led();
  world.cut(1, 3);
  world.append(1);
  world.elect(1, 2);
  expect(await read(5)).toBe('NOT_LEADER_OR_FOLLOWER');
});
