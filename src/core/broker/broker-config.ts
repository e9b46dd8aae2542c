import { type SettingGroup, setting } from '../../base/config/setting.ts';
import { copyRateSetting } from '../replication/dynamic-settings.ts';

/** Limits and defaults of the use cases. */
export interface BrokerConfig {
  readonly requestMemoryBytes: number;
  readonly keyCacheBytes: number;
  readonly fetchSessionsMax: number;
  readonly fetchSessionPartitionsMax: number;
  readonly deleteTopicEnabled: boolean;
  readonly deletedRetentionMs: number;
  readonly deletedPartitionsMax: number;
  readonly heartbeatIntervalMs: number;
  readonly replicaLagMaxMs: number;
  readonly copyBytesPerSecond: number;
  readonly meteredPartitionsMax: number;
  readonly replicaSelector: (typeof REPLICA_SELECTORS)[number];
  readonly scheduleMemoryBytes: number;
  readonly schedulePartitionBytes: number;
  readonly transactionMaxTimeoutMs: number;
  readonly transactionalIdExpirationMs: number;
}

/** Kafka's settings name the selector by its class, so the full class name is valid, too. */
const REPLICA_SELECTORS = [
  'leader',
  'RackAwareReplicaSelector',
  'org.apache.kafka.common.replica.RackAwareReplicaSelector',
] as const;

export const brokerSettings: SettingGroup<BrokerConfig> = {
  requestMemoryBytes: setting.bytes({
    key: 'queued.max.request.bytes',
    default: 384 * 1024 * 1024,
    min: 1024 * 1024,
    doc: 'What all requests and responses may take in memory at a time: arriving, being worked on, waiting to be sent, and 16 KiB for each call that is open. Above three quarters of it, the broker refuses produce requests with BROKER_OVERLOADED, and above seven eighths it ends streams that send more. Unread requests may take half, and unread responses five eighths; beyond that, the program with most of them loses its oldest call. It should hold three requests of the largest size.',
  }),
  keyCacheBytes: setting.bytes({
    key: 'key.cache.bytes',
    default: 32 * 1024 * 1024,
    min: 0,
    doc: 'Memory for the records that reads by key have needed lately.',
  }),
  fetchSessionsMax: setting.int({
    key: 'max.incremental.fetch.session.cache.slots',
    default: 1_000,
    min: 0,
    doc: 'The most fetch sessions of Kafka clients at this broker; 0 for none. At the limit, the user with the most sessions loses one or gets no more. A client without a session names all its partitions in every fetch.',
  }),
  fetchSessionPartitionsMax: setting.int({
    key: 'max.incremental.fetch.session.cache.partitions',
    default: 200_000,
    min: 1,
    doc: 'The most partitions in all fetch sessions together. At the limit, the user with the most partitions loses a session or gets no more.',
  }),
  deleteTopicEnabled: setting.boolean({
    key: 'delete.topic.enable',
    default: true,
    doc: 'Whether topics can be deleted.',
  }),
  deletedRetentionMs: setting.ms({
    key: 'delete.topic.retention.ms',
    default: 24 * 60 * 60_000,
    min: 0,
    max: 366 * 24 * 60 * 60_000,
    doc: 'How long a deleted topic can be undeleted. 0 removes its records at once. The value of the broker that takes the request counts. A disk that runs short ends this time early.',
  }),
  deletedPartitionsMax: setting.int({
    key: 'delete.topic.partitions.max',
    default: 5_000,
    min: 1,
    doc: 'The most partitions that all deleted topics of the cluster may have together. Beyond it topics of the user who has deleted the most are purged, but never those of the latest request.',
  }),
  heartbeatIntervalMs: setting.ms({
    key: 'broker.heartbeat.interval.ms',
    default: 300,
    min: 10,
    max: 2 ** 31 - 1,
    doc: 'How often a broker sends a heartbeat to the active controller, in a cluster of several nodes.',
  }),
  replicaLagMaxMs: setting.ms({
    key: 'replica.lag.time.max.ms',
    default: 10_000,
    min: 1_000,
    max: 2 ** 31 - 1,
    doc: 'A replica that has not caught up with its leader for this long is no longer in sync: acknowledgements do not wait for it.',
  }),
  copyBytesPerSecond: copyRateSetting,
  meteredPartitionsMax: setting.int({
    key: 'metrics.partitions.max',
    default: 1_000,
    min: 0,
    doc: 'How many partitions, and how many topics, have metrics of their own on this broker. The rest are added up under the label `(other)`.',
  }),
  transactionMaxTimeoutMs: setting.ms({
    key: 'transaction.max.timeout.ms',
    default: 900_000,
    min: 1,
    max: 2 ** 31 - 1,
    doc: 'The longest timeout that a producer may ask for its transactions. An open transaction holds back the readers of committed records.',
  }),
  transactionalIdExpirationMs: setting.ms({
    key: 'transactional.id.expiration.ms',
    default: 7 * 24 * 3_600_000,
    min: 1_000,
    doc: 'The coordinator forgets a transactional id that has had no transaction for this long.',
  }),
  replicaSelector: setting.oneOf({
    key: 'replica.selector.class',
    default: 'leader',
    values: REPLICA_SELECTORS,
    doc: 'Who serves readers: the `leader` of a partition, or a replica that is in sync and in the rack of the reader, if the reader says where it is (`client.rack`, `rack`) and the leader is elsewhere. The same on all nodes; a node without it serves what it leads.',
  }),
  scheduleMemoryBytes: setting.bytes({
    key: 'schedule.memory.bytes',
    default: 48 * 1024 * 1024,
    min: 16 * 1024,
    max: 256 * 1024 * 1024,
    doc: 'The memory for the scheduled records that are due next. A broker reads later ones back from `__scheduled`, so it reads less with more memory. It uses up to 16 MiB for each partition of that topic that it leads.',
  }),
  schedulePartitionBytes: setting.bytes({
    key: 'schedule.partition.max.bytes',
    default: 1024 * 1024 * 1024,
    min: 1024,
    doc: 'How much may wait in one partition of `__scheduled`, where a record counts at least 512 bytes. Beyond it `schedule` fails with SCHEDULES_FULL, except for topics that have little of it: they share half as much again. It bounds the time that a new leader needs before it delivers, and its memory, which is up to 7 % of this.',
  }),
};
