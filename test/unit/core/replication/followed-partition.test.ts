import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { leaderEpoch, offset } from '../../../../src/base/model/ids.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { BatchView } from '../../../../src/core/records/batch-view.ts';
import { FollowedPartition } from '../../../../src/core/replication/followed-partition.ts';
import { recordingLogger } from '../../../support/recording-logger.ts';
import { makeBatch } from '../log/log-world.ts';
import { PartitionWorld } from './partition-world.ts';
import { ReplicaWorld } from './replica-world.ts';

/**
 * What a leader has: batches of `counts` records under epoch 1. And an empty replica that follows
 * it.
 */
async function following(...counts: number[]) {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1, { told: [1], minInSync: 1, isr: [1] });
  for (const count of counts) world.append(1, count);
  await world.pass(100);
  const batches = await world.replica(1).logs.readAll();
  const { partition, lines } = world.replica(2);
  const followed = new FollowedPartition(partition, leaderEpoch(1), recordingLogger(lines));
  const push = (records: readonly Uint8Array[], offsets: object = {}) => ({
    session: 1,
    records,
    errorCode: 0,
    hasClaimedTimes: false,
    harmlessCount: 0,
    highWatermark: offset(0),
    logStartOffset: offset(0),
    ...offsets,
  });
  return { world, partition, followed, batches, push, log: partition.log };
}

test('a replica says what it has flushed, not what it has', async () => {
  const { world, followed, batches, push } = await following(1, 2);
  followed.take(push(batches));
  expect(followed.position(1)).toMatchObject({ nextOffset: 3, lastEpoch: 1, flushedOffset: 0 });
  await world.pass(100);
  expect(followed.position(2)).toMatchObject({ nextOffset: 3, flushedOffset: 3 });
});

test('records are taken in as they are, and the high watermark as far as there are records', async () => {
  const { world, partition, followed, batches, push } = await following(1, 2);
  expect(followed.take(push(batches, { highWatermark: offset(9) }))).toBe('goes on');
  expect(partition.highWatermark).toBe(3);
  await world.pass(100);
  expect(await world.bytesOf(2)).toEqual(await world.bytesOf(1));
});

test('bytes count towards the window of the leader until they are flushed', async () => {
  const { world, followed, batches, push } = await following(1, 2);
  const bytes = batches[0]!.length + batches[1]!.length;
  followed.take(push(batches));
  expect(followed.takeFlushedBytes()).toBe(0);
  await world.pass(100);
  expect(followed.takeFlushedBytes()).toBe(bytes);
  expect(followed.takeFlushedBytes()).toBe(0);
  expect(followed.end()).toBe(0);
});

test('what does not go on where the replica ends is refused, and said', async () => {
  const { world, followed, batches, push, log } = await following(1, 2, 1);
  followed.take(push(batches.slice(0, 1)));
  expect(followed.take(push(batches.slice(2)))).toBe('try later');
  expect(followed.take(push([], { errorCode: Errors.FENCED_LEADER_EPOCH.code }))).toBe('try later');
  expect(followed.take(push([makeBatch().fill(7, 30)]))).toBe('try later');
  expect(log.logEndOffset).toBe(1);
  expect(world.said(2, 'cannot take in')).toHaveLength(2);
});

test('a replica that goes on to refuse what comes says so once', async () => {
  const { world, followed, batches, push } = await following(1, 2, 1);
  for (followed.failures = 0; followed.failures < 3; followed.failures++) {
    expect(followed.take(push(batches.slice(2)))).toBe('try later');
  }
  expect(world.said(2, 'cannot take in')).toHaveLength(1);
  expect(followed.take(push(batches))).toBe('goes on');
  expect(followed.take(push(batches))).toBe('try later');
  expect(world.said(2, 'cannot take in')).toHaveLength(2);
});

test('a log that starts within a batch at the leader gets that batch, and starts there, too', async () => {
  const { world, followed, batches, push, log } = await following(10, 1);
  const startOver = { epoch: leaderEpoch(-1), endOffset: offset(7) };
  await world.scheduler.complete(followed.mend(startOver));
  expect(log.logEndOffset).toBe(7);
  const first = push(batches, { logStartOffset: offset(7), highWatermark: offset(11) });
  expect(followed.take(first)).toBe('begin with it');
  await world.scheduler.complete(followed.beginWith(first));
  await world.pass(100);
  expect([log.logStartOffset, log.logEndOffset]).toEqual([0, 11]);
  followed.take(push([], { logStartOffset: offset(7), highWatermark: offset(11) }));
  await world.pass(100);
  expect(log.logStartOffset).toBe(7);
});

