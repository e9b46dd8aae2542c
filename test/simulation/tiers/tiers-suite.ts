import { type ClusterPlan, drawPlan, SCRUB_MS, stretched } from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ALL_FAULTS, ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { BUCKET_COUNTS } from './bucket-faults.ts';
import { DEPOSED_ROOTS } from './site-losses.ts';
import { TierLoad } from './tier-load.ts';

/** A seed with less of one is void. */
const LEAST = { evictions: 10, seeds: 1, sweeps: 3, 'reads of chunks': 10, erasures: 1 };

/** Without these, green seeds say little. */
const NEEDED = [
  ...ALL_FAULTS,
  ...BUCKET_COUNTS,
  ...['evictions', 'seeds', 'sweeps'].map((name) => `${name} in the storm`),
  ...['disks replaced', 'moves', 'aborts', 'deletions of records', 'compacted a log'],
  'retention deletes records in the bucket',
  'restores from the bucket',
  DEPOSED_ROOTS,
];

/** An upload needs a leader, the controller and the bucket at once. So faults are fewer. */
function drawTierPlan(seed: number): ClusterPlan {
  const { shape, faults } = stretched(drawPlan(seed), 1);
  const random = new SimulatedRandom(seed).fork('tiers');
  const settings = {
    ...shape.settings,
    'remote.log.manager.task.interval.ms': random.pick(['300', '600']),
    'remote.storage.delete.delay.ms': random.pick(['300', '1200']),
    'log.key.index.memtable.entries': random.pick(['8', '10000']),
    'log.scrub.interval.ms': `${SCRUB_MS}`,
    'offsets.topic.num.partitions': '1',
    // An idle quorum would take most of a seed's CPU time.
    'controller.quorum.heartbeat.interval.ms': '250',
  };
  const share = random.pick([0.15, 0.3, 0.5]);
  return {
    seed,
    shape: { ...shape, settings },
    faults: faults.filter(({ kind }) => kind === 'lost disk' || random.chance(share)),
  };
}

/** The clusters of the cluster suite, whose old records move to a bucket with faults of its own. */
export const tiersSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'tiers',
  makeTotals: () => new ClusterTotals(NEEDED),
  drawPlan: drawTierPlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new TierLoad(world)),
  voidReason({ counts }) {
    const [name] =
      Object.entries(LEAST).find(([each, least]) => (counts.get(each) ?? 0) < least) ?? [];
    return name === undefined ? null : `there were ${counts.get(name) ?? 0} ${name}`;
  },
};
