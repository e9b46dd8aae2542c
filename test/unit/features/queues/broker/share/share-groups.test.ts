import { expect, test } from 'vitest';
import { startAgeMs } from '../../../../../../src/core/controller/settings/share-settings.ts';
import { queueWorld } from '../../../../../support/queue-world.ts';
import { ACCEPT, EARLIEST, nameOf, range, shareWorld } from './share-world.ts';

const refusalOf = ({ errorCode, errorMessage }) => `${nameOf(errorCode)}: ${errorMessage}`;

async function adminWorld(settings = EARLIEST) {
  const made = await shareWorld(settings);
  const { kafka } = made;
  const partitions = (startOffset) =>
    [0, 7].map((partitionIndex) => ({ partitionIndex, startOffset }));
  return {
    ...made,
    list: async () =>
      (await kafka.ask('ListGroups', 5, { statesFilter: [], typesFilter: [] })).groups.map(
        ({ groupId, groupType, groupState }) => `${groupId} ${groupType} ${groupState}`,
      ),
    reset: (offset: number) =>
      kafka.ask('AlterShareGroupOffsets', 0, {
        groupId: 'g',
        topics: [{ topicName: 't', partitions: partitions(offset) }],
      }),
    deleteOffsets: () =>
      kafka.ask('DeleteShareGroupOffsets', 0, {
        groupId: 'g',
        topics: [{ topicName: 't' }, { topicName: 'x' }],
      }),
    remove: async () =>
      nameOf((await kafka.ask('DeleteGroups', 2, { groupsNames: ['g'] })).results[0].errorCode),
    async offsets(topics = null) {
      const { groups } = await kafka.ask('DescribeShareGroupOffsets', 1, {
        groups: [{ groupId: 'g', topics }],
      });
      return groups[0].topics.flatMap(({ topicName, partitions }) =>
        partitions.map(({ startOffset, lag }) => `${topicName} from ${startOffset}, lag ${lag}`),
      );
    },
  };
}

test('the first member creates a queue that behaves as in Kafka, and begins at the end', async () => {
  const { send, member, queue } = await shareWorld({});
  await send(['old']);
  const m = await member('m');
  await send(['new']);
  expect(await m.fetch()).toEqual(['1:new#1']);
  expect(queue()).toMatchObject({
    topics: ['t'],
    maxBackoffMs: 0,
    holdRetention: false,
    attempts: 5,
  });
});

test('a group can begin some time ago', async () => {
  const { send, member, world } = await shareWorld({
    'share.auto.offset.reset': 'by_duration:PT5S',
  });
  await send(['old']);
  await world.pass(6_000);
  await send(['recent']);
  expect(await (await member('m')).fetch()).toEqual(['1:recent#1']);
  const texts = ['P1DT1H1M1.5S', 'pt1h', 'P', 'PT', 'P1DT', 'PT-1S', 'P1Y'];
  expect(texts.map((text) => startAgeMs(`by_duration:${text}`))).toEqual([
    90_061_500,
    3_600_000,
    ...Array(5),
  ]);
});

test('a member gets topics when they come to exist or grow', async () => {
  const { beat, world, queue } = await shareWorld();
  const assigned = ({ assignment }) =>
    assignment?.topicPartitions.map(({ partitions }) => partitions);
  const joined = await beat('m', 0, ['later']);
  expect([joined.memberEpoch, assigned(joined)]).toEqual([1, []]);
  await world.createTopic('later', 2);
  expect(assigned(await beat('m', 1))).toEqual([[0, 1]]);
  // The member has missed that answer.
  expect(assigned(await beat('m', 1))).toEqual([[0, 1]]);
  expect(assigned(await beat('m', 2))).toBeUndefined();
  await world.run(world.useCases.createPartitions([{ name: 'later', totalCount: 3 }], false));
  expect(assigned(await beat('m', 2))).toEqual([[0, 1, 2]]);
  expect(refusalOf(await beat('m', 1))).toContain('FENCED_MEMBER_EPOCH');
  expect(queue().topics).toEqual(['later']);
});

test('a member changes nothing of a queue that createQueue has set', async () => {
  const { beat, world, queue, createQueue } = await shareWorld();
  await createQueue({ attempts: 9 });
  await world.createTopic('other');
  expect((await beat('m', 0, ['t', '__redrive.g'])).memberEpoch).toBe(1);
  expect(refusalOf(await beat('n', 0, ['t', 'other']))).toContain(
    'INVALID_REQUEST: queue g does not read topic other; add it with createQueue',
  );
  expect(queue()).toMatchObject({ topics: ['t'], attempts: 9, holdRetention: true });
});

