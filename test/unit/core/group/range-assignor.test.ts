import { expect, test } from 'vitest';
import { rangeAssignor } from '../../../../src/core/group/range-assignor.ts';
import { topic } from './modern-fixtures.ts';

const member = (memberId, topics, instanceId = null) => ({
  memberId,
  topics,
  instanceId,
  rackId: null,
  target: new Map(),
});

test('topics with as many partitions are divided in the same way', () => {
  const topics = [topic('a', 5), topic('b', 5)];
  const [x, y] = rangeAssignor([member('x', topics), member('y', topics)]);
  expect([...x.values()]).toEqual([
    [0, 1, 2],
    [0, 1, 2],
  ]);
  expect([...y.values()]).toEqual([
    [3, 4],
    [3, 4],
  ]);
});

test('only subscribers get partitions of a topic, and at most all of them', () => {
  const [a, b] = [topic('a', 1), topic('b', 2)];
  const members = [member('x', [a, b]), member('y', [b]), member('z', [a, b])];
  expect(rangeAssignor(members).map((each) => [...each])).toEqual([
    [
      [a.topicId, [0]],
      [b.topicId, [0]],
    ],
    [[b.topicId, [1]]],
    [],
  ]);
});

test('a static member keeps its place under another member id', () => {
  const topics = [topic('a', 4)];
  const first = rangeAssignor([member('m1', topics, 'i1'), member('m2', topics, 'i2')]);
  const later = rangeAssignor([member('m2', topics, 'i2'), member('m3', topics, 'i1')]);
  expect(later).toEqual([first[1], first[0]]);
});
