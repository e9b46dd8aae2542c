import { expect, test } from 'vitest';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { ConnectionWorld } from '../connection-world.ts';

test('partitions that move are told with where they come from and go to', async () => {
  const world = await ConnectionWorld.open({}, (broker) => broker.createTopic('a'));
  const ask = async (topics) =>
    (await world.ask('ListPartitionReassignments', 0, { topics, timeoutMs: 1000 })).topics;
  expect(await ask(null)).toEqual([]);
  const { partitions } = topicByName(world.world.broker.image, 'a');
  // As if brokers 2 and 3 were there.
  Object.assign(partitions[0], { replicas: [2, 3, 1], adding: [2, 3], removing: [1] });
  const move = {
    partitionIndex: 0,
    replicas: [2, 3, 1],
    addingReplicas: [2, 3],
    removingReplicas: [1],
  };
  const told = [{ name: 'a', partitions: [move] }];
  expect(await ask(null)).toEqual(told);
  expect(await ask([{ name: 'a', partitionIndexes: [0, 9] }])).toEqual(told);
  expect(await ask([{ name: 'b', partitionIndexes: [0] }])).toEqual([]);
});
