import { expect, test } from 'vitest';
import { findSuccessor } from '../../../src/replication/successor.ts';

/** The leader ends at offset 10, and replicas 2 and 3 report `[end, continues, unchecked]`. */
const verdict = (safe, ends, active = Object.keys(ends)) =>
  findSuccessor({
    nextOffset: 10,
    others: [2, 3],
    safe,
    active,
    reports: Object.entries(ends).map(([id, [nextOffset, continues, unchecked]]) => ({
      nodeId: Number(id),
      nextOffset,
      continues,
      unchecked,
    })),
  });

test.for([
  ['nobody has reported', [2], {}, undefined, false],
  ['an eligible replica has more', [2], { 2: [12, true] }, 2, true],
  ['an eligible replica has the same', [2], { 2: [10, true], 3: [15, true] }, undefined, true],
  ['an eligible replica has other records', [2], { 2: [12, false] }, undefined, true],
  ['an unchecked eligible replica has the same', [2], { 2: [10, true, true] }, undefined, false],
  ['a third has more than the unchecked one', [2], { 2: [10, true, true], 3: [15, true] }, 3, true],
  ['an unchecked eligible replica has more', [2], { 2: [12, true, true], 3: [15, true] }, 2, true],
  ['only a replica outside the sets has reported', [2], { 3: [12, true] }, 3, false],
  [
    'the leader is alone in sync, and another has more',
    [],
    { 2: [11, true], 3: [12, true] },
    3,
    true,
  ],
  ['it is alone in sync, and one of two is behind', [], { 2: [4, false] }, undefined, false],
  [
    'it is alone in sync, and both are behind',
    [],
    { 2: [4, false], 3: [5, false] },
    undefined,
    true,
  ],
])('%s', ([, safe, ends, successor, isCertain]) => {
  expect(verdict(safe, ends)).toEqual({ successor, isCertain });
});

test('the first answer decides nothing while a better one may follow', () => {
  expect(verdict([], { 2: [10, true] }).isCertain).toBe(false);
  expect(verdict([2, 3], { 2: [10, true] }, [2, 3]).isCertain).toBe(false);
});

test.for([
  ['a log of an older epoch gives way to an eligible replica', 1, [2], false, 2],
  ['it does not give way to a replica outside the sets', 1, [], false, undefined],
  ['it does not give way to an unchecked replica', 1, [2], true, undefined],
  ['an empty log does not give way to a shorter one', -1, [2], false, undefined],
])('%s', ([, lastEpoch, safe, unchecked, successor]) => {
  const reports = [{ nodeId: 2, nextOffset: 8, lastEpoch: 2, continues: false, unchecked }];
  const check = { nextOffset: 10, lastEpoch, others: [2], safe, active: [2], reports };
  expect(findSuccessor(check).successor).toBe(successor);
});