test('a silent member expires, and one that a new coordinator does not know goes on with its topics', async () => {
  const { beat, world, list, kafka } = await adminWorld({ 'share.session.timeout.ms': '2000' });
  expect((await beat('m', 0, ['t'], { rackId: 'r' })).heartbeatIntervalMs).toBe(1_000);
  const { groups } = await kafka.ask('ShareGroupDescribe', 1, {
    groupIds: ['g', 'x'],
    includeAuthorizedOperations: false,
  });
  expect(groups).toMatchObject([
    {
      groupState: 'Stable',
      members: [{ memberId: 'm', rackId: 'r', subscribedTopicNames: ['t'] }],
    },
    { errorMessage: 'there is no share group "x"' },
  ]);
  await world.pass(2_100);
  expect(await list()).toEqual(['g share Empty']);
  expect(refusalOf(await beat('m', 1))).toContain('UNKNOWN_MEMBER_ID');
  expect(await beat('m', 7, ['t'])).toMatchObject({ errorCode: 0, memberEpoch: 8 });
  expect(await list()).toEqual(['g share Stable']);
});

test('a heartbeat that cannot be served says why', async () => {
  const { beat, world } = await shareWorld({}, { 'group.max.size': '1' });
  const refusal = async (...args) => refusalOf(await beat(...args));
  expect(await refusal('m', 3, ['t'])).toContain('GROUP_ID_NOT_FOUND');
  expect(await refusal('', 0, ['t'])).toContain('a member id has 1 to 255 characters');
  expect(await refusal('m', 0, [])).toContain('has to subscribe');
  expect(await refusal('m', -2)).toContain('at least -1');
  expect(await refusal('m', 0, Array(102).fill('t'))).toContain('at most 100 topics');
  expect(await refusal('m', 0, ['t'], { groupId: 'a b' })).toContain('1 to 200 characters of a-z');
  expect(await refusal('m', 0, ['__consumer_offsets'])).toContain('is an internal topic');
  world.authorizer = (_, { operation, name }) => `${operation} ${name}` !== 'Read t';
  expect(await refusal('m', 0, ['t'])).toContain('lacks the right Read on topic "t"');
  await world.createTopic('g.dead-letters');
  world.authorizer = (_, { operation }) => operation !== 'Write';
  expect(await refusal('m', 0, ['t'])).toContain('Write on topic "g.dead-letters"');
  world.authorizer = () => true;
  await beat('m', 0, ['t']);
  expect(await refusal('m', 1, ['g.dead-letters'])).toContain('its own dead letters');
  expect(await refusal('other', 0, ['t'])).toContain('GROUP_MAX_SIZE_REACHED');
});

test('a name is a consumer group or a share group, whichever came first', async () => {
  const { beat, world, list, createQueue } = await adminWorld();
  const offsets = [
    { partition: { topic: 't', partition: 0 }, offset: 0, leaderEpoch: -1, metadata: '' },
  ];
  const commit = (groupId) =>
    world.run(
      world.useCases.commitOffsets(groupId, {
        memberId: '',
        instanceId: null,
        generation: -1,
        offsets,
      }),
    );
  await beat('m', 0, ['t']);
  await expect(commit('g')).rejects.toThrow('g is a queue or share group');
  await commit('c');
  expect(refusalOf(await beat('m', 0, ['t'], { groupId: 'c' }))).toContain('is a consumer group');
  await createQueue({ name: 'c' });
  await commit('c');
  expect(await list()).toEqual(['c classic Empty', 'g share Stable']);
});

test('a queue is listed before any group has existed', async () => {
  const { world, list, createQueue } = await adminWorld();
  await createQueue();
  const { replicas } = world.broker.services;
  const topicIds = replicas.image.topicIds.delete('__consumer_offsets');
  Object.defineProperty(replicas, 'image', { value: { ...replicas.image, topicIds } });
  expect(await list()).toEqual(['g share Empty']);
});

test('offsets tell the oldest unfinished record and the lag', async () => {
  const { send, member, offsets } = await adminWorld();
  expect(await offsets()).toEqual([]);
  await send(['a', 'b', 'c', 'd']);
  const m = await member('m');
  await m.fetch({ maxRecords: 3 });
  await m.acknowledge([range(0, 0, ACCEPT), range(2, 2, ACCEPT)]);
  expect(await offsets()).toEqual(['t from 1, lag 2']);
  expect(await offsets([{ topicName: 'x', partitions: [0] }])).toEqual(['x from -1, lag -1']);
});

