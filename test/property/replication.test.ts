import { expect, test } from 'vitest';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { ReplicationRun } from './replication-run.ts';

const SEEDS = effort(150);
const COMPACTED_SEEDS = effort(60);

test(`replicas under ${SEEDS} seeds keep what was promised, and come to hold the same`, async () => {
  let [acknowledged, byFollowers] = [0, 0];
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const run = new ReplicationRun(seed);
    await run.run();
    const [problem] = run.problems;
    if (problem !== undefined) throw new Error(`seed ${seed}: ${problem}`);
    acknowledged += run.acknowledged;
    byFollowers += run.acknowledgedByFollowers;
  }
  // Less would say little.
  expect(acknowledged).toBeGreaterThan(10 * SEEDS);
  expect(byFollowers).toBeGreaterThan(SEEDS / 5);
});

test('replicas of a compacted topic come to have the same values, and deleted keys stay deleted', async () => {
  let tombstoneDrops = 0;
  for (let seed = firstSeed; seed < firstSeed + COMPACTED_SEEDS; seed++) {
    const run = new ReplicationRun(seed, true);
    await run.run();
    const [problem] = run.problems;
    if (problem !== undefined) throw new Error(`seed ${seed}: ${problem}`);
    tombstoneDrops += run.tombstoneDrops;
  }
  expect(tombstoneDrops).toBeGreaterThan(COMPACTED_SEEDS / 4);
});
