import { readGauge } from '../../base/telemetry/metrics.ts';
import type { TierDeps } from './tier-deps.ts';
import type { TieredReplica } from './tiered-replica.ts';

export interface TierReadings {
  replicas(): TieredReplica[];
  cachedBytes(): number;
  isBlocked(): boolean;
}

export function meterTiers(
  { metrics, clock }: TierDeps,
  { replicas, cachedBytes, isBlocked }: TierReadings,
): void {
  const gauge = readGauge.bind(null, metrics);
  const led = (): TieredReplica[] => replicas().filter(({ leader }) => leader?.isLed);
  gauge(
    'varve_tier_blocked',
    '1 while this node has work in the bucket, and cannot reach it or does not own it.',
    isBlocked,
  );
  gauge('varve_tier_cache_bytes', 'Memory that holds what was read from the bucket.', cachedBytes);
  gauge(
    'varve_tier_remote_bytes',
    'Size of the uploaded records of the partitions that this broker leads.',
    () => led().reduce((sum, { pointer }) => sum + (pointer?.bytes ?? 0), 0),
  );
  gauge(
    'varve_tier_backlog_bytes',
    'Size of the closed segments that this broker has yet to upload.',
    () => led().reduce((sum, { leader }) => sum + leader!.backlogBytes, 0),
  );
  gauge('varve_tier_upload_lag_seconds', 'How long the oldest of those segments has waited.', () =>
    led().reduce((max, { leader }) => Math.max(max, leader!.lagMs / 1000), 0),
  );
  gauge(
    'varve_tier_failing_partitions',
    'Replicas whose last upload, eviction, erasure or sweep has failed.',
    () => replicas().filter(({ problems }) => problems.length > 0).length,
  );
  gauge(
    'varve_tier_expiry_timestamp_seconds',
    'The earliest known time at which a lifecycle rule deletes retained records; 0 for none.',
    () => {
      const times = replicas().flatMap(({ expiry }) => expiry.found?.atMs ?? []);
      return times.reduce((min, atMs) => Math.min(min, atMs), times[0] ?? 0) / 1000;
    },
  );
  gauge(
    'varve_tier_overdue_erasures',
    'Led partitions whose objects have events that were erased more than max.compaction.lag.ms ago.',
    () =>
      led().filter(
        ({
          pointer,
          partition: {
            log: { config },
          },
        }) =>
          pointer?.erasureSinceMs &&
          clock.wallMs() - pointer.erasureSinceMs >
            Math.max(config.maxCompactionLagMs, config.minCompactionLagMs),
      ).length,
  );
}
