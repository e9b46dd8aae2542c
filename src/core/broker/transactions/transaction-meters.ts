import { type Counter, type Metrics, readGauge } from '../../../base/telemetry/metrics.ts';

export interface MeteredShard {
  readonly ongoingCount: number;
  readonly endingCount: number;
}

export interface TransactionMeters {
  /** A shard is in here while this broker coordinates it. */
  readonly shards: Set<MeteredShard>;
  readonly committed: Counter;
  readonly aborted: Counter;
  readonly timedOut: Counter;
}

/** No metric has an id or a partition as a label: there may be very many. */
export function transactionMeters(
  metrics: Metrics,
  maxTimeoutMs: () => number,
  oldestOpenMs: () => number,
): TransactionMeters {
  const shards = new Set<MeteredShard>();
  const sumOf = (count: keyof MeteredShard): number =>
    [...shards].reduce((sum, shard) => sum + shard[count], 0);
  readGauge(
    metrics,
    'varve_transaction_oldest_open_seconds',
    'The age of the oldest transaction without a marker in the partitions that this broker leads.',
    () => oldestOpenMs() / 1000,
  );
  readGauge(
    metrics,
    'varve_transaction_max_timeout_seconds',
    'The setting transaction.max.timeout.ms. No transaction should be open for longer.',
    () => maxTimeoutMs() / 1000,
  );
  readGauge(
    metrics,
    'varve_transaction_open',
    'The transactions that this broker coordinates, and whose outcome is not decided.',
    () => sumOf('ongoingCount'),
  );
  readGauge(
    metrics,
    'varve_transaction_ending',
    'The transactions that this broker coordinates, whose outcome is decided, and whose markers are not all written.',
    () => sumOf('endingCount'),
  );
  const outcomes = metrics.counter(
    'varve_transaction_ends_total',
    'The outcomes that this broker has decided as a coordinator: committed, aborted or timed_out.',
    ['outcome'],
  );
  return {
    shards,
    committed: outcomes.labels('committed'),
    aborted: outcomes.labels('aborted'),
    timedOut: outcomes.labels('timed_out'),
  };
}
