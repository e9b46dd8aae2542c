import { expect, test } from 'vitest';
import { accessOf, accessWorld } from '../../../../support/access-world.ts';

async function open() {
  const access = await accessWorld({ 'offsets.topic.num.partitions': '1' });
  const { world } = access;
  for (const name of ['shared', 'salaries', 'stock']) await world.createTopic(name);
  await access.grant(
    { user: 'ann', consumer: ['shared', 'salaries'], group: 'g' },
    { user: 'bob', consumer: ['shared', 'stock'], group: 'g' },
  );
  await world.run(world.useCases.findCoordinator('g'));
  const epochs = new Map<string, number>();
  const beat = async (user: string, more = {}) => {
    const joins = !epochs.has(user);
    const { memberEpoch } = await world.run(
      accessOf(world)
        .as(user)
        .heartbeatModern({
          groupId: 'g',
          memberId: user,
          memberEpoch: epochs.get(user) ?? 0,
          instanceId: null,
          rackId: null,
          clientId: 'c',
          clientHost: 'h',
          serverAssignor: null,
          subscribedTopicNames: null,
          rebalanceTimeoutMs: 60_000,
          subscribedTopicRegex: joins ? 's.*' : null,
          ownedPartitions: [],
          ...more,
        }),
    );
    epochs.set(user, memberEpoch);
  };
  /** The topics that the expression stands for. */
  const topics = async () => {
    await world.pass(1);
    const shard = await world.run(world.broker.services.groups.shardOf('g'));
    const targets = shard.describeModern('g').members.flatMap(({ target }) => [...target.keys()]);
    return [...new Set(targets.map((id) => world.broker.image.topics.get(id).name))].sort();
  };
  return { ...access, beat, topics };
}

test('an expression stands for the topics that all its members may describe', async () => {
  const { beat, topics } = await open();
  await beat('ann');
  expect(await topics()).toEqual(['salaries', 'shared']);
  await beat('bob');
  expect(await topics()).toEqual(['shared']);
  await beat('bob', { memberEpoch: -1 });
  await topics();
  await beat('ann');
  expect(await topics()).toEqual(['salaries', 'shared']);
});

test('it follows grants, revocations and the mode', async () => {
  const { beat, topics, grant, revoke, setMode } = await open();
  await beat('ann');
  await grant({ user: 'ann', consumer: 'stock' });
  await revoke({ user: 'ann', consumer: 'salaries' });
  await beat('ann');
  expect(await topics()).toEqual(['shared', 'stock']);
  await setMode('audit');
  await beat('ann');
  expect(await topics()).toEqual(['salaries', 'shared', 'stock']);
});

test('a new coordinator adds no topic until it has heard from all members', async () => {
  const { world, beat, topics, grant } = await open();
  for (const user of ['ann', 'bob']) await beat(user);
  await grant({ user: '*', consumer: 'soon' });
  await world.crashAndStart();
  await world.createTopic('soon');
  await beat('ann');
  expect(await topics()).toEqual(['shared']);
  for (const user of ['bob', 'bob']) await beat(user);
  expect(await topics()).toEqual(['shared', 'soon']);
});

test('a request that is refused changes nothing for the others', async () => {
  const { world, beat, topics } = await open();
  await beat('ann');
  await expect(beat('bob', { memberEpoch: 7 })).rejects.toThrow();
  await world.createTopic('other');
  await beat('ann');
  expect(await topics()).toEqual(['salaries', 'shared']);
});
