import { expect, test } from 'vitest';
import { GroupCoordinator } from '../../../../../src/core/broker/groups/group-coordinator.ts';
import { partitionOfKey } from '../../../../../src/core/coordinator/shard-topic.ts';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { makeBatch } from '../../log/log-world.ts';
import { BrokerWorld, item } from '../broker-world.ts';

test('the topic of the groups is made once, for the first group', async () => {
  const world = await BrokerWorld.open({ 'offsets.topic.num.partitions': '3' });
  const { groups } = world.broker.services;
  await expect(world.run(groups.offsets('a'))).rejects.toMatchObject({
    error: { name: 'NOT_COORDINATOR' },
  });
  expect(await world.run(Promise.all(['a', 'b', 'c'].map((id) => groups.find(id))))).toEqual([
    1, 1, 1,
  ]);
  const topics = [...world.broker.image.topics.values()];
  expect(topics.map(({ name, partitions }) => [name, partitions.length])).toEqual([
    ['__consumer_offsets', 3],
  ]);
  expect(topics[0].configs.get('cleanup.policy')).toBe('compact');
  expect(await world.run(groups.offsets('a'))).toEqual([]);
});

test('a broker that has not heard of the new topic yet tells clients to retry', async () => {
  const world = await BrokerWorld.open();
  const timers = { after: () => ({ cancel() {}, unref() {} }) };
  const { image } = world.broker;
  const controller = { createTopics: async () => [{}] };
  const groups = new GroupCoordinator({}, { clock: {}, timers, controller, image: () => image });
  await expect(groups.find('g')).rejects.toMatchObject({
    error: { name: 'COORDINATOR_NOT_AVAILABLE' },
  });
});

test('nobody else writes to it, nor changes what groups are found by', async () => {
  const world = await BrokerWorld.open({ 'offsets.topic.num.partitions': '3' });
  const name = '__consumer_offsets';
  const { useCases } = world;
  await world.run(useCases.findCoordinator('a'));
  const [produced] = await world.produce([item(name, 0, makeBatch())]);
  expect(produced).toMatchObject({ error: { name: 'INVALID_TOPIC_EXCEPTION' } });
  const [grown] = await world.run(useCases.createPartitions([{ name, totalCount: 5 }], false));
  expect(grown.error.detail).toContain('consumer groups are found by their number');
  const changes = [{ name, set: { 'cleanup.policy': 'delete' } }];
  const [altered] = await world.run(useCases.alterTopicConfigs(changes, false));
  expect(altered.error?.detail).toContain('needs cleanup.policy=compact');
  const lax = [{ name, set: { durability: 'replicated' } }];
  const [refused] = await world.run(useCases.alterTopicConfigs(lax, false));
  expect(refused.error?.detail).toContain('needs durability=durable');
});

test('an id that cannot be is refused with what would be right', async () => {
  const world = await BrokerWorld.open();
  const { groups } = world.broker.services;
  await expect(world.run(groups.find('x'.repeat(1_025)))).rejects.toThrow(
    'at most 1024 characters',
  );
  await expect(world.run(groups.leave('', []))).rejects.toThrow('give the group a name');
});

test('when the broker stops, who waits in a group is told to look elsewhere', async () => {
  const world = await BrokerWorld.open({ 'group.initial.rebalance.delay.ms': '5000' });
  const { groups } = world.broker.services;
  await world.run(groups.find('g'));
  const joining = groups.join('g', {
    memberId: '',
    instanceId: null,
    clientId: 'c',
    clientHost: 'h',
    protocolType: 'x',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 20_000,
    protocols: [{ name: 'p', metadata: Buffer.of() }],
    needsKnownId: false,
    canSkipAssignment: false,
  });
  await world.pass(100);
  world.broker.stop();
  expect((await world.run(joining)).error.name).toBe('NOT_COORDINATOR');
  await expect(world.run(groups.offsets('g'))).rejects.toMatchObject({
    error: { name: 'NOT_COORDINATOR' },
  });
});

test('a record that cannot be replayed costs one shard, until the operator deletes it', async () => {
  const world = await BrokerWorld.open({ 'offsets.topic.num.partitions': '2' });
  const topic = '__consumer_offsets';
  const [broken, sound] = [0, 1].map((index) =>
    ['a', 'b'].find((id) => partitionOfKey(id, 2) === index),
  );
  await world.run(world.useCases.findCoordinator(broken));
  const refusal = async (index) =>
    (await world.run(world.useCases.deleteRecords(topic, index, 0))).error.name;
  expect(await refusal(0)).toBe('POLICY_VIOLATION');
  // The key of a committed offset that ends too early.
  const builder = new BatchBuilder({ compression: 0 });
  builder.append({ key: Buffer.of(0, 1, 0, 9), value: null, timestampMs: 1, headers: [] });
  const log = world.logs.log({ topic, partition: 0 });
  log.append(builder.build(), log.leaderEpochs.latestEpoch, 'client');
  await world.pass(100);
  await world.crashAndStart();
  const { groups } = world.broker.services;
  await expect(world.run(groups.offsets(broken))).rejects.toMatchObject({
    error: { name: 'COORDINATOR_NOT_AVAILABLE' },
    message: expect.stringMatching(/__consumer_offsets-0 is out of service.*before offset 1 /),
  });
  expect(await world.run(groups.offsets(sound))).toEqual([]);
  expect(await refusal(1)).toBe('POLICY_VIOLATION');
  expect((await world.run(world.useCases.deleteRecords(topic, 0, 1))).offset).toBe(1);
  expect(await world.run(groups.offsets(broken))).toEqual([]);
  expect(world.lines.filter(({ level }) => level === 'error')).toHaveLength(1);
});
