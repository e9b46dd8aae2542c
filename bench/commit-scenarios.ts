import { type LatencySummary, latencyMetrics } from './load/latency-summary.ts';
import type { SteadyRun } from './load/saturation.ts';
import type { Counts } from './run/counts-probe.ts';
import type { CommitScenario } from './scenario.ts';
import type { Measurement } from './system.ts';

const COSTS = ['messages_per_call', 'durable_writes_per_call', 'cpu_per_call'];

const commits = (name: string, title: string, how: Partial<CommitScenario>): CommitScenario => ({
  name: `commit-${name}`,
  group: 'commits',
  title: `${title}, 3 replicas`,
  kind: 'commits',
  modes: ['fsync'],
  systems: ['limit', 'varve'],
  nodes: 3,
  columns: ['end_to_end_p50', ...COSTS, 'end_to_end_p99'],
  recordBytes: 100,
  partitions: 12,
  batchRecords: 12,
  clients: 1,
  ratePerSecond: 0,
  ...how,
});

export const COMMIT_SCENARIOS: readonly CommitScenario[] = [
  commits('1', 'one record of 100 B after the other, to a reader', {
    partitions: 1,
    batchRecords: 1,
  }),
  commits('12', '12 records of 100 B to 12 partitions, one call after the other', {}),
  commits('10000ps', '10 events of 300 B each millisecond, to 12 partitions and 3 readers', {
    recordBytes: 300,
    batchRecords: 10,
    clients: 3,
    ratePerSecond: 1_000,
  }),
  commits('quiet', '12 records of 100 B to 12 partitions every 300 ms', {
    ratePerSecond: 1 / 0.3,
  }),
  commits('transaction', "transactions of one record of 100 B by Varve's client", {
    partitions: 1,
    batchRecords: 1,
    clients: 0,
    isTransactional: true,
    columns: ['throughput', 'ack_p50', ...COSTS],
  }),
];

/** What the load answers. `records` counts its calls. */
export interface CommitResult extends SteadyRun {
  readonly ack: LatencySummary;
  /** Missing without readers. */
  readonly endToEnd?: LatencySummary;
  /** Of the load's process, in the timed part. */
  readonly counts: Counts;
}

/** @param ofServers what each has counted in the timed part */
export function commitMeasurement(
  { records, seconds, ack, endToEnd, counts }: CommitResult,
  ofServers: readonly Counts[],
): Measurement {
  const perCall = (name: keyof Counts): number =>
    [counts, ...ofServers].reduce((sum, each) => sum + each[name], 0) / records;
  return {
    records,
    seconds,
    metrics: [
      { name: 'throughput', value: records / seconds, unit: 'calls/s' },
      { name: 'messages_per_call', value: perCall('messages'), unit: 'count' },
      { name: 'durable_writes_per_call', value: perCall('durableWrites'), unit: 'count' },
      { name: 'cpu_per_call', value: perCall('cpuUs'), unit: 'µs' },
      ...latencyMetrics('ack', ack),
      ...(endToEnd === undefined ? [] : latencyMetrics('end_to_end', endToEnd)),
    ],
  };
}
