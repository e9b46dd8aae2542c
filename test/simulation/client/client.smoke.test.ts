import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { drawPlan } from './client-plan.ts';
import { runPlan, voidReason } from './run-client-seed.ts';

const SEEDS = effort(4, 2);

test(`the client keeps its promises to drawn programs under ${SEEDS} seeds`, async () => {
  const hashes: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await runPlan(drawPlan(seed));
    expect([result.violations, voidReason(result)], `seed ${seed}`).toEqual([[], null]);
    hashes.push(result.traceHash);
  }
  expect((await runPlan(drawPlan(firstSeed))).traceHash).toBe(hashes[0]);
});
