import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { queuesSuite } from './queues-suite.ts';

const SEEDS = effort(10, 1);

test('a queue loses no job in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await queuesSuite.runPlan(queuesSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(queuesSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
