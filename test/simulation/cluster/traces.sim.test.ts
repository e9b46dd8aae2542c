import { expect, test } from 'vitest';
import { firstSeed } from '../../support/property-seed.ts';
import { clusterSuite } from './cluster-suite.ts';
import { runPlan, voidReason } from './run-cluster-seed.ts';

test('a cluster repeats its trace under one seed, and has another under the next', async () => {
  const hashes: string[] = [];
  for (const seed of [firstSeed, firstSeed + 1, firstSeed]) {
    const result = await runPlan(clusterSuite.drawPlan(seed));
    expect(result.violations, `seed ${seed}`).toEqual([]);
    expect(voidReason(result), `seed ${seed}`).toBeNull();
    hashes.push(result.traceHash);
  }
  expect(hashes[1]).not.toBe(hashes[0]);
  expect(hashes[2]).toBe(hashes[0]);
});
