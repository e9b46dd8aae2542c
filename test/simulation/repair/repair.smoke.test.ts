import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { repairSuite } from './repair-suite.ts';

const SEEDS = effort(2, 1);

test('clusters that lose disks and nodes repair themselves, and lose nothing', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await repairSuite.runPlan(repairSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(repairSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
