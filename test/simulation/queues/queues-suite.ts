import { type ClusterPlan, drawPlan, stretched } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { QueueLoad } from './queue-load.ts';
import { MISHAPS } from './workers.ts';

/** Without these, green seeds say little. */
const NEEDED = [
  ...ALL_FAULTS,
  ...MISHAPS.map((mishap) => `workers ${mishap}`),
  'disks replaced',
  'dead letters of lost workers',
  'deliveries by deposed leaders',
  'deliveries that ended with their leadership',
  'jobs that followed their key from another broker',
  'outcomes with JOB_LOST',
  'retries that returned from another broker',
  'runs after a confirmed accept',
  'a replica cuts off records that were never safe',
];

/**
 * A job needs its leader, a coordinator and a worker at once. Faults lie further apart, so that
 * they meet running jobs.
 */
const STRETCH = 3;

/** The clusters and faults of the cluster suite, used by the producers and workers of a queue. */
export const queuesSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'queues',
  worker: new URL('./seed-worker.ts', import.meta.url),
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan: (seed) => stretched(drawPlan(seed), STRETCH),
  runPlan: (plan, print) => runPlan(plan, print, (world) => new QueueLoad(world)),
};
