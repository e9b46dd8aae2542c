import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { keysSuite } from './keys-suite.ts';

const SEEDS = effort(15, 2);

test(`keys are linearizable in clusters under ${SEEDS} seeds`, async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await keysSuite.runPlan(keysSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(keysSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
