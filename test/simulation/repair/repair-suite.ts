import { type ClusterLoad, recordsLoad } from '../cluster/cluster-load.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, LEAST, runPlan } from '../cluster/run-cluster-seed.ts';
import { withoutNeedless } from '../minimise.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { createFixedTopics } from './fixed-topics.ts';
import { MetadataWatch } from './metadata-watch.ts';
import { Mishaps } from './mishaps.ts';
import { Recovery } from './recovery.ts';
import { drawRepairPlan, LEFT_OUT, MISHAP_KINDS, type RepairPlan } from './repair-plan.ts';
import { Stage } from './stage.ts';

/** Without these, green seeds say little. */
const NEEDED = [
  ...ALL_FAULTS.filter((name) => !LEFT_OUT.some((kind) => name === `fault ${kind}`)),
  ...MISHAP_KINDS.map((kind) => `mishap: ${kind}`),
  'step: replace an empty disk',
  'step: pass on a vote',
  'step: take back a move',
  'step: rebuild a replica',
  'step: rebuild a pinned replica',
  'step: spread',
  'step: even out replicas',
  'step: even out leaders',
  'old disks back before their replacement',
  'old disks refused',
  'command: broker replace',
  'command: broker drain',
  'command: broker remove',
  'command: quorum add-voter',
  'command: quorum remove-voter',
  'command: cluster rebalance',
  'command: topic purge',
  'old disks taken away on advice',
  'trial stops with warnings',
  'trial stops without warnings',
  'nodes added on advice',
  'nodes brought back on advice',
];

/** The load is most of a seed's cost, so a long recovery goes on without it after this time. */
const LOADED_MS = 25_000;
/** Time for the last mishap to take its course, such as a volume that returns. */
const LATER_MS = 4_000;

/** The cluster suite on four to six nodes, which lose disks and nodes, and grow. */
export const repairSuite: SeedSuite<RepairPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'repair',
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan: drawRepairPlan,
  runPlan(plan, print) {
    const sites = { ...plan.shape.sites };
    print?.(`${plan.mode} after ${plan.delayMs} ms, on ${JSON.stringify(sites)}`);
    return runPlan({ ...plan, shape: { ...plan.shape, sites } }, print, (world) =>
      repairLoad(new Stage(world, plan, sites)),
    );
  },
  minimise: async (plan, runs, fails) => ({
    ...plan,
    faults: await withoutNeedless(plan.faults, runs, (faults) => fails({ ...plan, faults })),
  }),
};

function repairLoad(stage: Stage): ClusterLoad {
  const { world, plan } = stage;
  const load = recordsLoad(world);
  const mishaps = new Mishaps(stage);
  const recovery = new Recovery(stage, mishaps, new MetadataWatch(stage));
  const own: Partial<ClusterLoad> = {
    checksHealth: false,
    run() {
      mishaps.schedule(plan.mishaps, plan.shape.stormMs);
      return Promise.all([load.run(), createFixedTopics(stage)]);
    },
    async recover() {
      world.cluster.scheduler.after(LOADED_MS, () => {
        if (load.acknowledged >= LEAST.acknowledged && load.operations >= LEAST.operations)
          world.endLoad();
      });
      await recovery.untilWhole();
      const spanMs = Math.max(...plan.laterMishaps.map(({ atMs }) => atMs)) + LATER_MS;
      mishaps.schedule(plan.laterMishaps, spanMs);
      await world.cluster.pass(spanMs);
      await recovery.untilWhole();
      if (mishaps.returnVolumes()) await recovery.untilWhole();
    },
    checkRest: () => recovery.expectRest(),
    violations: () => [...load.violations(), ...stage.violations],
    counts: () => [...load.counts(), ...stage.counts],
  };
  return Object.setPrototypeOf(own, load);
}
