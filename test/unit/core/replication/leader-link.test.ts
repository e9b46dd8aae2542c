import { expect, test } from 'vitest';
import { nodeId } from '../../../../src/base/model/ids.ts';
import { LeaderLink } from '../../../../src/core/replication/leader-link.ts';
import { replicateMethod } from '../../../../src/core/replication/replicate-codec.ts';
import { simulatedEnv } from '../../../simulation/env/simulated-env.ts';
import { ReplicaWorld } from './replica-world.ts';

test('a follower takes up where it was when its connection breaks', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  for (let round = 0; round < 10; round++) {
    world.append(1, 3);
    await world.pass(1);
    world.wires.breakConnections(world.replica(2).logs.machine.incarnation);
  }
  await world.replicated(1);
  expect(await world.bytesOf(2)).toEqual(await world.bytesOf(1));
  expect(world.replica(1).partition.highWatermark).toBe(30);
});

test('a leader that says nothing any more is connected to anew', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  world.wires.cutOneWay('node-1', 'node-2');
  await world.pass(1_000);
  const { attempts } = world.wires;
  world.append(1);
  await world.pass(10_000);
  expect(world.wires.attempts).toBeGreaterThan(attempts);
  expect(world.said(2, 'has ended')).not.toEqual([]);
  world.wires.mend();
  await world.replicated(1);
});

test('an idle stream stays as it is', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  const { attempts } = world.wires;
  await world.pass(120_000);
  expect(world.wires.attempts).toBe(attempts);
});

test('a leader that is down is tried again at once when it comes back into service', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1);
  world.crash(1);
  await world.pass(60_000);
  await world.start(1);
  world.replica(2).network.hasComeBack(nodeId(1));
  world.elect(1, 2);
  world.append(1);
  await world.pass(100);
  expect(world.replica(2).partition.log.logEndOffset).toBe(1);
});

test('a partition that is followed again in the same epoch goes on with the session it has', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  const { reports } = world;
  const { network, partition } = world.replica(2);
  for (let count = 0; count < 5; count++) {
    network.follow(partition, nodeId(1), world.replica(1).partition.leaderEpoch);
  }
  await world.pass(1_000);
  expect(world.reports).toBe(reports);
});

test('a replica that is elected while its log is prepared keeps the beginning of its epoch', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  const { logs, partition } = world.replica(2);
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  world.elect(2, 2);
  await world.pass(100);
  logs.machine.disk.plan({ operation: 'sync', path: /durable-marks/, delayMs: 800, times: 3 });
  // The log has to forget epoch 2, in which nothing was written. That takes longer than two
  // connections live.
  world.elect(1, 3);
  for (let count = 0; count < 2; count++) {
    await world.pass(200);
    world.wires.breakConnections(logs.machine.incarnation);
  }
  world.elect(2, 4);
  await world.pass(5_000);
  expect(partition.leaderEpoch).toBe(4);
  expect(partition.log.leaderEpochs.latestEpoch).toBe(4);
});

test('a follower of 40,000 partitions sends only requests that a leader can decode', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  const { log, topicIdBytes } = world.replica(2).partition;
  const { scheduler, env } = simulatedEnv({ seed: 1 });
  const sent: Uint8Array[] = [];
  const link = new LeaderLink(nodeId(1), {
    ...env,
    background() {},
    connect: () => ({ stream: () => ({ send: (bytes) => sent.push(bytes) > 0 }) }),
    subscriber() {},
  });
  const partitions = Array.from({ length: 40_000 }, (_, partition) => ({
    log,
    topicIdBytes,
    topicPartition: { partition },
    follower: { async whenTruncated() {}, disconnected() {} },
  }));
  const received = async () => {
    await scheduler.run(scheduler.nowMs + 100);
    const requests = sent.splice(0).map((bytes) => replicateMethod.request.decode(bytes));
    const count = (list) => requests.flatMap((request) => request[list]).length;
    return { positions: count('positions'), progress: count('progress') };
  };
  for (const partition of partitions) link.follow(partition, 1);
  expect(await received()).toEqual({ positions: 40_000, progress: 0 });
  for (const partition of partitions) link.follow(partition, 2);
  expect(await received()).toEqual({ positions: 40_000, progress: 40_000 });
});
