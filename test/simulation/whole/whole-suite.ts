import {
  type ClusterPlan,
  drawPlan,
  FAULT_KINDS,
  type FaultKind,
  stretched,
} from '../cluster/cluster-plan.ts';
import { clusterSuite } from '../cluster/cluster-suite.ts';
import { ClusterTotals } from '../cluster/cluster-totals.ts';
import { type ClusterResult, runPlan } from '../cluster/run-cluster-seed.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { ALL_PAIRS } from './pairs.ts';
import { DELETED_PARTITIONS_MAX } from './team-events.ts';
import { STEPS, WholeLoad } from './whole-load.ts';
import { DELETED_MS, RESERVE_BYTES } from './world-events.ts';

/** The load itself moves clocks and fills disks. Copies and flipped bits would mislead the scan. */
const LEFT_OUT: readonly FaultKind[] = [
  'wall clock jump',
  'full disk',
  'copies apart',
  'copy beside',
  'flipped bit',
  'flipped bit before a blackout',
];
const KINDS = FAULT_KINDS.filter((kind) => !LEFT_OUT.includes(kind));

const SETTINGS = {
  'default.replication.factor': '3',
  'delete.topic.retention.ms': `${DELETED_MS}`,
  'delete.topic.partitions.max': `${DELETED_PARTITIONS_MAX}`,
  'schedule.partition.max.bytes': '16384',
  'log.disk.free.min.bytes': `${RESERVE_BYTES}`,
  'log.scrub.bytes.per.second': '0',
  'offsets.retention.check.interval.ms': '500',
  'offsets.topic.num.partitions': '1',
  // An idle quorum would take most of a seed's CPU time.
  'controller.quorum.heartbeat.interval.ms': '250',
};

/** A step needs many leaders at once. So faults are fewer and further apart, and steps go on. */
function drawWholePlan(seed: number): ClusterPlan {
  const { shape, faults } = stretched(drawPlan(seed), 1.75);
  return {
    seed,
    shape: { ...shape, rottingId: null, settings: { ...shape.settings, ...SETTINGS } },
    faults: faults.filter(({ kind }) => KINDS.includes(kind)).filter((_, at) => at % 5 === 2),
  };
}

/** The clusters of the cluster suite, used by two teams with all features, and by an operator. */
export const wholeSuite: SeedSuite<ClusterPlan, ClusterResult> = {
  ...clusterSuite,
  name: 'whole',
  worker: new URL('./seed-worker.ts', import.meta.url),
  seedsForTotals: 1_000,
  makeTotals: () => new ClusterTotals([...ALL_PAIRS, ...KINDS.map((kind) => `fault ${kind}`)]),
  drawPlan: drawWholePlan,
  runPlan: (plan, print) => runPlan(plan, print, (world) => new WholeLoad(world)),
  voidReason: ({ operations }) => (operations < STEPS ? `there were ${operations} steps` : null),
};
