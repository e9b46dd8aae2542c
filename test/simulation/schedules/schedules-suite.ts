import { type ClusterPlan, drawPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { ScheduleLoad } from './schedule-load.ts';

/** Without these, green seeds say little. */
const NEEDED = [
  ...ALL_FAULTS,
  'disks replaced',
  'compacted a log',
  'a replica cuts off records that were never safe',
  'calls with OUTCOME_UNKNOWN',
  'records that arrived during the storm',
  'records that were called off in time',
  'ticks that followed the one before',
  'ticks that stood for several',
  'seeds that check the time strictly despite a jump',
];

/**
 * A record needs the leaders of two partitions. Faults lie further apart, so that they meet records
 * under way.
 */
const RANGE = 2;

function drawSchedulesPlan(seed: number): ClusterPlan {
  const plan = drawPlan(seed);
  // The small window has room for about forty records.
  const memoryBytes = new SimulatedRandom(seed).fork('memory').pick(['16384', '16384', '50331648']);
  const settings = { ...plan.shape.settings, 'schedule.memory.bytes': memoryBytes };
  const faults = plan.faults.map((fault) => ({ ...fault, atMs: RANGE * fault.atMs }));
  return {
    seed,
    faults,
    shape: { ...plan.shape, settings, stormMs: RANGE * plan.shape.stormMs },
  };
}

/**
 * The clusters and faults of the cluster suite, used by producers that schedule, replace and cancel
 * records.
 */
export const schedulesSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'schedules',
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan: drawSchedulesPlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new ScheduleLoad(world)),
};
