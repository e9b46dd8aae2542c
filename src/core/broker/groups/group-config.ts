import { type SettingGroup, setting } from '../../../base/config/setting.ts';

/** Limits and defaults of consumer groups. */
export interface GroupConfig {
  readonly minSessionTimeoutMs: number;
  readonly maxSessionTimeoutMs: number;
  readonly initialRebalanceDelayMs: number;
  readonly maxSize: number;
  readonly modernSessionTimeoutMs: number;
  readonly modernHeartbeatMs: number;
  readonly offsetsPartitions: number;
  readonly offsetsReplicationFactor: number;
  readonly offsetsSegmentBytes: number;
  readonly maxMetadataBytes: number;
  readonly commitTimeoutMs: number;
  /** 0 if the operator has set none. */
  readonly retentionMinutes: number;
  readonly maxIdleGroups: number;
  readonly retentionCheckMs: number;
  readonly lagIntervalMs: number;
  readonly lagMaxSeries: number;
}

const MAX_TIMER_MS = 2 ** 31 - 1;

export const groupSettings: SettingGroup<GroupConfig> = {
  minSessionTimeoutMs: setting.ms({
    key: 'group.min.session.timeout.ms',
    default: 1_000,
    min: 1,
    max: MAX_TIMER_MS,
    doc: 'The shortest session timeout that a member of a consumer group may ask for.',
  }),
  maxSessionTimeoutMs: setting.ms({
    key: 'group.max.session.timeout.ms',
    default: 1_800_000,
    min: 1,
    max: MAX_TIMER_MS,
    doc: 'The longest session timeout that a member of a consumer group may ask for.',
  }),
  initialRebalanceDelayMs: setting.ms({
    key: 'group.initial.rebalance.delay.ms',
    default: 0,
    max: MAX_TIMER_MS,
    doc: 'How long a consumer group that was empty waits for more members before it shares out partitions. Each new member restarts the wait.',
  }),
  maxSize: setting.int({
    key: 'group.max.size',
    default: 10_000,
    min: 1,
    doc: 'Most members of a consumer group.',
  }),
  modernSessionTimeoutMs: setting.ms({
    key: 'group.consumer.session.timeout.ms',
    default: 45_000,
    min: 1,
    max: MAX_TIMER_MS,
    doc: 'How long a member of a consumer group by the newer protocol (KIP-848) may be silent.',
  }),
  modernHeartbeatMs: setting.ms({
    key: 'group.consumer.heartbeat.interval.ms',
    default: 5_000,
    min: 1,
    max: MAX_TIMER_MS,
    doc: 'How often members of a consumer group send a heartbeat under the newer protocol (KIP-848). The response brings changes of their partitions.',
  }),
  lagIntervalMs: setting.ms({
    key: 'group.lag.interval.ms',
    default: 15_000,
    min: 100,
    max: MAX_TIMER_MS,
    doc: 'How often a broker measures `varve_group_lag` for the groups that it coordinates.',
  }),
  lagMaxSeries: setting.int({
    key: 'group.lag.max.series',
    default: 1_000,
    min: 0,
    max: 100_000,
    doc: 'Most series of `varve_group_lag` on a broker. It shows the largest lags. 0 turns the measurement off.',
  }),
  offsetsPartitions: setting.int({
    key: 'offsets.topic.num.partitions',
    default: 50,
    min: 1,
    max: 10_000,
    doc: 'Partitions of the topic `__consumer_offsets`, which keeps the groups. It is created when the first group comes. Its partitions must not change afterwards. `__transaction_state` gets as many, but 12 at most.',
  }),
  offsetsReplicationFactor: setting.int({
    key: 'offsets.topic.replication.factor',
    default: -1,
    min: -1,
    max: 32_767,
    doc: 'Replicas of the topics `__consumer_offsets` and `__transaction_state`. -1: as other topics have.',
  }),
  offsetsSegmentBytes: setting.bytes({
    key: 'offsets.topic.segment.bytes',
    default: 16 * 1024 * 1024,
    min: 16 * 1024,
    max: 2 ** 31 - 1,
    doc: 'Size of the segments of `__consumer_offsets`. Smaller ones are compacted earlier, which makes the start of a coordinator faster.',
  }),
  maxMetadataBytes: setting.bytes({
    key: 'offset.metadata.max.bytes',
    default: 4096,
    doc: 'The longest text that a member can store with an offset.',
  }),
  commitTimeoutMs: setting.ms({
    key: 'offsets.commit.timeout.ms',
    default: 5_000,
    min: 1,
    max: MAX_TIMER_MS,
    doc: 'How long a commit of offsets waits for the replicas of `__consumer_offsets`, and a step of a transaction for those of `__transaction_state`. It may take up to twice as long.',
  }),
  retentionMinutes: setting.int({
    key: 'offsets.retention.minutes',
    default: 0,
    doc: 'How long the offsets of a consumer group stay after its last member has gone, or it no longer reads the topic. 0: they stay while their topic exists.',
  }),
  maxIdleGroups: setting.int({
    key: 'offsets.idle.groups.max',
    default: 1_000,
    doc: 'How many groups in each partition of `__consumer_offsets` keep offsets that they have not used for 7 days. Beyond it the oldest groups of the topic with the most lose them, a day after a warning.',
  }),
  retentionCheckMs: setting.ms({
    key: 'offsets.retention.check.interval.ms',
    default: 600_000,
    min: 1,
    max: MAX_TIMER_MS,
    doc: 'How often a broker looks for offsets that are too old.',
  }),
};
