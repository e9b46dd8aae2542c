import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { readerError } from '../../../../src/core/replication/partition-lookup.ts';
import { idOf, ManagerWorld } from './manager-world.ts';

async function withTopics() {
  const world = await ManagerWorld.open();
  world.metadata.topic('mine', [1, 2, 3]);
  world.metadata.topic('theirs', [2, 1, 3]);
  world.start();
  return world;
}

test('a partition is found by its name, and by its id if one is given', async () => {
  const world = await withTopics();
  expect(world.found('mine')).toBe('led');
  expect(world.found('mine', { topicId: idOf('mine') })).toBe('led');
  expect(world.found('mine', { topicId: idOf('old') })).toBe('INCONSISTENT_TOPIC_ID');
  const byId = world.manager.findById(world.claim('', { topicId: idOf('mine') }));
  expect('partition' in byId).toBe(true);
  const unknown = world.manager.findById(world.claim('', { topicId: idOf('none') }));
  expect(unknown).toMatchObject({ refusal: { error: Errors.UNKNOWN_TOPIC_ID } });
});

test('who knows another leader epoch is told which of the two is older', async () => {
  const world = await withTopics();
  world.metadata.register(1, 'b');
  world.follow();
  expect(world.found('mine', { leaderEpoch: 1 })).toBe('led');
  expect(world.found('mine', { leaderEpoch: 0 })).toBe('FENCED_LEADER_EPOCH');
  expect(world.found('mine', { leaderEpoch: 2 })).toBe('UNKNOWN_LEADER_EPOCH');
});

test('who asks the wrong node is told the right one', async () => {
  const world = await withTopics();
  expect(world.manager.find(world.claim('theirs'))).toMatchObject({
    refusal: { error: Errors.NOT_LEADER_OR_FOLLOWER, leaderId: 2, leaderEpoch: 0 },
  });
});

test('the leader of an older topic of the same name is told to nobody who means the new one', async () => {
  const world = await withTopics();
  const claim = world.claim('theirs', { topicId: idOf('new') });
  expect(world.manager.find(claim)).toMatchObject({
    refusal: { error: Errors.NOT_LEADER_OR_FOLLOWER, leaderId: -1, leaderEpoch: -1 },
  });
});

test('what does not exist is said to be the topic, or the partition', async () => {
  const world = await withTopics();
  expect(world.manager.find(world.claim('none'))).toMatchObject({
    refusal: { error: Errors.UNKNOWN_TOPIC_OR_PARTITION, detail: "there is no topic 'none'" },
  });
  expect(world.manager.find(world.claim('mine', { partition: 7 }))).toMatchObject({
    refusal: { detail: "topic 'mine' has 1 partitions; there is no partition 7" },
  });
});

test('readers are told of a missing leader as of one elsewhere', () => {
  expect(readerError(Errors.LEADER_NOT_AVAILABLE)).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
  expect(readerError(Errors.KAFKA_STORAGE_ERROR)).toBe(Errors.KAFKA_STORAGE_ERROR);
});
