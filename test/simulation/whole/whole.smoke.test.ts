import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { wholeSuite } from './whole-suite.ts';

const SEEDS = effort(10, 1);

test('all features follow what an operator does to their topics in clusters with faults', {
  tags: ['slow'],
}, async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await wholeSuite.runPlan(wholeSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(wholeSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
