import { expect, test } from 'vitest';
import { noPartitions } from '../../../../src/core/group/modern-assignment.ts';
import { replayModern } from '../../../../src/core/group/modern-group.ts';
import { reconcile } from '../../../../src/core/group/modern-reconciliation.ts';
import { listOf, topic } from './modern-fixtures.ts';

const a = topic('a', 9);
const only = (...partitions) =>
  partitions.length === 0 ? noPartitions : new Map([[a.topicId, partitions]]);

/** A group in target epoch 9 in which `x` is on its way to its target. */
function groupOf({ target, others = [], ...of }) {
  const start = { memberEpoch: 5, previousMemberEpoch: 4, state: 'stable' };
  const nothing = { assigned: noPartitions, pendingRevocation: noPartitions };
  const [x, y] = [of, { assigned: only(...others) }].map((own) => ({
    ...start,
    ...nothing,
    ...own,
  }));
  const records = [
    { type: 'modern-group', value: { epoch: 9, metadataHash: 0n } },
    { type: 'target-epoch', value: 9 },
    { type: 'member-target', memberId: 'x', value: only(...target) },
    { type: 'member-assignment', memberId: 'x', value: x },
    { type: 'member-assignment', memberId: 'y', value: y },
  ];
  return records.reduce((group, each) => replayModern(group, { groupId: 'g', ...each }), undefined);
}

function next(of, owned = null) {
  const group = groupOf(of);
  const step = reconcile(group, group.members.get('x'), owned && listOf(only(...owned)));
  if (step === undefined) return undefined;
  const { memberEpoch, previousMemberEpoch, state, assigned, pendingRevocation } = step;
  const [has, revokes] = [assigned, pendingRevocation].map((each) => each.get(a.topicId) ?? []);
  return { epochs: [previousMemberEpoch, memberEpoch], state, has, revokes };
}

test('a member that has reached its target has nothing to do', () => {
  expect(next({ memberEpoch: 9, assigned: only(1), target: [1] })).toBeUndefined();
});

test('a member first gives up what it is not to have, and gets nothing new before', () => {
  expect(next({ assigned: only(1, 2), target: [2, 3] })).toEqual({
    epochs: [4, 5],
    state: 'unrevoked',
    has: [2],
    revokes: [1],
  });
});

test('a member that already says that it has given up moves on at once', () => {
  expect(next({ assigned: only(1, 2), target: [2, 3] }, [2])).toEqual({
    epochs: [5, 9],
    state: 'stable',
    has: [2, 3],
    revokes: [],
  });
});

test('nothing happens until all is given up', () => {
  const revoking = { state: 'unrevoked', assigned: only(2), pendingRevocation: only(0, 1) };
  expect(next({ ...revoking, target: [2] })).toBeUndefined();
  expect(next({ ...revoking, target: [2] }, [1, 2])).toBeUndefined();
  expect(next({ ...revoking, target: [2] }, [2])).toMatchObject({ epochs: [5, 9], has: [2] });
});

test('a target that changed meanwhile makes another round with an epoch of its own', () => {
  const revoking = { state: 'unrevoked', assigned: only(2, 3), pendingRevocation: only(1) };
  expect(next({ ...revoking, target: [2] }, [2, 3])).toEqual({
    epochs: [5, 6],
    state: 'unrevoked',
    has: [2],
    revokes: [3],
  });
});

test('a partition that the target gives back is taken again after it was given up', () => {
  const revoking = { state: 'unrevoked', assigned: only(2), pendingRevocation: only(1) };
  expect(next({ ...revoking, target: [1, 2] }, [2])).toMatchObject({
    state: 'stable',
    has: [1, 2],
  });
});

test('a member waits for what another one still has', () => {
  expect(next({ target: [1, 2], others: [2] })).toEqual({
    epochs: [5, 9],
    state: 'unreleased',
    has: [1],
    revokes: [],
  });
  const waiting = { state: 'unreleased', memberEpoch: 9, assigned: only(1), target: [1, 2] };
  expect(next({ ...waiting, others: [2] })).toBeUndefined();
  expect(next(waiting)).toMatchObject({ epochs: [4, 9], state: 'stable', has: [1, 2] });
});
