import { type ClusterPlan, drawPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { drawWholePlan, KINDS } from '../whole/whole-plan.ts';
import { TENANT_COUNTS, TenantLoad } from './tenant-load.ts';

/** The part of the whole suite that races deduplicated sends. Alone, it has more faults. */
export const tenantSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'tenants',
  seedsForTotals: 20,
  makeTotals: () => new ClusterTotals(TENANT_COUNTS),
  drawPlan(seed) {
    const { shape, faults } = drawPlan(seed);
    const settings = {
      ...drawWholePlan(seed).shape.settings,
      'log.key.index.memtable.entries': '32',
    };
    return {
      seed,
      shape: { ...shape, settings },
      faults: faults.filter(({ kind }) => KINDS.includes(kind)),
    };
  },
  runPlan: (plan, print) => runPlan(plan, print, (world) => new TenantLoad(world)),
  voidReason: ({ counts }) => (counts.has('duplicates') ? null : 'there was no duplicate'),
};
