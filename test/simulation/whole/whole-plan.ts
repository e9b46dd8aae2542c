import {
  type ClusterPlan,
  drawPlan,
  FAULT_KINDS,
  type FaultKind,
  stretched,
} from '../cluster/cluster-plan.ts';
import { SICK_KINDS, withSickNodes } from '../cluster/sick-nodes.ts';
import { withTinyBudgets } from '../cluster/tiny-budgets.ts';
import { DELETED_PARTITIONS_MAX } from './team-events.ts';
import { DELETE_DELAY_MS } from './tiering.ts';
import { DELETED_MS, RESERVE_BYTES } from './world-events.ts';

/** The load itself moves clocks and fills disks. Copies and flipped bits would mislead the scan. */
const LEFT_OUT: readonly FaultKind[] = [
  'wall clock jump',
  'full disk',
  'disk at its reserve',
  'copies apart',
  'copy beside',
  'flipped bit',
  'flipped bit before a blackout',
];
const isDrawn = (kind: FaultKind): boolean => !LEFT_OUT.includes(kind);
export const KINDS = [...FAULT_KINDS, ...SICK_KINDS].filter(isDrawn);

const SETTINGS = {
  'default.replication.factor': '3',
  'delete.topic.retention.ms': `${DELETED_MS}`,
  'delete.topic.partitions.max': `${DELETED_PARTITIONS_MAX}`,
  'schedule.partition.max.bytes': '16384',
  'log.disk.free.min.bytes': `${RESERVE_BYTES}`,
  'offsets.retention.check.interval.ms': '500',
  'offsets.topic.num.partitions': '1',
  'remote.log.manager.task.interval.ms': '250',
  'remote.storage.delete.delay.ms': `${DELETE_DELAY_MS}`,
  // An idle quorum would take most of a seed's CPU time.
  'controller.quorum.heartbeat.interval.ms': '250',
};

/** A step needs many leaders at once. So faults are fewer and further apart, and steps go on. */
export function drawWholePlan(seed: number): ClusterPlan {
  const { shape, faults } = stretched(drawPlan(seed), 1.75);
  const plan = {
    seed,
    shape: { ...shape, settings: { ...shape.settings, ...SETTINGS } },
    faults: faults.filter(({ kind }) => KINDS.includes(kind)).filter((_, at) => at % 5 === 2),
  };
  return withSickNodes(withTinyBudgets(plan), SICK_KINDS.filter(isDrawn));
}
