import { expect, test } from 'vitest';
import { ApiError } from '../../../../src/base/model/errors.ts';
import { replayModern } from '../../../../src/core/group/modern-group.ts';
import {
  checkCommit,
  checkFetch,
  describe,
  stateOf,
} from '../../../../src/core/group/modern-queries.ts';
import {
  decodeModernRecord,
  encodeModernRecord,
} from '../../../../src/core/group/modern-record-codec.ts';
import { fenceMember } from '../../../../src/core/group/modern-upkeep.ts';
import { beat, groupWith, join, topic, topicsOf } from './modern-fixtures.ts';

const a = topic('a', 2);
const only = (...partitions) => new Map([[a.topicId, partitions]]);
const list = (...partitions) => [{ topicId: a.topicId, partitions }];

const outcome = (check) => {
  try {
    check();
  } catch (error) {
    if (error instanceof ApiError) return error.error.name;
    throw error;
  }
  return 'NONE';
};

test('the state of a group says how far its rebalance is', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  expect(stateOf(group.state)).toBe('Stable');
  group.ask(join('y', ['a']));
  expect(stateOf(group.state)).toBe('Reconciling');
  group.apply(fenceMember(group.state, 'y', group.topics));
  expect(stateOf(group.state)).toBe('Assigning');
  group.apply(fenceMember(group.state, 'x', group.topics));
  expect(stateOf(group.state)).toBe('Empty');
});

test('a description tells what members have and what they are to have', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('y', ['a'], { serverAssignor: 'range' }));
  group.ask(join('x', ['a'], { rackId: 'r' }));
  expect(describe(group.state, 'uniform')).toMatchObject({
    groupId: 'g',
    state: 'Reconciling',
    epoch: 2,
    targetEpoch: 2,
    assignor: 'range',
    members: [
      { memberId: 'x', rackId: 'r', memberEpoch: 2, assigned: new Map(), target: only(0) },
      { memberId: 'y', rackId: null, memberEpoch: 1, assigned: only(0, 1), target: only(1) },
    ],
  });
});

test('only members commit offsets, and only in their epoch', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  const commit = (...of) => outcome(() => checkCommit(group.state, ...of, list(0)));
  expect(commit('x', 1)).toBe('NONE');
  expect(commit('x', 0)).toBe('STALE_MEMBER_EPOCH');
  expect(commit('x', -1)).toBe('STALE_MEMBER_EPOCH');
  expect(commit('', -1)).toBe('UNKNOWN_MEMBER_ID');
  group.ask(beat('x', -1));
  expect(commit('', -1)).toBe('NONE');
  expect(commit('x', 1)).toBe('UNKNOWN_MEMBER_ID');
});

test('offsets are read by anybody who names no member, and by members in their epoch', () => {
  const group = groupWith(topicsOf(a));
  group.ask(join('x', ['a']));
  const fetch = (...of) => outcome(() => checkFetch(group.state, ...of));
  expect(fetch(null, -1)).toBe('NONE');
  expect(fetch('x', 1)).toBe('NONE');
  expect(fetch('x', 2)).toBe('STALE_MEMBER_EPOCH');
  expect(fetch('y', 1)).toBe('UNKNOWN_MEMBER_ID');
});

test('an older epoch commits for partitions that the member has had since, also at the next coordinator', () => {
  const group = groupWith(topicsOf(a));
  const { ask, log } = group;
  const commit = (epoch, ...partitions) => {
    const loaded = log
      .map(encodeModernRecord)
      .map(decodeModernRecord)
      .reduce(replayModern, undefined);
    const [here, there] = [group.state, loaded].map((state) =>
      outcome(() => checkCommit(state, 'x', epoch, list(...partitions))),
    );
    expect(there).toBe(here);
    return here;
  };
  ask(join('x', ['a']));
  ask(join('y', ['a']));
  ask(beat('x', 1));
  expect(ask(beat('x', 1, { ownedPartitions: list(0) })).memberEpoch).toBe(2);
  expect([commit(1, 0), commit(1, 0, 1)]).toEqual(['NONE', 'STALE_MEMBER_EPOCH']);
  // The other member may have committed for partition 1 meanwhile.
  ask(beat('y', -1));
  expect(ask(beat('x', 2)).assignment).toEqual(only(0, 1));
  expect([commit(1, 0), commit(2, 1), commit(3, 1), commit(4, 0)]).toEqual([
    ...['NONE', 'STALE_MEMBER_EPOCH', 'NONE', 'STALE_MEMBER_EPOCH'],
  ]);
});
