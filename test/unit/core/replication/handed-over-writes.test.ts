import { expect, test } from 'vitest';
import { HAND_OVER_MS } from '../../../../src/core/replication/handed-over-writes.ts';
import { ReplicaWorld } from './replica-world.ts';

/** Node 1 has appended a batch that nodes 2 and 3 have got or not, and hands over to node 2. */
async function handedOver({ isCopied, outlastsLeader = true }) {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  const { partition, network } = world.replica(1);
  partition.leader.holdHighWatermark();
  if (!isCopied) for (const id of [2, 3]) world.cut(1, id);
  const answers = [];
  partition.whenSafe('all', {
    offset: world.append(1, 3),
    deadlineMs: Infinity,
    outlastsLeader,
    settle: (error) => answers.push(error?.name ?? 'safe'),
  });
  await world.pass(100);
  world.elect(2, 2, { told: [2, 3], isr: [2, 3] });
  partition.handOver(0);
  const follow = async () => {
    world.wires.mend();
    network.follow(partition, 2, 2);
    await world.pass(5_000);
  };
  return { world, partition, answers, follow };
}

test('a batch that the new leader commits is acknowledged', async () => {
  const { partition, answers, follow } = await handedOver({ isCopied: true });
  expect(answers).toEqual([]);
  expect(partition.isIdle).toBe(false);
  await follow();
  expect(answers).toEqual(['safe']);
  expect(partition.isIdle).toBe(true);
});

test('a batch that outlasts a truncation still waits for its commit', async () => {
  const { world, partition, answers } = await handedOver({ isCopied: true });
  await world.replica(1).logs.run(partition.follower.truncate(() => partition.log.truncateTo(4)));
  expect(answers).toEqual([]);
});

test('a batch is refused as soon as it is cut off', async () => {
  const { answers, follow } = await handedOver({ isCopied: false });
  await follow();
  expect(answers).toEqual(['NOT_LEADER_OR_FOLLOWER']);
});

test('other records that are committed at its offsets do not acknowledge a batch', async () => {
  const { world, partition, answers } = await handedOver({ isCopied: false });
  world.append(2, 5);
  // The log is replaced without a look at the producers in between.
  await world.replica(1).logs.run(partition.log.truncateTo(1));
  world.wires.mend();
  world.replica(1).network.follow(partition, 2, 2);
  await world.until(() => partition.highWatermark === 6);
  expect(answers).toEqual(['NOT_LEADER_OR_FOLLOWER']);
});

test('a batch whose fate stays unknown is refused after a moment', async () => {
  const { partition, answers } = await handedOver({ isCopied: true });
  partition.expire(HAND_OVER_MS - 1);
  expect(answers).toEqual([]);
  partition.expire(HAND_OVER_MS);
  expect(answers).toEqual(['NOT_LEADER_OR_FOLLOWER']);
  await partition.whenHandedOver();
});

test('a coordinator is refused at once, as it must still lead when its write is done', async () => {
  const { answers } = await handedOver({ isCopied: true, outlastsLeader: false });
  expect(answers).toEqual(['NOT_LEADER_OR_FOLLOWER']);
});

test('a replica that has moved away gives the leader no progress to rely on', async () => {
  const { world, partition, answers, follow } = await handedOver({ isCopied: true });
  partition.follower.isLeaving = true;
  await follow();
  expect(answers).toEqual(['safe']);
  expect(world.replica(2).partition.inSync.progress).toEqual([
    { nodeId: 1, flushedOffset: 0 },
    { nodeId: 3, flushedOffset: 4 },
  ]);
});
