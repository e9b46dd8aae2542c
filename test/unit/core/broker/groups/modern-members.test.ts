import { expect, test } from 'vitest';
import { BrokerWorld } from '../broker-world.ts';

const SETTINGS = {
  'offsets.topic.num.partitions': '1',
  'group.consumer.session.timeout.ms': '10000',
  'group.consumer.heartbeat.interval.ms': '3000',
};

/** Members that send heartbeats, as Kafka clients do. */
async function members(settings = {}) {
  const world = await BrokerWorld.open({ ...SETTINGS, ...settings });
  await world.createTopic('t', 2);
  await world.run(world.useCases.findCoordinator('g'));
  const beat = async (memberId, memberEpoch, owned = null, joins = memberEpoch === 0) => {
    const response = await world.run(
      world.useCases.heartbeatModern({
        groupId: 'g',
        memberId,
        memberEpoch,
        instanceId: null,
        rackId: null,
        clientId: 'c',
        clientHost: 'h',
        serverAssignor: null,
        subscribedTopicRegex: null,
        rebalanceTimeoutMs: joins ? 4_000 : null,
        subscribedTopicNames: joins ? ['t'] : null,
        ownedPartitions: joins ? [] : owned,
      }),
    );
    const parts = response.assignment === null ? null : [...response.assignment.values()].flat();
    return [response.memberEpoch, parts];
  };
  return { world, beat };
}

test('who is silent for its session is out, also after the coordinator has started again', async () => {
  const { world, beat } = await members();
  expect(await beat('a', 0)).toEqual([1, [0, 1]]);
  await world.pass(9_000);
  expect(await beat('a', 1)).toEqual([1, null]);
  await world.pass(9_000);
  await world.crashAndStart();
  await world.pass(9_000);
  expect(await beat('a', 1)).toEqual([1, null]);
  await world.pass(11_000);
  await expect(beat('a', 1)).rejects.toMatchObject({ error: { name: 'UNKNOWN_MEMBER_ID' } });
});

test('who does not give up partitions in time is out', async () => {
  const { world, beat } = await members();
  await beat('a', 0);
  await beat('b', 0);
  // It hears of it, and goes on as if it had not.
  expect(await beat('a', 1)).toEqual([1, [0]]);
  await world.pass(4_001);
  await expect(beat('a', 1)).rejects.toMatchObject({ error: { name: 'UNKNOWN_MEMBER_ID' } });
  expect((await beat('b', 2))[1]).toEqual([0, 1]);
});

test('who does not give up partitions in time is out, however often it says that it is there', async () => {
  const { world, beat } = await members();
  await beat('a', 0);
  await beat('b', 0);
  for (let beats = 0; beats < 4; beats++) {
    expect((await beat('a', 1))[0]).toBe(1);
    await world.pass(1_001);
  }
  await expect(beat('a', 1)).rejects.toMatchObject({ error: { name: 'UNKNOWN_MEMBER_ID' } });
});

test('new partitions are shared out without anybody joining', async () => {
  const { world, beat } = await members();
  await beat('a', 0);
  const more = [{ name: 't', totalCount: 3 }];
  expect((await world.run(world.useCases.createPartitions(more, false)))[0].error).toBeUndefined();
  expect(await beat('a', 1)).toEqual([2, [0, 1, 2]]);
});

test('offsets stay for their time after the last member has gone, however old they are', async () => {
  const { world, beat } = await members({ 'offsets.retention.minutes': '1' });
  const { groups } = world.broker.services;
  const [generation] = await beat('a', 0);
  const partition = { topic: 't', partition: 0 };
  const offsets = [{ partition, offset: 5, leaderEpoch: 0, metadata: '' }];
  await world.run(groups.commit('g', { memberId: 'a', instanceId: null, generation, offsets }));
  for (let passed = 0; passed < 120_000; passed += 9_000) {
    await world.pass(9_000);
    await beat('a', generation);
  }
  await beat('a', -1);
  const left = async () => {
    const shard = await world.run(groups.shardOf('g'));
    await world.run(shard.offsets.expire(async () => {}));
    return (await world.run(groups.offsets('g'))).length;
  };
  expect(await left()).toBe(1);
  await world.pass(61_000);
  expect(await left()).toBe(0);
});

test('a foreign member id gets no offsets, but a tool does', async () => {
  const { world, beat } = await members();
  await beat('a', 0);
  const fetch = (memberId, memberEpoch) =>
    world.run(world.useCases.fetchOffsets('g', { memberId, memberEpoch }));
  await expect(fetch('b', 1)).rejects.toMatchObject({ error: { name: 'UNKNOWN_MEMBER_ID' } });
  expect([await fetch('a', 1), await fetch(null, -1)]).toEqual([[], []]);
});
