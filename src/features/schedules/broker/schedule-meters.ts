import {
  type Counter,
  type Histogram,
  type Metrics,
  readGauge,
} from '../../../base/telemetry/metrics.ts';

export interface ScheduleMeters {
  readonly delivered: Counter;
  readonly dropped: Counter;
  readonly postponed: Counter;
  readonly lateness: Histogram;
  readonly scans: Counter;
  readonly refillBytes: Counter;
}

/** @param shards those that this broker leads */
export function scheduleMeters(
  metrics: Metrics,
  shards: () => readonly { readonly waiting: number; readonly overdueMs: number }[],
): ScheduleMeters {
  readGauge(
    metrics,
    'varve_schedule_waiting_records',
    'The scheduled records that wait in the partitions of __scheduled that this broker leads.',
    () => shards().reduce((sum, { waiting }) => sum + waiting, 0),
  );
  readGauge(
    metrics,
    'varve_schedule_overdue_seconds',
    'For how long the oldest scheduled record that has not arrived has been due.',
    () => Math.max(0, ...shards().map(({ overdueMs }) => overdueMs)) / 1000,
  );
  const outcomes = metrics.counter(
    'varve_schedule_records_total',
    'What became of due records: delivered, dropped as their topic was deleted, or postponed as it refuses them.',
    ['outcome'],
  );
  const lateness = metrics.histogram(
    'varve_schedule_lateness_seconds',
    'For each batch of scheduled records, the time from when its first was due until it was safe in its topic.',
  );
  const scans = metrics.counter(
    'varve_schedule_scans_total',
    'How often all of a partition of __scheduled was read, which each new leader does once.',
  );
  const refillBytes = metrics.counter(
    'varve_schedule_refill_bytes_total',
    'The bytes of __scheduled that were read for the records that are due next.',
  );
  return {
    delivered: outcomes.labels('delivered'),
    dropped: outcomes.labels('dropped'),
    postponed: outcomes.labels('postponed'),
    lateness: lateness.labels(),
    scans: scans.labels(),
    refillBytes: refillBytes.labels(),
  };
}
