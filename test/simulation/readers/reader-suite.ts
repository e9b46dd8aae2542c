import type { ClusterPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { drawWholePlan } from '../whole/whole-plan.ts';
import { READER_COUNTS, ReaderLoad } from './reader-load.ts';

/** The part of the whole suite in which retention overtakes readers. */
export const readerSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'readers',
  seedsForTotals: 20,
  makeTotals: () => new ClusterTotals(READER_COUNTS),
  drawPlan: drawWholePlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new ReaderLoad(world)),
  voidReason: ({ counts }) =>
    READER_COUNTS.some((name) => counts.has(name)) ? null : 'no reader came to an end',
};
