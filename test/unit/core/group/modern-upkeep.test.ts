import { expect, test } from 'vitest';
import { stateOf } from '../../../../src/core/group/modern-queries.ts';
import {
  deleteGroup,
  fenceMember,
  fenceSlowMember,
  metadataChanged,
  revocationDeadline,
  updateMetadata,
} from '../../../../src/core/group/modern-upkeep.ts';
import { beat, groupWith, join, topic, topicsOf } from './modern-fixtures.ts';

const a = topic('a', 2);

/** A group in which `x` was told to give up a partition for `y`. */
function revokingGroup() {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a'], { rebalanceTimeoutMs: 300 }));
  group.ask(join('y', ['a']));
  group.ask(beat('x', 1));
  return group;
}

test('a member has a time to give up partitions only while it does', () => {
  const group = revokingGroup();
  expect(revocationDeadline(group.state, 'x')).toEqual({ memberEpoch: 1, timeoutMs: 300 });
  expect(revocationDeadline(group.state, 'y')).toBeNull();
  expect(revocationDeadline(group.state, 'z')).toBeNull();
  expect(revocationDeadline(undefined, 'x')).toBeNull();
});

test('a member that does not give up partitions in time loses them all', () => {
  const group = revokingGroup();
  expect(fenceSlowMember(group.state, 'x', 0, group.topics)).toEqual([]);
  expect(fenceSlowMember(group.state, 'y', 2, group.topics)).toEqual([]);
  group.apply(fenceSlowMember(group.state, 'x', 1, group.topics));
  expect(group.refusal(beat('x', 1))).toMatch(/^UNKNOWN_MEMBER_ID/);
  expect(group.ask(beat('y', 2)).assignment).toEqual(new Map([[a.topicId, [0, 1]]]));
});

test('to fence who has left changes nothing', () => {
  const group = revokingGroup();
  expect(fenceMember(group.state, 'z', group.topics)).toEqual([]);
  expect(fenceMember(undefined, 'x', group.topics)).toEqual([]);
});

test('only a change of its own topics begins a new epoch of a group', () => {
  const group = revokingGroup();
  const other = topicsOf(a, topic('b', 1));
  expect(metadataChanged(group.state, other)).toBe(false);
  expect(updateMetadata(group.state, other)).toEqual([]);
  const larger = topicsOf({ ...a, partitionCount: 3 });
  expect(metadataChanged(group.state, larger)).toBe(true);
  expect(group.apply(updateMetadata(group.state, larger))).toHaveLength(1);
  expect(group.state.epoch).toBe(3);
  expect(metadataChanged(group.state, larger)).toBe(false);
  expect(updateMetadata(undefined, larger)).toEqual([]);
});

test('a deleted topic leaves the assignment, and one of its name is another topic', () => {
  const group = groupWith(topicsOf(a));
  const { assignment } = group.ask(join('x', ['a']));
  expect([...assignment.keys()]).toEqual([a.topicId]);
  for (const topics of [topicsOf(), topicsOf(topic('a', 2, 50))]) {
    group.topics = topics;
    group.apply(updateMetadata(group.state, topics));
    const { memberEpoch } = group.state.members.get('x');
    const told = group.ask(beat('x', memberEpoch, { ownedPartitions: [] }));
    const now = topics.byName('a');
    expect([...told.assignment.keys()]).toEqual(now === undefined ? [] : [now.topicId]);
  }
});

test('a new topic is found by the regular expression of a member', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', [], { subscribedTopicRegex: '[ab]' }));
  group.topics = topicsOf(a, topic('b', 1));
  const records = group.apply(updateMetadata(group.state, group.topics));
  expect(records.map(({ type }) => type)).toEqual(['subscription-expression', 'modern-group']);
  expect(group.ask(beat('x', 1)).assignment.size).toBe(2);
});

test('only a group without members can be deleted, and nothing of it is left', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', [], { subscribedTopicRegex: 'a' }));
  expect(() => deleteGroup(group.state)).toThrow(/has 1 members; they have to leave first/);
  group.apply(fenceMember(group.state, 'x', group.topics));
  expect(stateOf(group.state)).toBe('Empty');
  group.apply(deleteGroup(group.state));
  expect(group.state).toBeUndefined();
  const keyOf = ({ type, memberId, expression }) => [type, memberId, expression].join();
  const last = new Map(group.log.map((record) => [keyOf(record), record.value]));
  expect([...last.values()].every((value) => value === null)).toBe(true);
});
