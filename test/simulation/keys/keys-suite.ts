import { type ClusterPlan, drawPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { KeyLoad } from './key-load.ts';

/** Without these, green seeds say little. */
const NEEDED = [
  ...ALL_FAULTS,
  'disks replaced',
  'compacted a log',
  'flipped bits in key files',
  'records of subscribers',
  'erasures told to subscribers',
  'replicas without erased events',
  'commands that were duplicates',
  'commands decided again',
  'calls with OUTCOME_UNKNOWN',
  'a file of the key index is rebuilt from the log',
  'a replica cuts off records that were never safe',
  'a replica begins anew: its records do not go with those of its leader',
];

function drawKeysPlan(seed: number): ClusterPlan {
  const plan = drawPlan(seed);
  const settings = {
    ...plan.shape.settings,
    'log.key.index.memtable.entries': new SimulatedRandom(seed)
      .fork('keys')
      .pick(['8', '24', '80']),
    // The clocks move ahead by days.
    'producer.id.expiration.ms': '10000d',
  };
  return { ...plan, shape: { ...plan.shape, settings } };
}

/** The clusters and faults of the cluster suite, used by those who append to keys and read them. */
export const keysSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'keys',
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan: drawKeysPlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new KeyLoad(world)),
};
