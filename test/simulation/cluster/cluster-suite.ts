import { withoutNeedless } from '../minimise.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { withCarelessNodes } from './careless-nodes.ts';
import { type ClusterPlan, drawPlan } from './cluster-plan.ts';
import { ClusterTotals, SEEDS_FOR_TOTALS } from './cluster-totals.ts';
import { type ClusterResult, runPlan, voidReason } from './run-cluster-seed.ts';
import { withSickNodes } from './sick-nodes.ts';
import { withStaleNames } from './stale-names.ts';
import { withUnaskedWipes } from './unasked-wipe.ts';

/** Whole clusters and those who use them. */
export const clusterSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  name: 'cluster',
  seedsForTotals: SEEDS_FOR_TOTALS,
  makeTotals: () => new ClusterTotals(),
  drawPlan: (seed) =>
    withStaleNames(withCarelessNodes(withUnaskedWipes(withSickNodes(drawPlan(seed))))),
  runPlan,
  voidReason,
  minimise: async (plan, runs, fails) => {
    const faults = await withoutNeedless(plan.faults, runs, (left) =>
      fails({ ...plan, faults: left }),
    );
    return { ...plan, faults };
  },
  isTelling: (line) => !line.includes(' LOG of node '),
};
