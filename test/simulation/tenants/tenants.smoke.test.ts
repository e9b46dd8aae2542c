import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { tenantSuite } from './tenant-suite.ts';

test('racing sends with one id make one record in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + effort(10, 1); seed++) {
    const result = await tenantSuite.runPlan(tenantSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(tenantSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
