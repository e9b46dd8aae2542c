import { expect, test } from 'vitest';
import { uniformAssignor } from '../../../../src/core/group/uniform-assignor.ts';
import { cpuMs } from '../../../support/cpu-time.ts';
import { topic } from './modern-fixtures.ts';

const member = (memberId, topics, target = new Map(), rackId = null) => ({
  memberId,
  topics,
  target,
  rackId,
  instanceId: null,
});
const count = (assignment) => [...assignment.values()].flat().length;
const flat = (assignment) => [...assignment].flatMap(([id, all]) => all.map((p) => `${id}:${p}`));
const moved = (before, after) =>
  after.flatMap((each, at) => {
    const had = new Set(flat(before[at] ?? new Map()));
    return flat(each).filter((partition) => !had.has(partition));
  }).length;

/** Assigns, and assigns once more what came out. */
function assignTwice(members) {
  const first = uniformAssignor(members);
  const again = uniformAssignor(members.map((each, at) => ({ ...each, target: first[at] })));
  expect(again).toEqual(first);
  return first;
}

test('members with the same topics get the same number of partitions', () => {
  const topics = [topic('a', 5), topic('b', 3), topic('c', 3)];
  const assigned = assignTwice(['x', 'y', 'z'].map((id) => member(id, topics)));
  expect(assigned.map(count).sort()).toEqual([3, 4, 4]);
  expect(new Set(assigned.flatMap(flat)).size).toBe(11);
});

test('a new member takes its share and nothing else moves', () => {
  const topics = [topic('a', 4), topic('b', 4)];
  const before = uniformAssignor([member('x', topics), member('y', topics)]);
  const after = uniformAssignor([
    ...[member('x', topics, before[0]), member('y', topics, before[1])],
    member('z', topics),
  ]);
  expect(after.map(count).sort()).toEqual([2, 3, 3]);
  expect(moved(before, after)).toBe(2);
});

test('who subscribes to more leaves topics to those who have no choice', () => {
  const [a, b] = [topic('a', 4), topic('b', 4)];
  const [x, y, z] = assignTwice([member('x', [a, b]), member('y', [a]), member('z', [b])]);
  expect([x, y, z].map(count).sort()).toEqual([2, 3, 3]);
  expect([...y.keys(), ...z.keys()]).toEqual([a.topicId, b.topicId]);
});

test('a partition stays only where it exists and is subscribed to', () => {
  const [a, b] = [topic('a', 2), topic('b', 2)];
  const target = new Map([
    [a.topicId, [0, 1, 2]],
    [b.topicId, [0, 1]],
  ]);
  expect(uniformAssignor([member('x', [a], target)])).toEqual([new Map([[a.topicId, [0, 1]]])]);
});

test('partitions go to members in the rack of a replica if that costs no balance', () => {
  const racks = ['north', 'south', 'south', 'south', 'north', 'south'].map((rack) => [rack]);
  const topics = [topic('a', 6, 1, racks)];
  const assigned = uniformAssignor([
    member('x', topics, new Map(), 'north'),
    member('y', topics, new Map(), 'south'),
  ]);
  expect(assigned.map(count)).toEqual([3, 3]);
  expect(assigned[0].get(topics[0].topicId)).toEqual(expect.arrayContaining([0, 4]));
});

test('members without topics get nothing, and a group without members is no error', () => {
  expect(uniformAssignor([member('x', [])])).toEqual([new Map()]);
  expect(uniformAssignor([])).toEqual([]);
});

test('a thousand members and ten thousand partitions are assigned well within a second', () => {
  const topics = Array.from({ length: 100 }, (_, at) => topic(`t${at}`, 100, at + 1));
  const members = Array.from({ length: 1000 }, (_, at) => member(`m${at}`, topics));
  const start = cpuMs();
  const assigned = uniformAssignor(members);
  expect(cpuMs() - start).toBeLessThan(1000);
  expect(new Set(assigned.map(count))).toEqual(new Set([10]));
});
