import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { leaderEpoch, nodeId, offset, topicId } from '../../../../src/base/model/ids.ts';
import { hideTopic } from '../../../../src/core/controller/topics/hide-topic.ts';
import { topicByName } from '../../../../src/core/metadata/image.ts';
import type { OffsetWaiter } from '../../../../src/core/replication/offset-waiters.ts';
import type { Partition } from '../../../../src/core/replication/partition.ts';
import { makeBatch, orders } from '../log/log-world.ts';
import { ManagerWorld } from './manager-world.ts';

test('nothing is led before the broker is registered, nor after it has left service', async () => {
  const world = await ManagerWorld.open();
  world.metadata.topic('t', [1, 2, 3]);
  expect(world.found('t')).toBe('LEADER_NOT_AVAILABLE');
  world.start();
  expect(world.found('t')).toBe('led');
  world.manager.stop(Errors.BROKER_STOPPING);
  expect(world.found('t')).toBe('BROKER_STOPPING');
});

test('a broker leads and follows what the metadata say, and holds nothing else', async () => {
  const world = await ManagerWorld.open();
  world.start();
  world.metadata.topic('t', [1, 2], [2, 1], [2, 3]);
  world.follow();
  expect([0, 1, 2].map((index) => world.manager.partition('t', index)?.isLed)).toEqual([
    true,
    false,
    undefined,
  ]);
  world.metadata.fence(2);
  world.follow();
  expect(world.manager.partition('t', 1)!.leaderEpoch).toBe(1);
});

test('a leader that hears of its successor serves nobody any more', async () => {
  const world = await ManagerWorld.open();
  world.start();
  world.metadata.topic('t', [1, 2, 3]);
  world.follow();
  const { partition } = world.manager.find(world.claim('t')) as { partition: Partition };
  world.metadata.fence(1);
  world.follow();
  expect(world.found('t')).toBe('NOT_LEADER_OR_FOLLOWER');
  const refused = { error: Errors.NOT_LEADER_OR_FOLLOWER };
  expect(partition.append(makeBatch(), 'client')).toMatchObject(refused);
  expect(
    partition.read(offset(0), { maxBytes: 1_000, isolation: 'read_uncommitted' }),
  ).toMatchObject(refused);
});

test.for([
  ['is fenced', ({ metadata }) => metadata.fence(1), 0],
  ['stops', ({ metadata }) => metadata.heartbeat(1, { wantsShutdown: true }), 1],
])('a leader that %s keeps its producers only if it may learn more', async ([, change, kept]) => {
  const world = await ManagerWorld.open();
  world.metadata.topic('t', [1, 2, 3]);
  world.start();
  const partition = world.manager.partition('t', 0);
  partition.append(makeBatch(), 'client');
  const told = [];
  const settle = (error) => told.push(error);
  partition.whenSafe('all', { offset: 1, deadlineMs: 1e9, outlastsLeader: true, settle });
  change(world);
  world.follow();
  expect(told).toHaveLength(1 - kept);
  await world.logs.settle(1_600);
  expect(told).toEqual([Errors.NOT_LEADER_OR_FOLLOWER]);
});

test('a leader that is moved away keeps its producers through other changes, and then goes', async () => {
  const world = await ManagerWorld.open();
  world.metadata.topic('t', [1, 2, 3]);
  world.start();
  const partition = world.manager.partition('t', 0);
  partition.append(makeBatch(), 'client');
  partition.whenSafe('all', { offset: 1, deadlineMs: 1e9, outlastsLeader: true, settle() {} });
  const { topicId } = partition;
  const moved = { leader: 2, leaderEpoch: 1, partitionEpoch: 1, isr: [2, 3], eligible: [] };
  const assignment = { replicas: [2, 3], adding: [], removing: [] };
  world.metadata.write([{ type: 'partition-change', topicId, index: 0, ...moved, assignment }]);
  world.follow();
  world.metadata.write([{ type: 'topic-config', topicId, key: 'retention.ms', value: '1000' }]);
  world.follow();
  expect(partition.isHandingOver).toBe(true);
  await world.logs.settle(1_600);
  expect(world.manager.partition('t', 0)).toBeUndefined();
});

test('an append is refused while fewer replicas are in sync than the topic needs', async () => {
  const world = await ManagerWorld.open();
  world.start();
  world.metadata.topic('t', [1, 2, 3]);
  world.follow();
  const append = () => world.manager.partition('t', 0)!.append(makeBatch(), 'client');
  expect(append()).toMatchObject({ ok: true });
  world.metadata.fence(2, 3);
  world.follow();
  expect(append()).toMatchObject({ error: Errors.NOT_ENOUGH_REPLICAS });
});