test('a reset creates the group, and deleted offsets do not count when the topic comes back', async () => {
  const { send, beat, reset, deleteOffsets, offsets, remove, queue } = await adminWorld();
  await send(['a', 'b', 'c']);
  const codes = (items) => items.map(({ errorCode }) => nameOf(errorCode));
  expect(codes((await reset(2)).responses[0].partitions)).toEqual([
    'NONE',
    'UNKNOWN_TOPIC_OR_PARTITION',
  ]);
  expect(await offsets()).toEqual(['t from 2, lag 1']);
  expect(codes((await deleteOffsets()).responses)).toEqual(['NONE', 'UNKNOWN_TOPIC_OR_PARTITION']);
  expect(await offsets()).toEqual([]);
  await beat('m', 0, ['t']);
  await beat('m', -1);
  expect(await offsets()).toEqual(['t from 0, lag 3']);
  expect([await remove(), await remove(), queue()]).toEqual([
    'NONE',
    'GROUP_ID_NOT_FOUND',
    undefined,
  ]);
});

test('members and our own workers keep the tools away', async () => {
  const { beat, reset, deleteOffsets, remove, world } = await adminWorld();
  const tryAll = async () => [
    nameOf((await reset(0)).errorCode),
    nameOf((await deleteOffsets()).errorCode),
    await remove(),
  ];
  await beat('m', 0, ['t']);
  expect(await tryAll()).toEqual(Array(3).fill('NON_EMPTY_GROUP'));
  await beat('m', -1);
  const worker = world.useCases.openWorker('g', { send: () => true, end() {} });
  expect(await tryAll()).toEqual(Array(3).fill('NON_EMPTY_GROUP'));
  worker.close();
  expect(await tryAll()).toEqual(Array(3).fill('NONE'));
});

test('the settings of the group are those of the queue, whoever has set them', async () => {
  const [LIMIT, DEAD] = ['share.delivery.count.limit', 'errors.deadletterqueue.topic.name'];
  const { beat, configure, queue, createQueue, world } = await shareWorld({
    [LIMIT]: '2',
    [DEAD]: 'dead',
  });
  const shown = (key: string) =>
    world.useCases.describeGroupConfigs('g').find(({ name }) => name === key);
  await beat('m', 0, ['t']);
  expect(queue()).toMatchObject({ attempts: 2, deadLetters: 'dead' });
  await createQueue({ attempts: 7 });
  expect(shown(LIMIT)).toMatchObject({ value: '7', source: 'group', type: 'INT' });
  await configure({ [LIMIT]: '2', [DEAD]: null });
  expect(queue()).toMatchObject({
    attempts: 2,
    deadLetters: 'g.dead-letters',
    holdRetention: true,
  });
  expect(shown(DEAD)).toMatchObject({ value: '', source: 'default', type: 'STRING' });

  expect(await configure({ [DEAD]: 't', [LIMIT]: '3' })).toContain(
    'cannot read its own dead letters',
  );
  expect(await configure({ [DEAD]: 'a b' })).toContain('topic name');
  expect(await configure({ 'share.auto.offset.reset': 'none' })).toContain('by_duration:PT1H');
  world.authorizer = (_, { resource }) => resource !== 'topic';
  expect(await configure({ [DEAD]: 'other' })).toContain('on topic "other"');
  expect(await configure({ [DEAD]: null })).toContain('on topic "g.dead-letters"');
  expect(shown(LIMIT).value).toBe('2');
});

test('our own consumer cannot begin a group with the name of a queue', async () => {
  const { client, failure } = await queueWorld();
  const error = await failure(Array.fromAsync(client.consumer({ topics: ['t'], group: 'q' })));
  expect(error.message).toContain('q is a queue or share group');
});

test('share.version can be set only to the level that it has', async () => {
  const { kafka } = await shareWorld();
  const update = (maxVersionLevel: number) =>
    kafka.ask('UpdateFeatures', 2, {
      timeoutMs: 1_000,
      validateOnly: false,
      featureUpdates: [{ feature: 'share.version', maxVersionLevel, upgradeType: 1 }],
    });
  expect((await update(1)).errorCode).toBe(0);
  expect((await update(0)).errorMessage).toContain('share.version is 1');
});

test('the settings of a group leave the pause and the limits of its queue alone', async () => {
  const { createQueue, configure, queue } = await shareWorld();
  await createQueue({ paused: true, concurrency: 5, priorities: [{ topic: 't', priority: 2 }] });
  const before = queue();
  await configure({ 'share.delivery.count.limit': '8' });
  expect(before).toMatchObject({ paused: true, concurrency: 5 });
  expect(queue()).toEqual({ ...before, attempts: 8 });
});
