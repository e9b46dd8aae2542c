import type { ClusterPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { drawWholePlan } from '../whole/whole-plan.ts';
import { DEPLOY_COUNTS, DeployLoad } from './deploy-load.ts';

/** The part of the whole suite that deploys new versions of a service. */
export const deploySuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'deploys',
  seedsForTotals: 50,
  makeTotals: () => new ClusterTotals(DEPLOY_COUNTS),
  drawPlan: drawWholePlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new DeployLoad(world, plan.seed)),
  voidReason: ({ counts }) => (counts.has('deploys') ? null : 'nothing was deployed'),
};