test('a follower that is never heard of is taken out of the in-sync set', async () => {
  const world = await ManagerWorld.open();
  world.start();
  world.metadata.topic('t', [1, 2, 3]);
  world.follow();
  world.manager.partition('t', 0)!.append(makeBatch(), 'client');
  await world.logs.settle(10_000);
  expect(world.asked).toMatchObject([{ partition: 0, followers: [] }]);
});

test('a topic that was deleted while the logs were opened is gone, also if it was made anew', async () => {
  const world = await ManagerWorld.open();
  await world.logs.appendDurably(makeBatch());
  world.metadata.topic('orders', [1]);
  world.start();
  expect(world.found('orders')).toBe('led');
  const { log } = world.manager.partition('orders', 0)!;
  expect(log.topicId).not.toBe(orders);
  expect(log.logEndOffset).toBe(0);
  log.append(makeBatch(), leaderEpoch(0), 'client');
  await world.logs.settle(1_000);
  expect(log.flushedOffset).toBe(1);
  expect(world.lines.filter(({ level }) => level === 'error')).toEqual([]);
});

test('a follower is served by the leader of the very epoch that it follows', async () => {
  const world = await ManagerWorld.open();
  world.start();
  world.metadata.topic('t', [1, 2, 3]);
  world.metadata.register(1, 'b');
  world.follow();
  const responses: unknown[] = [];
  const stream = {
    send: () => true,
    end() {},
    fail() {},
    pause() {},
    resume() {},
    sendShared: ({ pushes }: { pushes: readonly { errorCode: number }[] }) => {
      responses.push(...pushes.map(({ errorCode }) => errorCode));
      return true;
    },
  };
  const events = world.manager.network!.accept(stream as never);
  const id = Buffer.from(topicId('t'.padEnd(22, 'w')), 'base64url');
  const position = (session: number, epoch: number, topic: Uint8Array = id) => ({
    session,
    topicId: topic,
    partition: 0,
    leaderEpoch: leaderEpoch(epoch),
    nextOffset: offset(0),
    lastEpoch: leaderEpoch(-1),
    flushedOffset: offset(0),
    logStartOffset: offset(0),
  });
  const { clusterId } = world.metadata.image.cluster!;
  const self = { protocolVersion: 1, clusterId, nodeId: nodeId(2), leaderId: nodeId(1) };
  events.onMessage({
    subscriber: {
      ...self,
      brokerEpoch: world.metadata.broker(2).brokerEpoch,
      incarnationId: world.metadata.broker(2).incarnationId,
      leaderIncarnationId: world.metadata.broker(1).incarnationId,
    },
    creditBytes: 1_000,
    positions: [position(1, 0), position(2, 1), position(3, 2), position(4, 1, new Uint8Array(16))],
    progress: [],
  });
  await world.logs.settle(1_000);
  expect(responses).toEqual([
    Errors.FENCED_LEADER_EPOCH.code,
    Errors.UNKNOWN_LEADER_EPOCH.code,
    Errors.UNKNOWN_TOPIC_ID.code,
    Errors.NONE.code,
  ]);
});

test('a damaged replica that is out of sync is made anew when its leader does not count on what it was told', async () => {
  const world = await ManagerWorld.open();
  const { manager, metadata } = world;
  world.start();
  metadata.topic('t', [2, 1, 3]);
  world.follow();
  const replica = manager.partition('t', 0)!;
  replica.follower.append(makeBatch(), { hasClaimedTimes: false });
  await world.logs.settle(100);
  metadata.fence(1);
  world.follow();
  for (const target of replica.log.scrubTargets()) target.damaged();

  metadata.fence(3);
  world.follow();
  expect(manager.partition('t', 0)).toBe(replica);
  metadata.heartbeat(1, { damaged: manager.damaged() });
  expect(metadata.leaders).toEqual(['2@1']);
  world.follow();
  expect(manager.partition('t', 0)!.log.logEndOffset).toBe(0);
  expect(manager.damaged()).toEqual([]);
});

test('a leader that hears neither controller nor followers releases its producers, and keeps its readers', async () => {
  const world = await ManagerWorld.open();
  world.metadata.topic('t', [1, 2, 3]);
  world.start();
  const partition = world.manager.partition('t', 0);
  partition.append(makeBatch(), 'client');
  const told = [];
  const waiter = (who, deadlineMs) => ({
    offset: 1,
    deadlineMs,
    settle: (error) => told.push(`${who} ${error.name}`),
  });
  partition.whenSafe('all', waiter('producer', 1e9));
  partition.whenReadable(waiter('reader', Infinity));
  await world.logs.settle(3_000);
  expect(told).toEqual([]);
  world.controllerHeardMs = world.logs.env.clock.monotonicMs();
  await world.logs.settle(2_100);
  expect(told).toEqual(['producer NOT_LEADER_OR_FOLLOWER']);
});

