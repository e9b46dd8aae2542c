import { expect, test } from 'vitest';
import { awaitedReplicas, findSuccessor } from '../../../../src/core/replication/successor.ts';

/** The elected replica, and by default each other, ends at offset 10 of leader epoch 3. */
const END = { nextOffset: 10, lastEpoch: 3 };

const checkOf = (safe, reported, more = {}) => ({
  own: END,
  others: [2, 3],
  safe,
  active: Object.keys(reported).map(Number),
  reports: Object.entries(reported).map(([id, report]) => ({
    nodeId: Number(id),
    ...END,
    continues: false,
    damaged: false,
    ...report,
  })),
  ...more,
});

test.for([
  ['either safe replica can be the witness', checkOf([2, 3], {}), [2, 3]],
  ['one witness is enough', checkOf([2, 3], { 2: {} }), []],
  ['a replica in service is heard, too', checkOf([2], { 2: {} }, { active: [2, 3] }), [3]],
  ['a stale replica is no witness', checkOf([2], { 3: {} }), [2]],
  ['a damaged replica is no witness', checkOf([2, 3], { 2: { damaged: true } }), [3]],
  ['the only safe replica of three needs another', checkOf([], {}), [2, 3]],
  ['it needs no third', checkOf([], { 3: {} }), []],
  ['the only safe replica of two needs none', checkOf([], {}, { others: [2] }), []],
  ['that of five needs two', checkOf([], { 2: {} }, { others: [2, 3, 4, 5] }), [3, 4, 5]],
])('%s', ([, check, awaited]) => {
  expect(awaitedReplicas(check)).toEqual(awaited);
});

const longer = (nextOffset) => ({ nextOffset, continues: true });
const EMPTY = { own: { nextOffset: 10, lastEpoch: -1 } };

test.for([
  ['the elected replica wins a tie', checkOf([2], { 2: longer(10) }), undefined],
  ['a safe replica wins a tie with a stale one', checkOf([3], { 2: longer(12), 3: longer(12) }), 3],
  ['the longest continuation wins', checkOf([2], { 2: longer(12), 3: longer(15) }), 3],
  ['a newer epoch beats a longer log', checkOf([2], { 2: { nextOffset: 8, lastEpoch: 4 } }), 2],
  ['an older epoch loses', checkOf([2], { 2: { nextOffset: 12, lastEpoch: 2 } }), undefined],
  ['a marker counts as a record', checkOf([2], { 2: { lastEpoch: 2, markerEpoch: 4 } }), 2],
  [
    'a stale log that has diverged does not compete',
    checkOf([], { 2: { lastEpoch: 4 } }),
    undefined,
  ],
  ['nor does a damaged one', checkOf([2], { 2: { ...longer(12), damaged: true } }), undefined],
  [
    'deleted records count for nothing',
    checkOf([2], { 2: { nextOffset: 8, markerEpoch: 4 } }, EMPTY),
    undefined,
  ],
])('%s', ([, check, successor]) => {
  expect(findSuccessor(check)).toBe(successor);
});

test('an empty log without a marker competes only if its replica is safe', () => {
  const own = { nextOffset: 2, lastEpoch: 5 };
  const reports = [{ nodeId: 2, nextOffset: 4, lastEpoch: -1, continues: true, damaged: false }];
  expect(findSuccessor({ own, safe: [3], reports })).toBeUndefined();
  expect(findSuccessor({ own, safe: [2], reports })).toBe(2);
});
