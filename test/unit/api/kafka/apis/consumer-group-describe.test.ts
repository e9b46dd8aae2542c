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

test('a group is described with what its members have, others are not found', async () => {
  const { made, beat } = await world();
  await beat(joining);
  const asked = { groupIds: ['g', 'x'], includeAuthorizedOperations: false };
  const { groups } = await made.ask('ConsumerGroupDescribe', 1, asked);
  expect(groups).toMatchObject([
    {
      errorCode: 0,
      groupState: 'Stable',
      groupEpoch: 1,
      assignorName: 'uniform',
      members: [
        {
          memberId: 'm',
          clientId: 'me',
          subscribedTopicNames: ['t'],
          assignment: { topicPartitions: [{ topicName: 't', partitions: [0, 1] }] },
        },
      ],
    },
    { errorCode: 69, groupId: 'x' },
  ]);
});