test('replicas of a large topic that are made in later turns get the roles of those turns', async () => {
  const world = await ManagerWorld.open();
  world.start();
  world.metadata.topic('t', [3, 1], ...Array.from({ length: 2_000 }, () => [1, 2]), [3, 1]);
  world.follow();
  world.metadata.fence(3);
  world.follow();
  expect(world.manager.partition('t', 2_000)).toBeUndefined();
  await world.logs.settle(100);
  expect([...world.manager.partitions()].filter(({ isLed }) => isLed)).toHaveLength(2_002);
});

test('the replicas of a large topic that is deleted are renamed over many turns', async () => {
  const world = await ManagerWorld.open();
  const { manager, metadata } = world;
  world.start();
  metadata.topic('t', [2, 3], ...Array.from({ length: 2_000 }, () => [1]));
  world.follow();
  await world.logs.settle(100);
  const replicas = [...manager.partitions()];
  const topic = topicByName(metadata.image, 't')!;
  metadata.write([hideTopic(topic, { deletedAtMs: 0, purgeAtMs: 1 })]);
  world.follow();
  // Promises settle meanwhile, but the simulated event loop takes no turn.
  await setImmediate();
  expect(replicas.filter(({ isLed }) => isLed).length).toBeGreaterThan(1_000);
  await world.logs.settle(60_000);
  const renamed = [...manager.partitions()].filter(({ isLed, isDeleted }) => isLed && isDeleted);
  expect(renamed).toHaveLength(2_000);
});

/** Broker 1 leads a partition whose followers have all of it, and has done so for long. */
async function idleLeader() {
  const world = await ManagerWorld.open();
  world.metadata.topic('t', [1, 2, 3]);
  world.start();
  const partition = world.manager.partition('t', 0)!;
  const report = (node: number, flushed: number): void =>
    partition.leader!.onFollowerProgress(nodeId(node), {
      brokerEpoch: world.metadata.broker(node).brokerEpoch,
      flushedOffset: offset(flushed),
      logStartOffset: offset(0),
    });
  report(2, 0);
  report(3, 0);
  await world.logs.settle(60_000);
  return { world, partition, report };
}

test('an idle replica is not visited', async () => {
  const { world, partition } = await idleLeader();
  const visits = vi.spyOn(partition, 'expire');
  const reader = { offset: offset(1), deadlineMs: Infinity, settle: () => {} };
  partition.whenReadable(reader, 'read_uncommitted');
  await world.logs.settle(10_000);
  expect(visits).not.toHaveBeenCalled();
  expect(world.asked).toEqual([]);
});

test('the lag of a follower counts from the first append after an idle time', async () => {
  const { world, partition, report } = await idleLeader();
  partition.append(makeBatch(), 'client');
  report(2, partition.log.logEndOffset);
  await world.logs.settle(1_000);
  expect(world.asked).toEqual([]);
  await world.logs.settle(1_100);
  expect(world.asked).toMatchObject([{ followers: [{ nodeId: 2 }] }]);
});

test('a new leader epoch of an idle replica drops the followers that do not report in it', async () => {
  const { world } = await idleLeader();
  const { partitions, topicId: id } = topicByName(world.metadata.image, 't')!;
  world.manager.partition('t', 0)!.lead({
    ...partitions[0]!,
    leaderEpoch: leaderEpoch(1),
    minInSync: 2,
  });
  await world.logs.settle(2_100);
  expect(world.asked).toMatchObject([{ topicId: id, followers: [] }]);
});

test.each([
  (partition: Partition, waiter: OffsetWaiter) => partition.whenSafe('all', waiter),
  (partition: Partition, waiter: OffsetWaiter) => partition.whenSafe('leader', waiter),
  (partition: Partition, waiter: OffsetWaiter) => partition.whenStarted(waiter),
  (partition: Partition, waiter: OffsetWaiter) =>
    partition.whenReadable(waiter, 'read_uncommitted'),
])('a request that waits at an idle replica times out (%#)', async (wait) => {
  const { world, partition } = await idleLeader();
  const settle = vi.fn();
  const deadlineMs = world.logs.env.clock.monotonicMs() + 2_000;
  wait(partition, { offset: offset(1), deadlineMs, settle });
  await world.logs.settle(2_500);
  expect(settle).toHaveBeenCalledWith(Errors.REQUEST_TIMED_OUT);
});
