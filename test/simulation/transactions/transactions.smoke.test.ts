import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { transactionsSuite } from './transactions-suite.ts';

const SEEDS = effort(10, 1);

test('transactions are atomic in clusters with faults', async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await transactionsSuite.runPlan(transactionsSuite.drawPlan(seed));
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    expect(transactionsSuite.voidReason(result), `seed ${seed}`).toBeNull();
  }
});
