import { expect, test } from 'vitest';
import { effort } from '../support/effort.ts';
import { fuzzLive } from './live.ts';

test('mutated traffic hurts neither the broker nor anybody else', async () => {
  const { violations, bystanderRecords } = await fuzzLive({ seed: 1, inputs: effort(1500, 750) });
  expect(violations).toEqual([]);
  expect(bystanderRecords).toBeGreaterThan(10);
});
