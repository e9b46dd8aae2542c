import { expect, test } from 'vitest';
import { noPartitions } from '../../../../src/core/group/modern-assignment.ts';
import { replayModern } from '../../../../src/core/group/modern-group.ts';
import { groupWith, idOf, join, topic, topicsOf } from './modern-fixtures.ts';

const a = topic('a', 2);

const assignment = (memberId, ...partitions) => ({
  type: 'member-assignment',
  groupId: 'g',
  memberId,
  value: {
    memberEpoch: 3,
    previousMemberEpoch: 2,
    state: 'stable',
    assigned: partitions.length === 0 ? noPartitions : new Map([[a.topicId, partitions]]),
    pendingRevocation: noPartitions,
  },
});
const replay = (...records) => records.reduce(replayModern, undefined);

test('a group begins with its first record and ends with its deletion', () => {
  const epoch = { type: 'modern-group', groupId: 'g', value: { epoch: 4, metadataHash: 1n } };
  expect(replay(epoch)).toMatchObject({ groupId: 'g', epoch: 4, metadataHash: 1n });
  expect(replay(epoch, { ...epoch, value: null })).toBeUndefined();
});

test('deletions of what is not there make no group', () => {
  const types = ['member-assignment', 'member-target', 'modern-member', 'target-epoch'];
  const records = types.map((type) => ({ type, groupId: 'g', memberId: 'm', value: null }));
  expect(replay(...records)).toBeUndefined();
});

test('the order in a compacted log does not matter to who owns a partition', () => {
  // The record with which x gave up the partition was replaced by a later one.
  const group = replay(assignment('x', 0), assignment('y', 0), assignment('x', 1));
  const owners = group.owners.get(a.topicId);
  expect([owners.get(0), owners.get(1)]).toEqual(['y', 'x']);
});

test('subscriptions are counted, and forgotten with their last member', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  group.ask(join('y', ['a']));
  const counts = () => [...group.state.subscriptions.values()].map((each) => each.memberCount);
  expect(counts()).toEqual([2]);
  const leave = (memberId) =>
    group.apply([{ type: 'modern-member', groupId: 'g', memberId, value: null }]);
  leave('x');
  expect(counts()).toEqual([1]);
  leave('y');
  expect(counts()).toEqual([]);
});

test('what a member had is free when its assignment is deleted', () => {
  const gone = { ...assignment('x'), value: null };
  const group = replay(assignment('x', 0, 1), gone);
  expect(group.owners.get(a.topicId)).toBeUndefined();
  expect(replay(assignment('x', 0)).owners.get(idOf(1))).toBeUndefined();
});
