import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { clusterSuite } from './cluster-suite.ts';
import { runPlan, voidReason } from './run-cluster-seed.ts';

test.for(Array.from({ length: effort(20, 1) }, (_, at) => firstSeed + at))(
  'a cluster under seed %i loses nothing that was answered, and is whole when it is healed',
  async (seed) => {
    const result = await runPlan(clusterSuite.drawPlan(seed));
    expect(result.violations).toEqual([]);
    expect(voidReason(result)).toBeNull();
  },
);
