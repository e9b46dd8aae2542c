import { type LatencySummary, latencyMetrics } from './load/latency-summary.ts';
import type { SteadyRun } from './load/saturation.ts';
import type { TransactionScenario } from './scenario.ts';
import type { Measurement, Metric } from './system.ts';

const common = {
  group: 'transactions',
  kind: 'transactions',
  nodes: 3,
  recordBytes: 100,
  clients: 1,
  modes: ['fsync', 'no-fsync'],
  systems: ['varve-kafka', 'kafka'],
  modeOf: { 'varve-kafka': 'fsync', kafka: 'no-fsync' },
} as const;

export const TRANSACTION_SCENARIOS: readonly TransactionScenario[] = [
  ...[1, 16].map((clients) => ({
    ...common,
    name: `transactions-c${clients}`,
    clients,
    partitions: 1,
    work: 'single-transactions' as const,
    title: `transactions of one record of 100 B, ${clients === 1 ? 'one producer' : `${clients} producers`}, 3 replicas`,
    columns: ['throughput', 'transaction_p50', 'transaction_p99', 'client_cpu', 'server_cpu'],
  })),
  {
    ...common,
    name: 'transactions-100ms',
    work: 'timed-transactions',
    partitions: 1,
    title: 'produce 100 B in transactions of 100 ms and without, 3 replicas',
    columns: ['throughput', 'plain_throughput'],
    chartedColumns: 2,
  },
  {
    ...common,
    name: 'transactions-failover',
    work: 'transaction-failover',
    partitions: 3,
    title: 'longest time without a commit when the coordinator gets kill -9, 3 replicas',
    columns: ['pause'],
  },
];

/**
 * What the load answers. `records` are the commits, or for `timed-transactions` the records in
 * them.
 */
export interface TransactionResult extends SteadyRun {
  readonly transaction: LatencySummary;
  readonly plainPerSecond: number;
}

export function transactionMeasurement(
  { work }: TransactionScenario,
  { records, seconds, transaction, plainPerSecond }: TransactionResult,
): Measurement {
  const measured = (...metrics: Metric[]): Measurement => ({ records, seconds, metrics });
  const rate = { name: 'throughput', value: records / seconds };
  switch (work) {
    case 'single-transactions':
      return measured(
        { ...rate, unit: 'commits/s' },
        ...latencyMetrics('transaction', transaction),
      );
    case 'timed-transactions':
      return measured(
        { ...rate, unit: 'records/s' },
        { name: 'plain_throughput', value: plainPerSecond, unit: 'records/s' },
      );
    case 'transaction-failover':
      return measured({ name: 'pause', value: transaction.max, unit: 'ms' });
  }
}
