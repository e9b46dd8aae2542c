import { expect, test, vi } from 'vitest';
import { ApiError, Errors } from '../../../../../src/base/model/errors.ts';
import { PartitionLog } from '../../../../../src/core/coordinator/partition-log.ts';
import { BrokerWorld } from '../broker-world.ts';

const SETTINGS = { 'offsets.topic.num.partitions': '1', 'group.max.size': '2' };
const outside = { memberId: '', instanceId: null, generation: -1 };
const DAY = 86_400_000;

/** A broker that coordinates group `g`, with a topic to read. */
async function coordinated(settings = {}) {
  const world = await BrokerWorld.open({ ...SETTINGS, ...settings });
  await world.createTopic('t', 2);
  const { groups } = world.broker.services;
  await world.run(groups.find('g'));
  return { world, ...coordinating(world) };
}

/** What is asked of a broker, as it is after a start. */
function coordinating(world) {
  const { groups } = world.broker.services;
  const join = (memberId = '', more = {}) =>
    groups.join('g', {
      memberId,
      instanceId: null,
      clientId: 'c',
      clientHost: 'h',
      protocolType: 'consumer',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 20_000,
      protocols: [{ name: 'range', metadata: Buffer.of(1) }],
      needsKnownId: false,
      canSkipAssignment: true,
      ...more,
    });
  const settle = async () => {
    const { memberId, generation } = await world.run(join());
    const share = {
      protocolType: null,
      protocol: null,
      assignments: new Map([[memberId, Buffer.of(7)]]),
    };
    const claim = { memberId, instanceId: null };
    await world.run(groups.sync('g', { ...claim, generation, ...share }));
    return { ...claim, generation };
  };
  const commit = async (offset, member = outside) => {
    const partition = { topic: 't', partition: 0 };
    const offsets = [{ partition, offset, leaderEpoch: 0, metadata: '' }];
    return (await world.run(groups.commit('g', { ...member, offsets })))[0].name;
  };
  const heartbeat = async (member) =>
    (await world.run(groups.heartbeat('g', member, member.generation))).name;
  const offsets = async () => (await world.run(groups.offsets('g'))).map(({ offset }) => offset);
  return { groups, join, settle, commit, heartbeat, offsets };
}

test('offsets and members outlive a power cut of the coordinator', async () => {
  const { world, settle, commit } = await coordinated();
  const member = await settle();
  expect(await commit(5, member)).toBe('NONE');
  await world.crashAndStart();
  const after = coordinating(world);
  expect(await after.offsets()).toEqual([5]);
  expect(await after.heartbeat(member)).toBe('NONE');
  expect(await after.commit(6, member)).toBe('NONE');
  expect(await after.commit(9)).toBe('UNKNOWN_MEMBER_ID');
  expect(await after.offsets()).toEqual([6]);
});

test('a member that died with the coordinator is found out without a question', async () => {
  const { world, settle } = await coordinated();
  await settle();
  await world.crashAndStart();
  await world.pass(11_000);
  expect(await world.run(world.useCases.listGroups())).toMatchObject([{ state: 'Empty' }]);
});

test('an answer waits until all it rests on is committed', async () => {
  const { world, settle, heartbeat, groups } = await coordinated();
  const member = await settle();
  world.stallDisk(1_000);
  const leaving = groups.leave('g', [member]);
  let isDone = false;
  leaving.then(() => {
    isDone = true;
  });
  await world.pass(500);
  expect(isDone).toBe(false);
  expect((await world.run(leaving))[0].name).toBe('NONE');
  expect(await heartbeat(member)).toBe('UNKNOWN_MEMBER_ID');
});

test('what has expired is deleted, also while nobody asks', async () => {
  const { world, commit, offsets, groups } = await coordinated({
    'offsets.retention.minutes': '1440',
  });
  await commit(5);
  await world.pass(DAY - 60_000);
  expect(await offsets()).toEqual([5]);
  await world.pass(700_000);
  expect(await offsets()).toEqual([]);
  expect(await world.run(groups.list())).toEqual([]);
});

test('a look at what has expired stops nothing else', async () => {
  const { world, groups, commit, offsets } = await coordinated({
    'offsets.retention.minutes': '1',
  });
  await commit(5);
  await world.pass(61_000);
  const shard = await world.run(groups.shardOf('g'));
  const { promise: turn, resolve: begin } = Promise.withResolvers();
  const done = shard.offsets.expire(() => turn);
  expect(await offsets()).toEqual([5]);
  begin();
  await world.run(done);
  expect(await offsets()).toEqual([]);
});

test('names may be as long as can be, and offsets many', async () => {
  const { world, groups } = await coordinated();
  const topic = 't'.repeat(249);
  await world.createTopic(topic, 1_200);
  const group = '漢'.repeat(1_024);
  const offsets = Array.from({ length: 1_200 }, (_, partition) => ({
    partition: { topic, partition },
    offset: 5,
    leaderEpoch: 0,
    metadata: '',
  }));
  const errors = await world.run(groups.commit(group, { ...outside, offsets }));
  expect(new Set(errors.map(({ name }) => name))).toEqual(new Set(['NONE']));
  expect((await world.run(groups.delete(group))).name).toBe('NONE');
  expect(await world.run(groups.offsets(group))).toEqual([]);
});

