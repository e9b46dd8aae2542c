import { expect, test } from 'vitest';
import { BrokerWorld } from '../broker-world.ts';

/** Members with an open connection, and what they are told. */
async function groupWorld() {
  const world = await BrokerWorld.open({ 'offsets.topic.num.partitions': '1' });
  await world.createTopic('t', 2);
  const { groups } = world.broker.services;
  await world.run(groups.find('g'));
  const parts = (news) =>
    news.assignment
      ?.map(({ partition, committedOffset: at }) => (at < 0 ? partition : `${partition}@${at}`))
      .join();
  const join = async (clientId, more = {}) => {
    const told = [];
    const member = await world.run(
      groups.member(
        {
          groupId: 'g',
          memberId: '',
          memberEpoch: 0,
          instanceId: null,
          rackId: null,
          clientId,
          clientHost: 'h',
          rebalanceTimeoutMs: 5_000,
          sessionTimeoutMs: 6_000,
          subscribedTopicNames: ['t'],
          subscribedTopicRegex: '',
          ownedPartitions: [],
          ...more,
        },
        {
          changed: (news) => told.push(parts(news)),
          failed: (error) => told.push(error.error.name),
        },
      ),
    );
    const news = await world.run(member.join());
    told.push(parts(news));
    const owns = (...partitions) => {
      const { topicId } = [...world.broker.image.topics.values()].find(({ name }) => name === 't');
      return world.run(member.heartbeat([{ topicId, partitions }]));
    };
    const commit = async (partition, offset) => {
      const place = { topic: 't', partition };
      const one = { partition: place, offset, leaderEpoch: -1, metadata: '' };
      return (await world.run(member.commit([one])))[0].name;
    };
    return { member, told, owns, commit, news };
  };
  return { world, join };
}

test('a change of the group is pushed, first to who gives up, then to who gets', async () => {
  const { world, join } = await groupWorld();
  const a = await join('a');
  expect(a.told).toEqual(['0,1']);
  await a.owns(0, 1);
  const b = await join('b');
  await world.pass(200);
  expect([a.told, b.told]).toEqual([['0,1', '0'], ['']]);
  await a.owns(0);
  await world.pass(200);
  expect(b.told).toEqual(['', '1']);
  await world.run(b.member.leave());
  await world.pass(200);
  expect(a.told.at(-1)).toBe('0,1');
});

test('offsets come with the partitions, and only their owner commits', async () => {
  const { world, join } = await groupWorld();
  const a = await join('a');
  await a.owns(0, 1);
  expect(await a.commit(0, 7)).toBe('NONE');
  const b = await join('b');
  expect(await b.commit(0, 3)).toBe('STALE_MEMBER_EPOCH');
  await world.run(a.member.leave());
  await world.pass(200);
  expect(b.told.at(-1)).toBe('0@7,1');
});

test('a member whose connection is gone is out after its session, or comes back within it', async () => {
  const { world, join } = await groupWorld();
  const a = await join('a');
  a.member.close();
  await world.pass(5_000);
  const { memberId, memberEpoch } = a.news;
  const again = await join('a', { memberId, memberEpoch });
  expect([again.news.memberId, again.told]).toEqual([memberId, ['0,1']]);
  again.member.close();
  await world.pass(6_100);
  await expect(join('a', { memberId, memberEpoch })).rejects.toThrow('has no member');
  const b = await join('b');
  expect(b.told).toEqual(['0,1']);
});

test('a member that died with its coordinator is out after its own session', async () => {
  const { world, join } = await groupWorld();
  await join('a');
  await world.crashAndStart();
  const members = async () =>
    (await world.run(world.useCases.describeModernGroup('g'))).members.length;
  expect(await members()).toBe(1);
  await world.pass(7_000);
  expect(await members()).toBe(0);
});

test('a member that hangs is out after its session, also while others come and go', async () => {
  const { world, join } = await groupWorld();
  const a = await join('a');
  for (let others = 0; others < 4; others++) {
    const { member } = await join('b');
    await world.run(member.leave());
    await world.pass(1_600);
  }
  await join('b');
  await world.pass(200);
  expect(a.told.at(-1)).toBe('UNKNOWN_MEMBER_ID');
});

test('the partitions of a static member wait for it while it starts again', async () => {
  const { world, join } = await groupWorld();
  const [a, b] = [await join('a', { instanceId: 'i' }), await join('b')];
  await world.pass(200);
  await a.owns(0);
  await world.pass(200);
  expect(b.told.at(-1)).toBe('1');
  await world.run(a.member.leave());
  await world.pass(5_000);
  expect(b.told.at(-1)).toBe('1');
  const again = await join('a', { instanceId: 'i' });
  expect(again.told).toEqual(['0']);
  await world.run(again.member.leave());
  await world.run(b.member.heartbeat(null));
  await world.pass(5_900);
  await world.run(b.member.heartbeat(null));
  await world.pass(300);
  expect(b.told.at(-1)).toBe('0,1');
});

test('members hear when their coordinator ends', async () => {
  const { world, join } = await groupWorld();
  const a = await join('a');
  world.broker.stop();
  await world.pass(200);
  expect(a.told).toEqual(['0,1', 'NOT_COORDINATOR']);
});

test('a list of partitions that crosses a newer assignment gives nothing up', async () => {
  const { world, join } = await groupWorld();
  const [a, b] = [await join('a'), await join('b')];
  await world.pass(200);
  await world.run(a.member.heartbeat([], 1));
  await world.pass(200);
  expect(b.told).toEqual(['']);
  await world.run(a.member.heartbeat([], 2));
  await world.pass(200);
  expect(b.told).toEqual(['', '1']);
});

test('a new connection of a member ends the old one, and gets the assignments', async () => {
  const { world, join } = await groupWorld();
  const halfOpen = await join('a');
  const { memberId, memberEpoch } = halfOpen.news;
  const again = await join('a', { memberId, memberEpoch });
  await join('b');
  await world.pass(200);
  expect(halfOpen.told).toEqual(['0,1', 'NETWORK_EXCEPTION']);
  expect(again.told).toEqual(['0,1', '0']);
});

test('a static member that has crashed is replaced at once, but a connected one is not', async () => {
  const { join } = await groupWorld();
  const a = await join('a', { instanceId: 'i' });
  await expect(join('a', { instanceId: 'i' })).rejects.toThrow('still uses instance id i');
  a.member.close();
  expect((await join('a', { instanceId: 'i' })).told).toEqual(['0,1']);
});

test('many members that join a large group share one new target, and are told of it unasked', async () => {
  const { world, join } = await groupWorld();
  await world.createTopic('other', 1);
  const { groups } = world.broker.services;
  for (let at = 0; at < 200; at++)
    await join(`idle-${at}`, { subscribedTopicNames: ['other'], sessionTimeoutMs: 60_000 });
  await world.pass(1_000);
  await join('last-idle', { subscribedTopicNames: ['other'] });
  const [a, b] = [await join('a'), await join('b')];
  expect([a.told, b.told]).toEqual([[''], ['']]);
  expect((await world.run(groups.describeModern('g'))).state).toBe('Assigning');
  await world.pass(1_000);
  const shares = [a, b].map(({ told }) => told.slice(1));
  expect(shares.sort()).toEqual([['0'], ['1']]);
});
