import { type ClusterPlan, drawPlan, stretched } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { TransactionLoad } from './transaction-load.ts';

/** Without these, green seeds say little. */
const NEEDED = [
  ...ALL_FAULTS,
  ...['disks replaced', 'compacted a log', 'zombies', 'producers that died', 'new producer ids'],
  ...[
    'commits after the time-out',
    'batches given up on their way',
    'answers with PRODUCER_FENCED',
  ],
  ...['pipelines closed', 'pipelines killed', 'pipelines cut off'],
  'a replica cuts off records that were never safe',
  'a replica begins anew: its records do not go with those of its leader',
];

/**
 * The clusters and faults of the cluster suite, used by transactions. These need several leaders at
 * once, so faults lie further apart.
 */
export const transactionsSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'transactions',
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan: (seed) => stretched(drawPlan(seed), 3),
  runPlan: (plan, print) => runPlan(plan, print, (world) => new TransactionLoad(world)),
};
