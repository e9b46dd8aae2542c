import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { brokerEpoch, leaderEpoch, nodeId, offset } from '../../../../src/base/model/ids.ts';
import { FollowerFeed } from '../../../../src/core/replication/follower-feed.ts';
import type { ReplicaPush } from '../../../../src/core/replication/replicate-messages.ts';
import { makeBatch } from '../log/log-world.ts';
import { ReplicaWorld } from './replica-world.ts';

/** A leader in epoch 1, and the feed of its follower 2, which the test plays. */
async function fed(minInSync = 2, isr = [1, 2]) {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1, { told: [1], minInSync, isr });
  const { partition, logs } = world.replica(1);
  const messages: (readonly ReplicaPush[])[] = [];
  const state = { hasCapacity: true };
  const feed = new FollowerFeed(nodeId(2), brokerEpoch(1), {
    timers: logs.env.timers,
    find: ({ leaderEpoch: epoch }) =>
      epoch === partition.leaderEpoch ? partition : Errors.FENCED_LEADER_EPOCH,
    reported() {},
    failed: (error) => {
      throw error;
    },
    send: (pushes) => {
      messages.push(pushes);
      return state.hasCapacity;
    },
  });
  const begin = (session: number, next = 0, more: object = {}) =>
    feed.begin({
      session,
      topicId: partition.topicIdBytes,
      partition: 0,
      leaderEpoch: leaderEpoch(1),
      nextOffset: offset(next),
      lastEpoch: leaderEpoch(next === 0 ? -1 : 1),
      flushedOffset: offset(next),
      logStartOffset: offset(0),
      ...more,
    });
  const progress = (session: number, flushed: number) =>
    feed.progressed({
      session,
      flushedOffset: offset(flushed),
      logStartOffset: offset(0),
      ended: false,
    });
  const bytes = () =>
    messages.flat().reduce((sum, { records }) => sum + Buffer.concat(records).length, 0);
  return { world, partition, feed, messages, state, begin, progress, bytes };
}

test('what is appended in one turn leaves in one message, before it is flushed', async () => {
  const { world, partition, feed, messages, begin } = await fed();
  feed.grant(1_000_000);
  begin(1);
  await world.pass(10);
  messages.length = 0;
  world.append(1);
  world.append(1);
  await world.until(() => messages.length > 0);
  expect(partition.log.flushedOffset).toBe(0);
  await world.pass(10);
  expect(
    messages.filter((pushes) => pushes.some(({ records }) => records.length > 0)),
  ).toHaveLength(1);
});

test('a flushed offset of an earlier session counts no more: the log may have been cut since', async () => {
  const { world, partition, begin, progress } = await fed();
  for (let count = 0; count < 5; count++) world.append(1);
  await world.pass(100);
  begin(1);
  begin(2);
  progress(1, 5);
  expect(partition.highWatermark).toBe(0);
  progress(2, 4);
  expect(partition.highWatermark).toBe(4);
});

test('a follower whose log parts from that of the leader counts for nothing before it is cut', async () => {
  const { world, partition, feed, messages, begin, progress } = await fed();
  world.append(1);
  await world.pass(100);
  feed.grant(1_000_000);
  begin(1, 5, { lastEpoch: leaderEpoch(0) });
  progress(1, 5);
  await world.pass(100);
  expect(partition.highWatermark).toBe(0);
  expect(messages.flat()).toMatchObject([{ session: 1, records: [], divergence: {} }]);
});

test('no more is sent than the follower takes, by a batch at most', async () => {
  const { world, feed, begin, bytes } = await fed();
  for (let count = 0; count < 50; count++) world.append(1, 5);
  await world.pass(100);
  begin(1);
  await world.pass(100);
  expect(bytes()).toBe(0);
  feed.grant(1);
  await world.pass(100);
  const once = bytes();
  expect(once).toBeGreaterThan(0);
  await world.pass(100);
  expect(bytes()).toBe(once);
});

