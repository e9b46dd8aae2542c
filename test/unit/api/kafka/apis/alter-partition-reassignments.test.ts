import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { ConnectionWorld } from '../connection-world.ts';

test('it is said of each partition whether it moves', async () => {
  const world = await ConnectionWorld.open({}, (broker) => broker.createTopic('a'));
  const move = (partitionIndex, replicas) => ({ partitionIndex, replicas });
  const response = await world.ask('AlterPartitionReassignments', 0, {
    topics: [
      { name: 'a', partitions: [move(0, [1]), move(0, null), move(0, []), move(0, [9])] },
      { name: 'b', partitions: [move(0, [1])] },
    ],
    timeoutMs: 1000,
  });
  expect(response).toMatchObject({ errorCode: 0, errorMessage: null });
  const codes = response.responses.map(({ name, partitions }) => [
    name,
    ...partitions.map(({ errorCode }) => errorCode),
  ]);
  const { code: wrong } = Errors.INVALID_REPLICA_ASSIGNMENT;
  expect(codes).toEqual([
    ['a', 0, Errors.NO_REASSIGNMENT_IN_PROGRESS.code, wrong, wrong],
    ['b', Errors.UNKNOWN_TOPIC_OR_PARTITION.code],
  ]);
});
