import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { readerSuite } from './reader-suite.ts';

test('a reader that retention overtakes gets every record or fails, in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + effort(10, 1); seed++) {
    const result = await readerSuite.runPlan(readerSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(readerSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
