import { type ClusterLoad, recordsLoad } from '../cluster/cluster-load.ts';
import { type ClusterPlan, drawPlan, stretched } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { Rebalancer } from './rebalancer.ts';

/** Without these, green seeds say little. */
const NEEDED = [...ALL_FAULTS, 'disks replaced', 'moves of a plan', 'moves cancelled'];

/**
 * The cluster suite on four or five nodes whose partitions move all the time. A plan needs all
 * brokers, so faults lie further apart.
 */
export const movesSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'moves',
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan(seed) {
    const plan = stretched(drawPlan(seed), 2);
    return { ...plan, shape: { ...plan.shape, nodes: 4 + (seed % 2) } };
  },
  runPlan: (plan, print) => runPlan(plan, print, movingLoad),
};

function movingLoad(world: ClusterWorld): ClusterLoad {
  const load = recordsLoad(world);
  const rebalancer = new Rebalancer(world);
  return Object.setPrototypeOf(
    {
      run: () => Promise.all([load.run(), rebalancer.run()]),
      violations: () => [...load.violations(), ...rebalancer.violations],
      counts: () => [...load.counts(), ...Object.entries(rebalancer.counts)],
    },
    load,
  );
}
