import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { clusterSuite } from './cluster-suite.ts';
import { runPlan, voidReason } from './run-cluster-seed.ts';

const SEEDS = effort(20, 2);

test(`clusters under ${SEEDS} seeds lose nothing that was answered, are whole when they are healed, and repeat their traces`, async () => {
  const hashes: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await runPlan(clusterSuite.drawPlan(seed));
    const [violation] = result.violations;
    if (violation !== undefined) {
      throw new Error(`seed ${seed}: ${violation.checker}: ${violation.problem}`);
    }
    expect(voidReason(result), `seed ${seed}`).toBeNull();
    hashes.push(result.traceHash);
  }
  expect(new Set(hashes).size).toBe(SEEDS);
  expect((await runPlan(clusterSuite.drawPlan(firstSeed))).traceHash).toBe(hashes[0]);
});
