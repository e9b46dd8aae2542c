import { expect, test } from 'vitest';
import { isRuledOut, newestFirst } from '../../../../../src/features/backup/bucket/root-rules.ts';
import { objectName } from '../../../../../src/features/tiers/format/object-names.ts';

const root = (revision: number, lastEpoch: number, endOffset: number, writerEpoch?: number) => ({
  name: objectName(revision, `${999 - endOffset}`.padEnd(22, 'x'), 'root', writerEpoch),
  lastEpoch,
  startOffset: 0,
  endOffset,
});

test.for([
  ['a later leader, with fewer records of the same epoch', root(5, 1, 10, 2), root(5, 1, 20, 1)],
  ['a later leader, whose revisions were set back', root(3, 1, 10, 1e6), root(9, 1, 20, 1)],
  ['a later revision that has dropped a lost chunk', root(6, 1, 10, 1), root(5, 1, 20, 1)],
  ['the longer of two attempts', root(5, 1, 20, 1), root(5, 1, 10, 1)],
  ['a leader that names its epoch', root(5, 0, 10, 1), root(5, 0, 20)],
  ['a leader without an epoch after an unclean election', root(5, 2, 10), root(5, 1, 20)],
  ['a leader without an epoch that has committed twice', root(6, 0, 10), root(5, 1, 20)],
  ['a leader without an epoch after a recovery of the quorum', root(3, 1e6, 10), root(9, 1, 20)],
] as const)('the root of %s wins', ([, winner, loser]) => {
  expect(newestFirst(winner, loser)).toBeLessThan(0);
  expect(newestFirst(loser, winner)).toBeGreaterThan(0);
});

test('a description rules out the roots that were never committed, or are deleted', () => {
  const [older, own, next] = [root(4, 1, 5, 1), root(5, 1, 10, 1), root(7, 1, 30, 2)];
  const all = [older, own, root(5, 1, 15, 1), root(6, 1, 20, 2), root(7, 1, 40, 1), next];
  const known = { leaderEpoch: 2, revision: 6, root: own.name, startOffset: 0, endOffset: 10 };
  expect(all.filter(({ name }) => !isRuledOut(name, known))).toEqual([older, own, next]);
  expect(all.filter(({ name }) => !isRuledOut(name, { ...known, root: '' }))).toEqual([next]);
});
