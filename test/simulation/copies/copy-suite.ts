import type { ClusterPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { drawWholePlan } from '../whole/whole-plan.ts';
import { COPY_COUNTS, CopyLoad } from './copy-load.ts';

/** The part of the whole suite that copies an event store under its writers. */
export const copySuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'copies',
  seedsForTotals: 50,
  makeTotals: () => new ClusterTotals(COPY_COUNTS),
  drawPlan: drawWholePlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new CopyLoad(world)),
  voidReason: ({ counts }) => (counts.has('copies of stores') ? null : 'no store was copied'),
};
