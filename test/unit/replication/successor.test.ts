import { expect, test } from 'vitest';
import { findSuccessor } from '../../../src/replication/successor.ts';
import { epochLog } from '../../support/epoch-log.ts';

/** The leader ends at offset 10, and replicas 2 and 3 report `[end, continues, unchecked]`. */
const verdict = (safe, ends, active = Object.keys(ends)) =>
  findSuccessor({
    log: epochLog('1111111111'),
    others: [2, 3],
    safe,
    active,
    reports: Object.entries(ends).map(([id, [nextOffset, continues, unchecked]]) => ({
      nodeId: Number(id),
      nextOffset,
      lastEpoch: 1,
      continues,
      unchecked,
    })),
  });

test.for([
  ['nobody has reported', [2], {}, undefined, false],
  ['an eligible replica has more', [2], { 2: [12, true] }, 2, true],
  ['an eligible replica has the same', [2], { 2: [10, true], 3: [15, true] }, undefined, true],
  ['an eligible replica has other records', [2], { 2: [12, false] }, 2, true],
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
  ['a log of an older epoch gives way to an eligible replica', epochLog('1'), [2], false, 2],
  ['it gives way to an unchecked one, too', epochLog('1'), [2], true, 2],
  ['it does not give way to a replica outside the sets', epochLog('1'), [], false, undefined],
  ['a log of a newer epoch gives way to an eligible replica', epochLog('23'), [2], false, 2],
  ['it does not give way to an unchecked one', epochLog('23'), [2], true, undefined],
  ['a log does not give way to its own prefix', epochLog('222222223'), [2], false, undefined],
  ['a log does not give way to deleted records', epochLog('1', 10), [2], true, undefined],
  ['an empty log does not give way to a shorter one', epochLog('', 10), [2], false, undefined],
])('%s', ([, log, safe, unchecked, successor]) => {
  const reports = [{ nodeId: 2, nextOffset: 8, lastEpoch: 2, continues: false, unchecked }];
  const check = { log, others: [2], safe, active: [2], reports };
  expect(findSuccessor(check).successor).toBe(successor);
});
