import { type SettingGroup, setting } from '../../base/config/setting.ts';
import type { AccessConfig } from '../access/access-config.ts';
import { type RepairConfig, repairSettings } from './repair/repair-config.ts';

export interface ControllerConfig extends RepairConfig {
  readonly defaultPartitions: number;
  readonly defaultReplicationFactor: number;
  readonly maxPartitionsPerTopic: number;
  readonly sessionTimeoutMs: number;
  readonly balanceIntervalMs: number;
  readonly degradedLatencyMs: number;
  readonly degradedDetectionMs: number;
  readonly degradedRecoveryMs: number;
  /** Detected, not configured. Topics are folders, so names must then differ in more than case. */
  readonly diskIgnoresCase?: boolean;
  /** This node's budget for state. Without it, no topic or queue is refused for memory. */
  readonly stateHeapBytes?: number;
  /** Missing if the controller works on a stopped node. */
  readonly access?: AccessConfig;
}

export const controllerSettings: SettingGroup<
  Omit<ControllerConfig, 'diskIgnoresCase' | 'stateHeapBytes' | 'access'>
> = {
  ...repairSettings,
  defaultPartitions: setting.int({
    key: 'num.partitions',
    default: 1,
    min: 1,
    doc: 'Partitions of a new topic when the request does not say.',
  }),
  defaultReplicationFactor: setting.int({
    key: 'default.replication.factor',
    default: 3,
    min: 1,
    max: 32_767,
    doc: 'Copies of each partition of a new topic when the request does not say; fewer if the cluster has fewer nodes.',
  }),
  maxPartitionsPerTopic: setting.int({
    key: 'max.partitions.per.topic',
    default: 10_000,
    min: 1,
    max: 10_000,
    doc: 'The most partitions that a topic can have.',
  }),
  sessionTimeoutMs: setting.ms({
    key: 'broker.session.timeout.ms',
    default: 1_500,
    min: 100,
    max: 2 ** 31 - 1,
    doc: 'The active controller fences a broker after this long without a heartbeat. The broker then leads nothing until its next heartbeat. Use several times broker.heartbeat.interval.ms. It grows up to four times while nodes wait for the CPU.',
  }),
  degradedLatencyMs: setting.ms({
    key: 'broker.degraded.latency.ms',
    default: 200,
    min: 2,
    max: 2 ** 31 - 1,
    doc: 'A disk is slow if a small durable write takes longer than this, and five times as long as on the other brokers.',
  }),
  degradedDetectionMs: setting.ms({
    key: 'broker.degraded.detection.ms',
    default: 6_000,
    min: 100,
    max: 2 ** 31 - 1,
    doc: 'A broker whose disk has been slow for this long is degraded: others lead its partitions, and acknowledgements do not wait for it.',
  }),
  degradedRecoveryMs: setting.ms({
    key: 'broker.degraded.recovery.ms',
    default: 60_000,
    min: 100,
    max: 600_000,
    doc: 'A broker stays degraded until its disk has been healthy for this long. Each relapse doubles the time, up to 10 minutes.',
  }),
  balanceIntervalMs: setting.ms({
    key: 'leader.imbalance.check.interval.ms',
    default: 10_000,
    min: 100,
    max: 2 ** 31 - 1,
    doc: 'How often the controller gives partitions back to their preferred leader, the first of their replicas.',
  }),
};
