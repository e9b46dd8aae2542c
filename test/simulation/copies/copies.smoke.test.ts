import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { copySuite } from './copy-suite.ts';

test('copies of a live event store keep each history in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + effort(10, 1); seed++) {
    const result = await copySuite.runPlan(copySuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(copySuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
