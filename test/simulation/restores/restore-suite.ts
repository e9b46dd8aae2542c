import type { ClusterPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { drawWholePlan } from '../whole/whole-plan.ts';
import { IMPACTS } from './outcome.ts';
import { RESTORES, RestoreLoad } from './restore-load.ts';

/** What a long run must reach. */
export const RESTORE_COUNTS: readonly string[] = [
  ...RESTORES,
  // Only about one seed in a hundred reaches that one.
  ...Object.keys(IMPACTS)
    .filter((harm) => harm !== 'compacted schedules')
    .map((harm) => `warned of ${harm}`),
  ...['plain', 'full', 'continuous', 'pruned'].map((kind) => `${kind} backups`),
  ...['backup', 'cluster', 'start', 'end'].map((source) => `queues restored from the ${source}`),
  'restored cuts amid writes',
  'interrupted restores',
  'dry runs',
  'promoted standbys',
];

/** The part of the whole suite that backs up under load, and restores. */
export const restoreSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'restores',
  seedsForTotals: 250,
  makeTotals: () => new ClusterTotals(RESTORE_COUNTS),
  drawPlan: drawWholePlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new RestoreLoad(world)),
  voidReason({ counts }) {
    const missing = RESTORES.find((name) => !counts.has(name));
    return missing === undefined ? null : `there were no ${missing}`;
  },
};
