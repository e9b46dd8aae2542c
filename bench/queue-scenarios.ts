import { type LatencySummary, latencyMetrics } from './load/latency-summary.ts';
import type { SteadyRun } from './load/saturation.ts';
import type { QueueScenario } from './scenario.ts';
import type { Measurement } from './system.ts';

export const QUEUE_SCENARIOS: readonly QueueScenario[] = [1, 100].map((clients) => ({
  name: `queue-${clients}`,
  group: 'queue',
  title: `jobs of 100 B, sent, handled and acknowledged by ${clients === 1 ? 'one worker' : `${clients} workers`}`,
  kind: 'queue',
  modes: ['fsync'],
  systems: ['varve', 'kafka', 'nats', 'rabbitmq', 'bullmq'],
  columns: ['throughput', 'to_handler_p50', 'to_handler_p99', 'client_cpu', 'server_cpu'],
  chartedColumns: 2,
  recordBytes: 100,
  partitions: 1,
  clients,
  outstandingRecords: 10_000,
  batchRecords: 500,
  ratePerSecond: 500,
}));

/**
 * What the load of a queue scenario answers. `records` and `seconds` are those of its part at full
 * speed.
 */
export interface QueueResult extends SteadyRun {
  readonly toHandler: LatencySummary;
}

export const queueMeasurement = ({ records, seconds, toHandler }: QueueResult): Measurement => ({
  records,
  seconds,
  metrics: [
    { name: 'throughput', value: records / seconds, unit: 'jobs/s' },
    ...latencyMetrics('to_handler', toHandler),
  ],
});
