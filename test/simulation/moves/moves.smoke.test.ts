import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { movesSuite } from './moves-suite.ts';

const SEEDS = effort(5, 1);

test('partitions move in clusters with faults, and lose nothing', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await movesSuite.runPlan(movesSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(movesSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
