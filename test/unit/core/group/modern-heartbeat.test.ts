import { expect, test } from 'vitest';
import { heartbeat } from '../../../../src/core/group/modern-heartbeat.ts';
import { beat, groupWith, join, listOf, settings, topic, topicsOf } from './modern-fixtures.ts';

const a = topic('a', 4);
const b = topic('b', 2);
const had = (assignment) => ({ ownedPartitions: listOf(assignment) });
const only = (...partitions) => new Map(partitions.length === 0 ? [] : [[a.topicId, partitions]]);
const away = { instanceId: 'i' };

test('the first member gets all partitions of its topics', () => {
  const group = groupWith(topicsOf(a, b));
  expect(group.ask(join('x', ['a', 'missing']))).toEqual({
    memberId: 'x',
    memberEpoch: 1,
    heartbeatIntervalMs: 5000,
    assignment: only(0, 1, 2, 3),
  });
});

test('a heartbeat that brings nothing new writes nothing', () => {
  const group = groupWith(topicsOf(a));
  const { assignment } = group.ask(join('x', ['a']));
  for (const request of [beat('x', 1), beat('x', 1, had(assignment))]) {
    const decision = heartbeat(group.state, request, group.topics, settings);
    expect(decision).toMatchObject({ records: [], response: { memberEpoch: 1, assignment: null } });
  }
});

test('a partition moves to a new member only after its owner has given it up', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  expect(group.ask(join('y', ['a']))).toMatchObject({ memberEpoch: 2, assignment: only() });
  const told = group.ask(beat('x', 1));
  expect(told).toMatchObject({ memberEpoch: 1, assignment: only(0, 1) });
  expect(group.ask(beat('y', 2)).assignment).toBeNull();
  // It still reads one of them, and says so.
  expect(group.ask(beat('x', 1, had(only(0, 1, 3)))).memberEpoch).toBe(1);
  expect(group.ask(beat('y', 2)).assignment).toBeNull();
  expect(group.ask(beat('x', 1, had(only(0, 1)))).memberEpoch).toBe(2);
  expect(group.ask(beat('y', 2)).assignment).toEqual(only(2, 3));
});

test('a member that has missed an answer goes on with the epoch before', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  group.ask(join('y', ['a']));
  group.ask(beat('x', 1));
  group.ask(beat('x', 1, had(only(0, 1))));
  const again = join('x', ['a'], { memberEpoch: 1, ...had(only(0, 1)) });
  expect(group.ask(again)).toMatchObject({ memberEpoch: 2, assignment: only(0, 1) });
  expect(group.ask(beat('x', 1, had(only(0)))).assignment).toEqual(only(0, 1));
  expect(group.refusal(beat('x', 1))).toMatch(/^FENCED_MEMBER_EPOCH/);
  expect(group.refusal(beat('x', 1, had(only(2))))).toMatch(/^FENCED_MEMBER_EPOCH/);
});

test('an epoch that the member never had fences it, and it can join again', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  expect(group.refusal(beat('x', 2))).toMatch(/FENCED_MEMBER_EPOCH: .*epoch 2.*in epoch 1/);
  expect(group.ask(join('x', ['a']))).toMatchObject({
    memberEpoch: 1,
    assignment: only(0, 1, 2, 3),
  });
});

test('who is no member is told to join', () => {
  const group = groupWith(topicsOf(a));
  expect(group.refusal(beat('x', 3))).toMatch(/^UNKNOWN_MEMBER_ID: .*join with member epoch 0/);
  expect(group.refusal(beat('x', -1))).toMatch(/^GROUP_ID_NOT_FOUND/);
  group.ask(join('x', ['a']));
  expect(group.refusal(beat('y', 3))).toMatch(/^UNKNOWN_MEMBER_ID/);
  expect(group.refusal(beat('y', -1))).toMatch(/^UNKNOWN_MEMBER_ID/);
});

test('a member that leaves frees its partitions at once', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  group.ask(join('y', ['a']));
  expect(group.ask(beat('x', -1))).toMatchObject({ memberEpoch: -1, assignment: null });
  expect(group.ask(beat('y', 2))).toMatchObject({ memberEpoch: 3, assignment: only(0, 1, 2, 3) });
});

