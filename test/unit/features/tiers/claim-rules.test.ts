import { expect, test } from 'vitest';
import { claimName, judge } from '../../../../src/features/tiers/claim-rules.ts';

const tokenOf = (letter) => letter.repeat(22);
const here = { clusterId: 'c', places: ['a:1', 'b:1'] };
const renewed = {
  ...here,
  generation: 5,
  firstGeneration: 1,
  token: tokenOf('e'),
  previousToken: tokenOf('d'),
};
const adopted = { ...renewed, firstGeneration: 5, previousToken: '' };

test.for([
  ['a new cluster and an empty bucket', 'unclaimed', undefined, ''],
  ['a new cluster and a used bucket', 'foreign', undefined, '1x'],
  ['its newest claim', 'owned', renewed, '4d 5e'],
  ['a renewal on its way', 'owned', renewed, '3c 4d'],
  ['a late write of a copy', 'owned', renewed, '4x 5e'],
  ['a copy that has renewed first', 'foreign', renewed, '4d 5x'],
  ['a copy that has renewed at once', 'foreign', renewed, '5e 5x'],
  ['a later claim', 'foreign', renewed, '5e 6x'],
  ['an old copy of the bucket', 'foreign', renewed, '3c'],
  ['an empty bucket', 'foreign', renewed, ''],
  ['an adoption on its way', 'unclaimed', adopted, '2x'],
  ['an adoption that was overtaken', 'foreign', adopted, '5x'],
  ['a recovered cluster', 'foreign', { ...renewed, clusterId: 'old' }, '5e'],
  ['nodes that have all moved', 'foreign', { ...renewed, places: ['z:1'] }, '5e'],
  ['one node that has stayed', 'owned', { ...renewed, places: ['z:1', 'b:1'] }, '5e'],
])('%s: %s', ([, state, claim, listed]) => {
  const names = (listed.match(/\d\w/g) ?? []).map(([digit, letter]) =>
    claimName({ generation: digit, token: tokenOf(letter) }),
  );
  expect(judge(claim, here, [...names, 'notes.txt']).state).toBe(state);
});
