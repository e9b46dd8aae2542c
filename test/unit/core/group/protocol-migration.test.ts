import { expect, test } from 'vitest';
import { writeAssignment } from '../../../../src/core/group/consumer-protocol.ts';
import { BrokerWorld } from '../broker/broker-world.ts';
import { classicJoin, subscription } from './mixed-fixtures.ts';
import { beat, join } from './modern-fixtures.ts';

const both = writeAssignment([{ topic: 't', partitions: [0, 1] }]);

/** A classic group whose one member has joined, and not yet assigned. */
async function classicGroup(request = classicJoin('')) {
  const world = await BrokerWorld.open({ 'offsets.topic.num.partitions': '1' });
  await world.createTopic('t', 2);
  const ask = (method, ...given) => world.run(world.broker.services.groups[method](...given));
  await ask('find', 'g');
  const member = { ...(await ask('join', 'g', request)), instanceId: null };
  return {
    world,
    ask,
    member,
    assign: (bytes = both) =>
      ask('sync', 'g', { ...member, assignments: new Map([[member.memberId, bytes]]) }),
    heartbeat: async () => (await ask('heartbeat', 'g', member, member.generation)).name,
    upgrade: () => ask('heartbeatModern', join('new', ['t'])),
  };
}

test('a member can commit through an upgrade, a downgrade and power cuts after both', async () => {
  const { world, ask, member, assign, heartbeat, upgrade } = await classicGroup();
  const offsets = [
    { partition: { topic: 't', partition: 0 }, offset: 5, leaderEpoch: 0, metadata: '' },
  ];
  const expectWorking = async (type) => {
    expect(await heartbeat()).toBe('REBALANCE_IN_PROGRESS');
    await world.crashAndStart();
    expect(await ask('list')).toMatchObject([{ type }]);
    expect(await ask('commit', 'g', { ...member, offsets })).toMatchObject([{ name: 'NONE' }]);
  };
  await assign();
  expect((await upgrade()).assignment.size).toBe(0);
  await expectWorking('consumer');
  await ask('heartbeatModern', beat('new', -1));
  await expectWorking('classic');
  expect(await ask('join', 'g', classicJoin(member.memberId))).toMatchObject({
    generation: 2,
    leaderId: member.memberId,
  });
});

test('an upgrade waits for a rebalance, and leaves a member what it is still giving up', async () => {
  const protocols = [{ name: 'sticky', metadata: subscription([0, 1], 'east') }];
  const { ask, assign, upgrade } = await classicGroup(classicJoin('', [], { protocols }));
  await expect(upgrade()).rejects.toThrow('are rebalancing; try again');
  await assign(writeAssignment([{ topic: 't', partitions: [0] }]));
  expect((await upgrade()).assignment.size).toBe(0);
  expect((await ask('describeModern', 'g')).members[0].rackId).toBe('east');
});

test('a refused modern member leaves the classic group as it is', async () => {
  const { ask, assign, heartbeat } = await classicGroup();
  await assign();
  const request = join('new', [], { subscribedTopicRegex: '((a{999}){999}){999}' });
  await expect(ask('heartbeatModern', request)).rejects.toMatchObject({
    error: { name: 'INVALID_REGULAR_EXPRESSION' },
  });
  await expect(ask('heartbeatModern', beat('stranger', 1))).rejects.toMatchObject({
    error: { name: 'UNKNOWN_MEMBER_ID' },
  });
  expect(await heartbeat()).toBe('NONE');
});

test('a group whose assignor sends data of its own is not upgraded', async () => {
  const { assign, upgrade } = await classicGroup();
  await assign(Buffer.concat([both.subarray(0, -1), Buffer.of(1, 42)]));
  await expect(upgrade()).rejects.toThrow('an assignor of their own');
});

test.each([
  ['is silent', []],
  ['sends heartbeats and never joins again', [0, 3_000, 3_000]],
])('a classic member that %s loses its partitions', async (_, pausesMs) => {
  const { world, ask, assign, heartbeat, upgrade } = await classicGroup();
  await assign();
  await upgrade();
  for (const ms of pausesMs) {
    await world.pass(ms);
    expect(await heartbeat()).toBe('REBALANCE_IN_PROGRESS');
  }
  await world.pass(pausesMs.length === 0 ? 6_100 : 2_100);
  expect(await heartbeat()).toBe('UNKNOWN_MEMBER_ID');
  expect([...(await ask('heartbeatModern', beat('new', 2))).assignment.values()]).toEqual([[0, 1]]);
});
