import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { accessSuite } from './access-suite.ts';

test('revocations hold in clusters whose nodes crash and are cut off', async () => {
  for (let seed = firstSeed; seed < firstSeed + effort(15, 2); seed++) {
    const result = await accessSuite.runPlan(accessSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(accessSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
