import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { restoreSuite } from './restore-suite.ts';

const SEEDS = effort(5, 1);

test('restores of backups that were made under load give what their plans say', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await restoreSuite.runPlan(restoreSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(restoreSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