test('a group with members is not deleted, nor are offsets of what it reads', async () => {
  const { world, settle, commit, groups, offsets } = await coordinated();
  const member = await settle();
  await commit(5, member);
  expect((await world.run(groups.delete('g'))).name).toBe('NON_EMPTY_GROUP');
  // What its member says cannot be read: it may read everything.
  const errors = await world.run(groups.deleteOffsets('g', [{ topic: 't', partition: 0 }]));
  expect(errors[0].name).toBe('GROUP_SUBSCRIBED_TO_TOPIC');
  await world.run(groups.leave('g', [member]));
  expect((await world.run(groups.delete('g'))).name).toBe('NONE');
  expect((await world.run(groups.delete('g'))).name).toBe('GROUP_ID_NOT_FOUND');
  expect(await offsets()).toEqual([]);
});

test('members with an assignor of their own do not mix with modern ones, but may follow them', async () => {
  const { world, settle, join, groups } = await coordinated();
  const heartbeat = (memberEpoch) =>
    world.run(
      groups.heartbeatModern({
        groupId: 'g',
        memberId: 'm',
        memberEpoch,
        instanceId: null,
        rackId: null,
        clientId: 'c',
        clientHost: 'h',
        rebalanceTimeoutMs: 5_000,
        serverAssignor: null,
        subscribedTopicNames: ['t'],
        subscribedTopicRegex: null,
        ownedPartitions: [],
      }),
    );
  const member = await settle();
  await expect(heartbeat(0)).rejects.toThrow('use the classic protocol');
  await world.run(groups.leave('g', [member]));
  expect(await heartbeat(0)).toMatchObject({ memberId: 'm', memberEpoch: 1 });
  expect((await world.run(join())).error.name).toBe('INCONSISTENT_GROUP_PROTOCOL');
  expect((await world.run(groups.list()))[0]).toMatchObject({ type: 'consumer', state: 'Stable' });
  await heartbeat(-1);
  expect((await world.run(join())).error.name).toBe('NONE');
});

test('a dead member is expelled also if the log refuses the first attempt', async () => {
  const { world, settle, groups } = await coordinated();
  await settle();
  using append = vi.spyOn(PartitionLog.prototype, 'append').mockImplementationOnce(() => {
    throw new ApiError(Errors.NOT_ENOUGH_REPLICAS);
  });
  await world.pass(21_000);
  expect(append).toHaveBeenCalledTimes(2);
  expect((await world.run(groups.delete('g'))).name).toBe('NONE');
});

test('bad requests get a named error each, and the group goes on', async () => {
  const { world, settle, commit, heartbeat, groups } = await coordinated();
  const member = await settle();
  const invalid = { error: Errors.INVALID_GROUP_ID };
  await expect(groups.find('g'.repeat(1_025))).rejects.toMatchObject(invalid);
  await expect(groups.heartbeat('', member, 1)).rejects.toMatchObject(invalid);
  expect(await commit(1, { ...member, memberId: 'stranger' })).toBe('UNKNOWN_MEMBER_ID');
  const partition = { topic: 't', partition: 0 };
  const offsets = [{ partition, offset: 1, leaderEpoch: 0, metadata: 'm'.repeat(4_097) }];
  expect(await world.run(groups.commit('g', { ...member, offsets }))).toEqual([
    Errors.OFFSET_METADATA_TOO_LARGE,
  ]);
  expect([await heartbeat(member), await commit(2, member)]).toEqual(['NONE', 'NONE']);
});

test('the empty group id keeps offsets, until it is deleted', async () => {
  const { world, groups } = await coordinated();
  const offsets = [
    { partition: { topic: 't', partition: 0 }, offset: 5, leaderEpoch: 0, metadata: '' },
  ];
  expect(await world.run(groups.find(''))).toBe(1);
  expect(await world.run(groups.commit('', { ...outside, offsets }))).toEqual([Errors.NONE]);
  expect(await world.run(groups.offsets(''))).toMatchObject([{ offset: 5 }]);
  expect(await world.run(groups.delete(''))).toBe(Errors.NONE);
  expect(await world.run(groups.offsets(''))).toEqual([]);
});

test('beyond the limit of idle groups, the oldest on the topic with the most expires a day after a warning', async () => {
  const { world, groups } = await coordinated({
    'offsets.idle.groups.max': '2',
    'group.lag.max.series': '0',
  });
  await world.createTopic('busy');
  for (const [group, topic] of [
    ['billing', 't'],
    ['first', 'busy'],
    ['second', 'busy'],
  ]) {
    const offsets = [
      { partition: { topic, partition: 0 }, offset: 5, leaderEpoch: 0, metadata: '' },
    ];
    await world.run(groups.commit(group, { ...outside, offsets }));
    await world.pass(1_000);
  }
  const left = async () => (await world.run(groups.list())).map(({ groupId }) => groupId).sort();
  const told = () =>
    world.lines.filter(({ message }) => message.includes('idle group')).map(({ fields }) => fields);
  world.machine.env.clock.jumpWall(7 * DAY);
  await world.pass(DAY / 24);
  expect(await left()).toEqual(['billing', 'first', 'second']);
  expect(told()).toMatchObject([{ groupId: 'first', setting: 'offsets.idle.groups.max' }]);
  await world.pass(DAY);
  expect(await left()).toEqual(['billing', 'second']);
  expect(told().slice(1)).toMatchObject([{ groupId: 'first', offsets: { 'busy-0': 5 } }]);
});
