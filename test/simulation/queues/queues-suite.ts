import { type ClusterPlan, drawPlan, stretched } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import { withTinyBudgets } from '../cluster/tiny-budgets.ts';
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
  'runs of jobs',
  'stored outcomes of reclaimed jobs',
  'stored outcomes of share consumers',
  'calm changes of leader',
  'postponed jobs',
  'jobs that failed by an uncaught error',
  'suspects that may run with others',
  'pauses',
  'alterations of the queue',
  'jobs under a rate',
  'jobs under limits per key',
  'jobs under a concurrency',
  'jobs of a lower priority',
  'listed jobs with an error',
  'jobs of dropJobs',
  'jobs of retryJobs',
  'results of requests',
  'failures of requests',
  'a replica cuts off records that were never safe',
];

/**
 * A job needs its leader, a coordinator and a worker at once. Faults lie further apart, so that
 * they meet running jobs.
 */
const RANGE = 3;

/** The clusters and faults of the cluster suite, used by the producers and workers of a queue. */
export const queuesSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'queues',
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan: (seed) => withTinyBudgets(stretched(drawPlan(seed), RANGE)),
  runPlan: (plan, print) =>
    runPlan(plan, print, (world) => new QueueLoad(world, plan.seed % 3 === 0)),
};