test('a full group takes nobody else, except a static member that comes back', () => {
  const group = groupWith(topicsOf(a), { maxSize: 1 });
  group.ask(join('x', ['a'], away));
  expect(group.refusal(join('y', ['a']))).toMatch(/GROUP_MAX_SIZE_REACHED: .*at most 1/);
  group.ask(beat('x', -2, away));
  expect(group.ask(join('x2', ['a'], away)).assignment).toEqual(only(0, 1, 2, 3));
});

test('a static member comes back to its partitions without a rebalance', () => {
  const group = groupWith(topicsOf(a));
  const first = group.ask(join('x', ['a'], away));
  group.ask(join('y', ['a']));
  group.ask(beat('x', 1, away));
  group.ask(beat('x', 1, { ...away, ...had(only(0, 1)) }));
  expect(group.refusal(join('x2', ['a'], away))).toMatch(/^UNRELEASED_INSTANCE_ID: member x still/);
  expect(group.ask(beat('x', -2, away)).memberEpoch).toBe(-2);
  expect(group.ask(beat('y', 2)).assignment).toEqual(only(2, 3));
  expect(group.ask(join('x2', ['a'], away))).toMatchObject({
    memberEpoch: 2,
    assignment: only(0, 1),
  });
  expect(group.refusal(beat('x', 2, away))).toMatch(/^FENCED_INSTANCE_ID: member x2/);
  expect(group.refusal(beat('z', 2, { instanceId: 'j' }))).toMatch(/^UNKNOWN_MEMBER_ID: .*id j/);
  expect(first.memberEpoch).toBe(1);
});

test('a member id belongs to one instance id', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a'], away));
  expect(group.refusal(join('x', ['a']))).toMatch(/^INVALID_REQUEST: .*another instance id/);
  group.ask(join('y', ['a']));
  group.ask(beat('x', -2, away));
  expect(group.refusal(join('y', ['a'], away))).toMatch(/^INVALID_REQUEST: .*another instance id/);
});

test('another subscription begins a new epoch, and the old topics are given up', () => {
  const group = groupWith(topicsOf(a, b));
  group.ask(join('x', ['a']));
  const change = beat('x', 1, { subscribedTopicNames: ['b'], ...had(only(0, 1, 2, 3)) });
  expect(group.ask(change)).toMatchObject({ memberEpoch: 1, assignment: only() });
  expect(group.ask(beat('x', 1, had(only())))).toMatchObject({
    memberEpoch: 2,
    assignment: new Map([[b.topicId, [0, 1]]]),
  });
});

test('a regular expression adds its topics to the names, and an empty one ends it', () => {
  const group = groupWith(topicsOf(a, b));
  const { assignment } = group.ask(join('x', ['a'], { subscribedTopicRegex: '[bc]' }));
  expect([...assignment.keys()]).toEqual([a.topicId, b.topicId]);
  expect(group.state.expressions.get('[bc]')).toEqual({
    topics: ['b'],
    version: 7,
    timestamp: 1000,
  });
  group.ask(beat('x', 1, { subscribedTopicRegex: '' }));
  expect(group.ask(beat('x', 1, had(only(0, 1, 2, 3)))).memberEpoch).toBe(2);
  expect(group.state.expressions.size).toBe(0);
});

test('the assignor that most members want is used', () => {
  const topics = topicsOf(topic('a', 3), topic('c', 3));
  const group = groupWith(topics);
  group.ask(join('x', ['a', 'c'], { serverAssignor: 'range' }));
  group.ask(join('y', ['a', 'c']));
  const sizes = [...group.state.targets.values()].map((each) => [...each.values()].flat().length);
  expect(sizes.sort()).toEqual([2, 4]);
});

test('a Kafka consumer does not inherit the session time-out of the static member that it replaces', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a'], { ...away, sessionTimeoutMs: 2_000 }));
  group.ask(beat('x', 1, away));
  expect(group.state.members.get('x').sessionTimeoutMs).toBe(2_000);
  group.ask(beat('x', -2, away));
  group.ask(join('y', ['a'], away));
  expect(group.state.members.get('y').sessionTimeoutMs).toBeUndefined();
});