// Found by seed 921 of the property test of replication.
test('records that differ below the start of the leader give way to the batch in which it starts', async () => {
  const { world, followed, batches, push, log } = await following(10, 1);
  log.append(makeBatch({ count: 7 }), leaderEpoch(0), 'client');
  await world.pass(100);
  expect(followed.take(push(batches, { logStartOffset: offset(6) }))).toBe('try later');
  const first = push(batches, { logStartOffset: offset(7) });
  expect(followed.take(first)).toBe('begin with it');
  await world.scheduler.complete(followed.beginWith(first));
  await world.pass(100);
  expect(await world.bytesOf(2)).toEqual(await world.bytesOf(1));
});

test('the start of the log follows the leader, also if that moves it again meanwhile', async () => {
  const { world, followed, batches, push, log } = await following(1, 1, 1, 1);
  followed.take(push(batches));
  await world.pass(100);
  followed.take(push([], { logStartOffset: offset(1) }));
  followed.take(push([], { logStartOffset: offset(3) }));
  await world.pass(100);
  expect(log.logStartOffset).toBe(3);
});

test('an epoch in which the replica led and wrote nothing is given up before it follows', async () => {
  const { world, partition, followed, batches, push, log } = await following(1);
  world.elect(2, 5, { told: [2], minInSync: 1, isr: [2] });
  partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
  expect(log.leaderEpochs.latestEpoch).toBe(5);
  await world.scheduler.complete(followed.prepare());
  expect(followed.take(push(batches))).toBe('goes on');
  expect(log.leaderEpochs.entries).toEqual([{ epoch: 1, startOffset: 0 }]);
});

test('a cut below the high watermark after an automatic unclean election is said aloud', async () => {
  const { world, followed, batches, push, log } = await following(1, 1, 1);
  log.updateConfig({ ...log.config, uncleanLeaderElection: true });
  followed.partition.follower.protectedFrom = leaderEpoch(2);
  followed.take(push(batches, { highWatermark: offset(2) }));
  await world.pass(100);
  const mend = (end: number) =>
    world.scheduler.complete(followed.mend({ epoch: leaderEpoch(1), endOffset: offset(end) }));
  await mend(2);
  expect(world.said(2, 'were never safe')).toMatchObject([{ level: 'info' }]);
  await mend(1);
  expect(world.said(2, 'its leader does not have')).toMatchObject([{ level: 'warn' }]);
  expect(log.logEndOffset).toBe(1);
});

test('a leader keeps its epoch when it was about to follow while its log was cut', async () => {
  const world = await PartitionWorld.open();
  const { partition, logs } = world;
  world.append(makeBatch());
  world.append(makeBatch());
  partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
  const cut = partition.follower.truncate(() => partition.log.truncateTo(offset(1)));
  const followed = new FollowedPartition(partition, leaderEpoch(2), silentLogger);
  const prepared = followed.prepare();
  followed.end();
  world.lead(3);
  await logs.run(Promise.all([cut, prepared]));
  await world.pass(1_000);
  expect(partition.leaderEpoch).toBe(3);
  expect(partition.log.leaderEpochs.latestEpoch).toBe(3);
});

test('a replica keeps no more in memory of a message than its own part', async () => {
  const { partition } = await PartitionWorld.open();
  partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
  const batch = makeBatch();
  const message = new Uint8Array(100 * batch.length);
  message.set(batch, batch.length);
  const records = [message.subarray(batch.length, 2 * batch.length)];
  new BatchView(records[0], 0).assignOffset(offset(0), leaderEpoch(1));
  const followed = new FollowedPartition(partition, leaderEpoch(2), silentLogger);
  const push = { records, errorCode: 0, highWatermark: offset(0), logStartOffset: offset(0) };
  expect(followed.take({ ...push, session: 1, hasClaimedTimes: false })).toBe('goes on');
  const read = partition.log.read(offset(0), 1_000, offset(1));
  expect(read.batches[0]).toEqual(records[0]);
  expect(read.batches[0].buffer.byteLength).toBeLessThan(message.length / 2);
});
