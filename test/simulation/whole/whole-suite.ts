import type { ClusterPlan } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ClusterTotals } from '../cluster/cluster-totals.ts';
import { HEALTH_COUNTS } from '../cluster/health-checks.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import { COPY_COUNTS } from '../copies/copy-load.ts';
import { copySuite } from '../copies/copy-suite.ts';
import { DEPLOY_COUNTS } from '../deploys/deploy-load.ts';
import { deploySuite } from '../deploys/deploy-suite.ts';
import { READER_COUNTS } from '../readers/reader-load.ts';
import { readerSuite } from '../readers/reader-suite.ts';
import { RESTORE_COUNTS, restoreSuite } from '../restores/restore-suite.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { TENANT_COUNTS } from '../tenants/tenant-load.ts';
import { tenantSuite } from '../tenants/tenant-suite.ts';
import { CALLER_COUNTS } from './caller.ts';
import { JOB_COUNTS } from './job-events.ts';
import { LEDGER_COUNTS, LedgerLoad } from './ledger-load.ts';
import { ALL_PAIRS } from './pairs.ts';
import { TIER_COUNTS } from './tiering.ts';
import { STEPS, WholeLoad } from './whole-load.ts';
import { drawWholePlan, KINDS } from './whole-plan.ts';

/** These seeds play their faults a second time, on a cluster that is backed up under load. */
const hasRestores = ({ seed }: { readonly seed: number }): boolean => seed % 3 === 0;
/** And these on a cluster in which an event store is copied under load. */
const hasCopies = ({ seed }: { readonly seed: number }): boolean => seed % 6 === 4;
/** And these while a service gets new versions. */
const hasDeploys = ({ seed }: { readonly seed: number }): boolean => seed % 3 === 2;
/** The other seeds have only the ordinary client, whose quick steps meet more of the faults. */
const hasCallers = ({ seed }: ClusterPlan): boolean => seed % 3 !== 1;
/** These seeds play their faults a second time, for instances that share a database projection. */
const hasLedger = ({ seed }: ClusterPlan): boolean => seed % 6 === 1;
/** And these once more, for clients that race to send the same ids. */
const hasTenants = ({ seed }: ClusterPlan): boolean => seed % 5 === 0;
/** And these, for readers that retention overtakes. */
const hasReaders = ({ seed }: ClusterPlan): boolean => seed % 5 >= 3;

function joined(steps: ClusterResult, restores: ClusterResult): ClusterResult {
  const counts = new Map(steps.counts);
  for (const [name, count] of restores.counts) counts.set(name, (counts.get(name) ?? 0) + count);
  return {
    ...steps,
    counts,
    violations: [...steps.violations, ...restores.violations],
    traceHash: `${steps.traceHash}-${restores.traceHash}`,
  };
}

/** The clusters of the cluster suite, used by two teams with all features, and by an operator. */
export const wholeSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'whole',
  seedsForTotals: 1_000,
  makeTotals: () =>
    new ClusterTotals([
      ...ALL_PAIRS,
      ...CALLER_COUNTS,
      ...JOB_COUNTS,
      ...RESTORE_COUNTS,
      ...LEDGER_COUNTS,
      ...COPY_COUNTS,
      ...DEPLOY_COUNTS,
      ...TIER_COUNTS,
      ...TENANT_COUNTS,
      ...READER_COUNTS,
      'repeated orders',
      'queues with limits per key',
      'asynchronous encodings',
      'asynchronous decodings',
      ...HEALTH_COUNTS,
      'a broker is degraded',
      ...KINDS.map((kind) => `fault ${kind}`),
    ]),
  drawPlan: drawWholePlan,
  async runPlan(plan, print) {
    let result = await runPlan(plan, print, (world) => new WholeLoad(world, hasCallers(plan)));
    if (hasTenants(plan)) result = joined(result, await tenantSuite.runPlan(plan, print));
    if (hasReaders(plan)) result = joined(result, await readerSuite.runPlan(plan, print));
    if (hasLedger(plan))
      return joined(
        result,
        await runPlan(plan, print, (world) => new LedgerLoad(world, plan.seed)),
      );
    if (hasDeploys(plan)) return joined(result, await deploySuite.runPlan(plan, print));
    if (hasCopies(plan)) return joined(result, await copySuite.runPlan(plan, print));
    return hasRestores(plan) ? joined(result, await restoreSuite.runPlan(plan, print)) : result;
  },
  voidReason(result) {
    if (result.operations < STEPS) return `there were ${result.operations} steps`;
    if (hasDeploys(result)) return deploySuite.voidReason(result);
    if (hasCopies(result)) return copySuite.voidReason(result);
    return hasRestores(result) ? restoreSuite.voidReason(result) : null;
  },
};
