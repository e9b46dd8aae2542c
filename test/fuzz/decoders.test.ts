import { expect, test } from 'vitest';
import { effort } from '../support/effort.ts';
import { fuzzTargets, voidTargets } from './run-targets.ts';
import { targets } from './targets.ts';

test('no decoder takes mutated bytes amiss', async () => {
  const { totals, violations } = await fuzzTargets(targets, {
    seed: 1,
    inputs: effort(60_000, 20_000),
  });
  expect(violations).toEqual([]);
  expect(voidTargets(totals)).toEqual([]);
  expect(totals.length).toBe(targets.length);
});
