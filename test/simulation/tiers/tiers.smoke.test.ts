import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { tiersSuite } from './tiers-suite.ts';

const SEEDS = effort(20, 3);

test('records move to a bucket with faults, and none is lost', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await tiersSuite.runPlan(tiersSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(tiersSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
