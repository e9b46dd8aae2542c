import { expect, test } from 'vitest';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { StandbyRun } from './standby-run.ts';

const SEEDS = Number(process.env['STANDBY_SEEDS'] ?? effort(20, 2));

test(
  'a promoted standby reads the same as a plain restore of its backup',
  async ({ annotate }) => {
    const counts = { applied: 0, refills: 0, pausedFollowers: 0, records: 0 };
    for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
      const run = await StandbyRun.start(new SimulatedRandom(seed), counts);
      await run.play().catch((error) => {
        error.message = `seed ${seed}: ${error.message}\nafter ${run.steps.join(', ')}`;
        throw error;
      });
    }
    await annotate(JSON.stringify(counts));
    expect(Math.min(counts.applied, counts.records)).toBeGreaterThanOrEqual(SEEDS);
  },
  SEEDS * 30_000,
);
