import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { schedulesSuite } from './schedules-suite.ts';

const SEEDS = effort(10, 1);

test('scheduled records arrive once and never early in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await schedulesSuite.runPlan(schedulesSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(schedulesSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