test('nothing is sent while the connection is full, and all of it after that', async () => {
  const { world, partition, feed, state, begin, messages } = await fed();
  feed.grant(1_000_000);
  state.hasCapacity = false;
  begin(1);
  await world.pass(100);
  const { length } = messages;
  world.append(1);
  await world.pass(100);
  expect(messages).toHaveLength(length);
  state.hasCapacity = true;
  feed.drained();
  await world.pass(100);
  expect(messages.flat().some(({ records }) => records.length > 0)).toBe(true);
  expect(partition.log.logEndOffset).toBe(1);
});

test('the high watermark is told also if no record follows', async () => {
  const { world, feed, messages, begin, progress } = await fed();
  feed.grant(1_000_000);
  begin(1);
  world.append(1);
  await world.pass(100);
  messages.length = 0;
  progress(1, 1);
  await world.pass(100);
  expect(messages.flat()).toMatchObject([{ highWatermark: 1, records: [] }]);
});

test('the end of the leadership is told, and a position of another epoch refused', async () => {
  const { world, partition, feed, messages, begin } = await fed();
  feed.grant(1_000_000);
  begin(1);
  await world.pass(100);
  messages.length = 0;
  partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
  begin(2);
  await world.pass(100);
  const codes = messages.flat().map(({ session, errorCode }) => [session, errorCode]);
  expect(codes).toEqual([
    [1, Errors.NOT_LEADER_OR_FOLLOWER.code],
    [2, Errors.FENCED_LEADER_EPOCH.code],
  ]);
});

test('after the close nothing is sent, and nothing is waited for', async () => {
  const { world, feed, messages, begin } = await fed();
  feed.grant(1_000_000);
  begin(1);
  feed.close();
  world.append(1);
  await world.pass(100);
  expect(messages).toEqual([]);
});

/** A follower out of sync that has begun to copy 20 batches, each of which fills the window. */
async function copying(records = 1) {
  const scene = await fed(1, [1]);
  const { world, partition, feed, begin, bytes } = scene;
  partition.log.updateConfig({ ...partition.log.config, segmentBytes: 2 ** 30 });
  const batch = () => makeBatch({ count: records, valueBytes: 300_000 / records });
  for (let count = 0; count < 20; count++)
    expect(partition.append(batch(), 'client').ok).toBe(true);
  await world.until(() => partition.highWatermark === 20 * records);
  feed.grant(16 * 1024 * 1024);
  begin(1);
  const sent = async () => {
    await world.pass(1000);
    return Math.round(bytes() / batch().length);
  };
  expect(await sent()).toBe(1);
  return { ...scene, sent };
}

test('old records are sent as fast as the follower flushes them', async () => {
  const { progress, sent } = await copying();
  progress(1, 1);
  expect(await sent()).toBe(2);
  progress(1, 2);
  expect(await sent()).toBe(3);
});

test('the old records of a session that has ended no longer fill the window', async () => {
  const { begin, sent } = await copying();
  begin(2);
  expect(await sent()).toBe(2);
});

test('a copy stays twice as fast as its partition grows', async () => {
  const { world, sent } = await copying();
  world.append(1, 5);
  expect(await sent()).toBeGreaterThanOrEqual(10);
  expect(await sent()).toBeLessThan(20);
});

test('a copy cannot save up a lead', async () => {
  const { world, progress, sent } = await copying();
  for (let flushed = 1; flushed < 10; flushed++) {
    progress(1, flushed);
    await sent();
  }
  world.append(1, 2);
  expect(await sent()).toBeGreaterThan(10);
});

test('a copy leaves the window when producers wait for its replica', async () => {
  const { world, sent } = await copying();
  world.elect(1, 1, { told: [1], minInSync: 2, isr: [1] });
  expect(await sent()).toBe(20);
});

test('old records fill the window even if the partition grows while they are read', async () => {
  const { world, partition, progress, sent } = await copying(10);
  const read = partition.readForFollower.bind(partition);
  partition.readForFollower = async (...range) => {
    const outcome = await read(...range);
    world.append(1);
    return outcome;
  };
  progress(1, 10);
  expect(await sent()).toBe(2);
});
