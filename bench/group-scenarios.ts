import type { GroupScenario } from './scenario.ts';
import { type Measurement, type Metric, median, throughput } from './system.ts';

const common = {
  group: 'groups',
  kind: 'group',
  modes: ['default'],
  recordBytes: 100,
  partitions: 1,
} as const;

export const GROUP_SCENARIOS: readonly GroupScenario[] = [
  {
    ...common,
    name: 'group-member',
    title: 'a new group to its first record, and commits of 16 groups that wait for each',
    work: 'member',
    systems: ['varve', 'kafka', 'kafka-modern', 'nats'],
    columns: ['first_record', 'commits', 'first_group'],
    chartedColumns: 2,
    records: 500_000,
    clients: 16,
  },
  {
    ...common,
    name: 'group-assignment',
    title: '100 members start and share 1,000 partitions',
    work: 'assignment',
    systems: ['varve', 'kafka', 'kafka-modern'],
    columns: ['assigned'],
    records: 1,
    partitions: 1_000,
    clients: 100,
  },
  {
    ...common,
    name: 'replay',
    title: 'replay 10 million records of 100 B from the disk',
    work: 'replay',
    systems: ['varve', 'kafka', 'nats'],
    columns: ['throughput', 'bandwidth'],
    records: 10_000_000,
    clients: 1,
  },
];

/** What the load of a group scenario answers. */
export interface GroupResult {
  readonly records: number;
  readonly seconds: number;
  /** Only of the work `member`. */
  readonly firstRecordMs?: readonly number[];
}

export function groupMeasurement(
  { work, recordBytes }: GroupScenario,
  { records, seconds, firstRecordMs = [] }: GroupResult,
): Measurement {
  if (work === 'replay') return throughput(records, recordBytes, seconds);
  const metrics: Metric[] =
    work === 'assignment'
      ? [{ name: 'assigned', value: seconds * 1_000, unit: 'ms' }]
      : [
          { name: 'first_group', value: firstRecordMs[0]!, unit: 'ms' },
          { name: 'first_record', value: median(firstRecordMs.slice(1)), unit: 'ms' },
          { name: 'commits', value: records / seconds, unit: 'commits/s' },
        ];
  return { records, seconds, metrics };
}
