import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { deploySuite } from './deploy-suite.ts';

test('deploys neither lose nor repeat work in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + effort(10, 1); seed++) {
    const result = await deploySuite.runPlan(deploySuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(deploySuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
