import { expect, test } from 'vitest';
import { ConnectionWorld } from '../connection-world.ts';

const nothing = {
  groupId: 'g',
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  subscribedTopicNames: null,
  subscribedTopicRegex: null,
  topicPartitions: null,
};
const joining = {
  ...nothing,
  memberId: 'm',
  memberEpoch: 0,
  rebalanceTimeoutMs: 5_000,
  subscribedTopicNames: ['t'],
  topicPartitions: [],
};

async function world() {
  const made = await ConnectionWorld.open({ 'offsets.topic.num.partitions': '1' });
  await made.world.createTopic('t', 2);
  await made.ask('FindCoordinator', 0, { key: 'g' });
  const beat = (message, version = 1) => made.ask('ConsumerGroupHeartbeat', version, message);
  return { made, beat };
}

test.each([0, 1])('in version %i a member joins, stays and leaves', async (version) => {
  const { beat } = await world();
  const joined = await beat(joining, version);
  expect(joined).toMatchObject({ errorCode: 0, memberId: 'm', memberEpoch: 1 });
  expect(joined.assignment.topicPartitions).toMatchObject([{ partitions: [0, 1] }]);
  const { topicPartitions } = joined.assignment;
  const stays = { ...nothing, memberId: 'm', memberEpoch: 1, topicPartitions };
  expect(await beat(stays, version)).toMatchObject({ errorCode: 0, assignment: null });
  expect(await beat({ ...nothing, memberId: 'm', memberEpoch: -1 }, version)).toMatchObject({
    errorCode: 0,
    memberEpoch: -1,
  });
  expect(await beat(stays, version)).toMatchObject({ errorCode: 25, assignment: null });
});

test('a member without an id gets one, and what is wrong is said in words', async () => {
  const { beat } = await world();
  expect((await beat({ ...joining, memberId: '' }, 0)).memberId).toMatch(/^me-/);
  const wrong = await beat({ ...joining, subscribedTopicNames: null, subscribedTopicRegex: '(' });
  expect(wrong.errorCode).toBe(128);
  expect(wrong.errorMessage).toContain('(');
});
