import { expect, test } from 'vitest';
import { effort } from '../support/effort.ts';
import { describeRed, runSeeds } from './run-seeds.ts';
import { voidReason } from './totals.ts';

test('power cuts of the whole broker under mixed load lose nothing acknowledged: some seeds', async () => {
  const { totals, red } = await runSeeds(1, ({ seeds }) => seeds >= effort(15, 3));
  expect(red === undefined ? '' : describeRed(red)).toBe('');
  expect(voidReason(totals)).toBeNull();
});
