import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { drawPlan } from './cluster-plan.ts';
import { runPlan, voidReason } from './run-cluster-seed.ts';

const SEEDS = effort(20, 2);

test(`clusters under ${SEEDS} seeds lose nothing that was answered, and are whole when they are healed`, {
  tags: ['slow'],
}, async () => {
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = await runPlan(drawPlan(seed));
    const [violation] = result.violations;
    if (violation !== undefined) {
      throw new Error(`seed ${seed}: ${violation.checker}: ${violation.problem}`);
    }
    expect(voidReason(result), `seed ${seed}`).toBeNull();
  }
});

test('the same seed gives the same trace, another seed another', { tags: ['slow'] }, async () => {
  const hashes: string[] = [];
  for (const seed of [7, 7, 8]) hashes.push((await runPlan(drawPlan(seed))).traceHash);
  expect(hashes[0]).toBe(hashes[1]);
  expect(hashes[0]).not.toBe(hashes[2]);
});
