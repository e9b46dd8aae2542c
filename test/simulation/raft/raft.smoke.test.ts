import { expect, test } from 'vitest';
import { effort, isFull } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { runCluster } from './random-cluster.ts';
import { addCounts, missingCounts, STEPS } from './totals.ts';

const SEEDS = effort(300);

test(`clusters of Raft nodes under ${SEEDS} seeds break no invariant and serve when they are healed`, () => {
  const totals = new Map<string, number>();
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = runCluster(seed, STEPS);
    expect(result.violations.slice(0, 3), `seed ${seed}`).toEqual([]);
    addCounts(totals, result);
  }
  // Rare events need all seeds.
  if (isFull) expect(missingCounts(totals), 'what did not occur').toEqual([]);
});

test('the same seed gives the same trace, another seed another', () => {
  const hashes = [7, 7, 8].map((seed) => runCluster(seed, 500).traceHash);
  expect(hashes[0]).toBe(hashes[1]);
  expect(hashes[0]).not.toBe(hashes[2]);
});
