import { expect, test } from 'vitest';
import { idBytes } from '../../../../src/api/kafka/topics.ts';
import { batchOf } from '../../../support/kafka-caller.ts';
import { apiNamed, requestFrame, responseOf } from '../../../support/kafka-requests.ts';
import { codesIn, errorsIn, requestOf } from '../../../support/kafka-rights.ts';
import { item } from '../../core/broker/broker-world.ts';
import { joinShareGroup, securedWorld } from './secured-world.ts';

const bits = (...operations: number[]): number => operations.reduce((sum, at) => sum + 2 ** at, 0);

test('a request goes on for the topics that the user may use', async () => {
  const { world, user } = await securedWorld();
  for (const name of ['mine', 'theirs']) await world.createTopic(name);
  const kafka = await user('alice', { producer: 'mine' });
  const topicData = ['theirs', 'mine'].map((name) => ({
    name,
    partitionData: [{ index: 0, records: [batchOf('v', 1)] }],
  }));
  const { responses } = await kafka.call('Produce', 9, { acks: 1, timeoutMs: 1_000, topicData });
  expect(responses.map(codesIn)).toEqual([[29], []]);
});

test('automatic creation needs Create', async () => {
  const { world, user, grant } = await securedWorld({ 'auto.create.topics.enable': 'true' });
  const kafka = await user('alice', { consumer: 't' });
  expect(codesIn(await kafka.call('Metadata', 12, { name: 't' }))).toEqual([29]);
  expect(world.useCases.findTopic('t')).toBeUndefined();
  await grant({ user: 'alice', producer: 't' });
  await kafka.call('Metadata', 12, { name: 't' });
  expect(world.useCases.findTopic('t')).toBeDefined();
});

test('the creator of a topic sees its settings only with DescribeConfigs', async () => {
  const { user } = await securedWorld();
  const kafka = await user(
    'alice',
    { producer: '*' },
    { operation: 'DescribeConfigs', topic: 'b' },
  );
  const create = (name: string) =>
    kafka.call('CreateTopics', 7, {
      name,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    });
  expect((await create('a')).topics).toMatchObject([
    { errorCode: 0, topicConfigErrorCode: 29, configs: [] },
  ]);
  expect((await create('b')).topics[0].configs).not.toEqual([]);
});

test('descriptions tell what the user may do', async () => {
  const { world, user } = await securedWorld();
  await world.createTopic('t');
  const kafka = await user(
    'alice',
    { consumer: 't', group: 'g' },
    { operation: 'Create', cluster: true },
  );
  const asked = {
    includeTopicAuthorizedOperations: true,
    includeClusterAuthorizedOperations: true,
  };
  expect(await kafka.call('Metadata', 10, { name: 't', ...asked })).toMatchObject({
    topics: [{ topicAuthorizedOperations: bits(3, 8) }],
    // Without Describe on the cluster a user learns nothing of it.
    clusterAuthorizedOperations: 0,
  });
  await kafka.call('FindCoordinator', 3, { key: 'g' });
  const { groups } = await kafka.call('DescribeGroups', 5, {
    groups: ['g'],
    includeAuthorizedOperations: true,
  });
  expect(groups[0].authorizedOperations).toBe(bits(3, 8));
});

test.each([
  ['Fetch', 17, { consumer: 't' }, 'responses.partitions.errorCode 29'],
  ['Fetch', 12, { consumer: 't' }, 'responses.partitions.errorCode 29'],
  ['ShareFetch', 2, { consumer: 't' }, 'responses.partitions.errorCode 29'],
  ['ShareFetch', 2, { group: 'g' }, 'errorCode 30'],
])(
  '%s %i that waits gets no record after the revocation of %j',
  async (api, version, revoked, error) => {
    const { world, user, revoke } = await securedWorld();
    await world.createTopic('t');
    const topicId = idBytes(world.useCases.findTopic('t').topicId);
    const member = { groupId: 'g', memberId: 'm', subscribedTopicNames: ['t'] };
    const admin = await user('admin', { admin: true });
    await joinShareGroup(admin, member);
    const kafka = await user('alice', { consumer: 't', group: 'g' });
    const given = {
      ...member,
      topic: 't',
      topicId,
      maxWaitMs: 10_000,
      minBytes: 1,
      maxRecords: 1,
      partitionMaxBytes: 1_000,
      acknowledgementBatches: [],
      forgottenTopicsData: [],
    };
    const before = kafka.wire.frames.length;
    await kafka.send(requestFrame(apiNamed(api), version, 1, requestOf(api, given)));
    await world.pass(1_000);
    expect(kafka.wire.frames).toHaveLength(before);
    await revoke({ user: 'alice', ...revoked });
    await world.produce([item('t', 0, batchOf('secret', 1))]);
    await world.until(() => kafka.wire.frames.length > before);
    const frame = kafka.wire.frames[before];
    expect(errorsIn(responseOf(apiNamed(api), version, frame))).toEqual([error]);
    expect(frame.includes('secret')).toBe(false);
    // The job is not locked for the member that may not have it.
    const next = await admin.call('ShareFetch', 2, { ...given, memberId: 'other' });
    expect(next.responses[0].partitions[0].acquiredRecords).toMatchObject([{ deliveryCount: 1 }]);
  },
);
