import { expect, test } from 'vitest';
import { groupMethods } from '../../../../src/base/rpc/api/services.ts';
import { ApiWorld } from './api-world.ts';

const groupId = 'g';
const reads = [0, 1];

/** What a classic leader gives to a member: Kafka's consumer protocol, version 0. */
const assignmentOf = (topic, partitions) => {
  const bytes = Buffer.alloc(12 + topic.length + partitions.length * 4);
  bytes.writeInt32BE(1, 2);
  bytes.writeInt16BE(topic.length, 6);
  bytes.write(topic, 8);
  bytes.writeInt32BE(partitions.length, 8 + topic.length);
  for (const [at, partition] of partitions.entries()) {
    bytes.writeInt32BE(partition, 12 + topic.length + at * 4);
  }
  return bytes;
};

async function openGroups() {
  const grpc = await ApiWorld.open({ 'offsets.topic.num.partitions': '1' });
  const call = (name, request = {}) => grpc.call(groupMethods[name], request);
  expect(await call('findCoordinator', { groupId })).toEqual({ nodeId: 1 });
  const reset = async (...offsets) => {
    const commits = offsets.map(([topic, partition, offset]) => ({
      topic,
      partition,
      offset,
      metadata: 'by hand',
    }));
    const response = await call('resetOffsets', { groupId, offsets: commits });
    return response.offsets.map(({ error }) => error?.name ?? 'ok');
  };
  const { groups } = grpc.world.broker.services;
  /** A member by the classic protocol. */
  const join = async (protocolType = 'consumer') => {
    const protocols = [{ name: 'range', metadata: assignmentOf('t', []) }];
    const claim = { memberId: '', instanceId: null };
    const { memberId, generation } = await grpc.world.run(
      groups.join(groupId, {
        ...claim,
        clientId: 'java',
        clientHost: '10.0.0.1',
        protocolType,
        protocols,
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: 10_000,
        needsKnownId: false,
        canSkipAssignment: false,
      }),
    );
    const assignments = new Map([[memberId, assignmentOf('t', reads)]]);
    const request = { memberId, instanceId: null, generation, assignments };
    await grpc.world.run(groups.sync(groupId, { ...request, protocolType, protocol: 'range' }));
    return { memberId, instanceId: null };
  };
  const leave = (member) => grpc.world.run(groups.leave(groupId, [member]));
  return { grpc, call, reset, join, leave };
}

test('offsets from outside make a group, which is listed, described and deleted', async () => {
  const { call, reset } = await openGroups();
  await expect(call('describeGroup', { groupId })).rejects.toThrow('there is no group "g"');
  expect(await reset(['t', 0, 5], ['t', 9, 5], ['u', 0, 5])).toEqual([
    ...['ok', 'UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_OR_PARTITION'],
  ]);
  expect(await call('listGroups')).toEqual({
    groups: [{ groupId, state: 'Empty', type: 'classic' }],
    lacksCoordinator: false,
    listedPartitions: expect.arrayContaining([0]),
    partitionCount: expect.any(Number),
  });
  expect(await call('describeGroup', { groupId })).toMatchObject({
    state: 'Empty',
    members: [],
    offsets: [{ topic: 't', partition: 0, offset: 5, metadata: 'by hand' }],
  });
  const { partitions } = await call('deleteOffsets', {
    groupId,
    partitions: [{ topic: 't', partition: 0 }],
  });
  expect(partitions).toEqual([{ topic: 't', partition: 0, error: undefined }]);
  await reset(['t', 1, 5]);
  expect((await call('describeGroup', { groupId })).offsets).toMatchObject([{ partition: 1 }]);
  expect(await call('deleteGroup', { groupId })).toEqual({});
  await expect(call('deleteGroup', { groupId })).rejects.toThrow('there is no group "g"');
});

test('classic members are shown with their partitions, and nothing is changed under them', async () => {
  const { call, reset, join, leave } = await openGroups();
  const member = await join();
  const { state, type, members } = await call('describeGroup', { groupId });
  expect({ state, type }).toEqual({ state: 'Stable', type: 'classic' });
  expect(members).toEqual([
    {
      memberId: member.memberId,
      instanceId: '',
      clientId: 'java',
      host: '10.0.0.1',
      partitions: reads.map((partition) => ({ topic: 't', partition })),
    },
  ]);
  const refusal = 'group "g" has members; stop them first';
  await expect(reset(['t', 0, 5])).rejects.toThrow(refusal);
  await expect(call('deleteGroup', { groupId })).rejects.toThrow(refusal);
  await leave(member);
  expect(await reset(['t', 0, 5])).toEqual(['ok']);
});

test('members that share out other work than partitions are shown without any', async () => {
  const { call, join } = await openGroups();
  await join('connect');
  expect((await call('describeGroup', { groupId })).members).toMatchObject([{ partitions: [] }]);
});
