import { expect, test } from 'vitest';
import { brokerEpoch, leaderEpoch, nodeId, offset } from '../../../../src/base/model/ids.ts';
import { openStream } from '../../../../src/base/rpc/method.ts';
import type { RpcStatus } from '../../../../src/base/rpc/transport.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { ReplicaNetwork } from '../../../../src/core/replication/replica-network.ts';
import { replicateMethod } from '../../../../src/core/replication/replicate-codec.ts';
import { REPLICATE_VERSION } from '../../../../src/core/replication/replicate-messages.ts';
import { roomyListener } from '../../../support/listen-options.ts';
import { makeBatch } from '../log/log-world.ts';
import { PartitionWorld } from './partition-world.ts';
import { ReplicaWorld } from './replica-world.ts';

/** Presents itself to replica 1, and waits for what becomes of that. */
async function presented(world: ReplicaWorld, more: object = {}): Promise<string> {
  const { machine } = world.replica(2).logs;
  const channel = world.wires
    .endOf('stranger', machine.incarnation, machine.env.timers)
    .connect('node-1:1', roomyListener);
  let status: RpcStatus | undefined;
  const stream = openStream(channel, replicateMethod, {
    onMessage() {},
    onDrain() {},
    onEnd() {},
    onClose: (told) => {
      status = told;
    },
  });
  const subscriber = {
    protocolVersion: 1,
    clusterId: 'c',
    nodeId: nodeId(2),
    brokerEpoch: brokerEpoch(2),
    incarnationId: 'process 2',
    leaderIncarnationId: 'process 1',
    leaderId: nodeId(1),
    ...more,
  };
  stream.send({ subscriber, creditBytes: 1, positions: [], progress: [] });
  await world.pass(1_000);
  return status?.message ?? 'accepted';
}

test('whoever belongs to another cluster, or looks for another node, is refused by name', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  expect(await presented(world)).toBe('accepted');
  expect(await presented(world, { clusterId: 'other' })).toContain('not node 1 of cluster other');
  expect(await presented(world, { leaderId: nodeId(3) })).toContain('this is node 1 of cluster c');
  expect(await presented(world, { protocolVersion: 2 })).toContain('upgrade the older of the two');
});

test('a process that the metadata do not know is refused, and the known follower stays', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1);
  await world.pass(1_000);
  const copies = [{ incarnationId: 'copy' }, { leaderIncarnationId: 'copy' }];
  for (const more of [...copies, { brokerEpoch: 1 }, { incarnationId: '' }]) {
    expect(await presented(world, more)).toContain('know each other as other processes');
  }
  expect(world.said(2, 'the stream from a leader has ended')).toEqual([]);
});

test('a partition that changes its leader follows the new one alone', async () => {
  const world = await ReplicaWorld.open();
  world.elect(1, 1);
  world.append(1);
  await world.replicated(1);
  world.elect(2, 2);
  world.append(2);
  await world.replicated(2);
  const { partition, network } = world.replica(3);
  network.unfollow(partition);
  world.append(2);
  await world.pass(1_000);
  expect(partition.log.logEndOffset).toBe(2);
});

test('nothing is followed, and nobody served, after the close', async () => {
  const world = await ReplicaWorld.open([1, 2]);
  world.elect(1, 1, { minInSync: 1 });
  world.replica(1).network.close();
  world.append(1);
  await world.pass(5_000);
  expect(world.replica(2).partition.log.logEndOffset).toBe(0);
  expect(await presented(world)).not.toBe('accepted');
});

test('what a follower has flushed counts also if it says so together with its position', async () => {
  const world = await PartitionWorld.open();
  const { partition } = world;
  const replicas = [nodeId(1), nodeId(2)];
  const sets = { replicas, isr: replicas, partitionEpoch: 9, minInSync: 2 };
  partition.lead({ leaderEpoch: leaderEpoch(2), ...sets });
  world.wait('append', 'all', world.append(makeBatch()));
  const { timers, random } = world.logs.env;
  const network = new ReplicaNetwork(
    { clusterId: 'c', nodeId: nodeId(1), brokerEpoch: brokerEpoch(1) },
    {
      timers,
      random,
      logger: silentLogger,
      background: expect.unreachable,
      connect: () => undefined,
      find: () => partition,
      reported: () => {},
      incarnationOf: (id) => ({ brokerEpoch: id, incarnationId: `${id}` }),
    },
  );
  const stream = network.accept({ send: () => true, sendShared: () => true });
  const at = { session: 1, flushedOffset: offset(0), logStartOffset: offset(0) };
  const position = { partition: 0, leaderEpoch: leaderEpoch(2), lastEpoch: leaderEpoch(2) };
  const subscriber = {
    clusterId: 'c',
    nodeId: nodeId(2),
    leaderId: nodeId(1),
    incarnationId: '2',
    leaderIncarnationId: '1',
  };
  stream.onMessage({
    creditBytes: 0,
    subscriber: { protocolVersion: REPLICATE_VERSION, brokerEpoch: brokerEpoch(2), ...subscriber },
    positions: [{ ...at, ...position, topicId: partition.topicIdBytes, nextOffset: offset(1) }],
    progress: [{ ...at, flushedOffset: offset(1), ended: false }],
  });
  await world.pass(1_000);
  expect(world.told).toEqual(['append NONE']);
});
