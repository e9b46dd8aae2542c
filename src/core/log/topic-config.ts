import {
  type Setting,
  SettingError,
  type SettingGroup,
  setting,
} from '../../base/config/setting.ts';
import { retentionCovering } from '../../base/model/deduplication.ts';
import { COMPRESSION_ACTIVE } from '../../base/model/topic-compression.ts';
import { PRINCIPAL_SETTING } from '../../base/model/topic-kinds.ts';
import { type TopicTierConfig, topicTierSettings } from './tier-settings.ts';

/**
 * When a broker acknowledges a record. `durable`: after an fsync. `replicated`: when it is in the
 * page cache. It then survives a crash of the process, but a power cut of all replicas at once may
 * lose it.
 */
export type Durability = 'durable' | 'replicated';

export type TimestampType = 'CreateTime' | 'LogAppendTime';

/**
 * What happens to old records. `delete`: the oldest segments are deleted. `compact`: the newest
 * record of each key stays.
 */
export type CleanupPolicy = 'delete' | 'compact';

/** The settings of a topic. Names, types and defaults are Kafka's where Kafka has the setting. */
export interface TopicLogConfig extends Partial<TopicTierConfig> {
  readonly cleanupPolicy: readonly CleanupPolicy[];
  readonly compressionType: string;
  readonly durability: Durability;
  readonly maxMessageBytes: number;
  readonly messageTimestampType: TimestampType;
  readonly messageTimestampBeforeMaxMs: number;
  readonly messageTimestampAfterMaxMs: number;
  readonly minInsyncReplicas: number;
  readonly uncleanLeaderElection: boolean;
  /** -1: no limit. */
  readonly witnessWaitMs: number;
  /** -1: no limit. */
  readonly retentionMs: number;
  /** -1: no limit. */
  readonly retentionBytes: number;
  readonly segmentBytes: number;
  readonly segmentMs: number;
  readonly segmentIndexBytes: number;
  readonly indexIntervalBytes: number;
  /** A log is compacted when a larger share of it than this is not compacted yet. */
  readonly minCleanableDirtyRatio: number;
  /** How long tombstones stay after the records that they delete are gone. */
  readonly deleteRetentionMs: number;
  readonly minCompactionLagMs: number;
  readonly maxCompactionLagMs: number;
  // Only a topic has these: there is no default for all topics.
  readonly keyIndex?: KeyIndexKind;
  readonly deduplicationWindowMs?: number;
  readonly isCompressionActive?: boolean;
  readonly deletionProtection?: boolean;
  readonly hasDeadLetters?: boolean;
  readonly retentionIgnoredQueues?: readonly string[];
  readonly allowedWrites?: AllowedWrites;
  readonly hasPrincipalHeader?: boolean;
  readonly copySource?: string;
  readonly copySourceEnd?: string;
  readonly copyCutover?: string;
  readonly isIncompleteCopy?: boolean;
}

/** Whether retention deletes the records of a topic. */
export const expires = ({ cleanupPolicy, retentionMs, retentionBytes }: TopicLogConfig): boolean =>
  cleanupPolicy.includes('delete') && (retentionMs >= 0 || retentionBytes >= 0);

export type AllowedWrites = 'all' | 'appends' | 'erasures' | 'none';

export type KeyIndexKind = 'none' | 'events' | 'table' | 'lookup';

/** Whether the keys of a topic have versions, which appends can expect. */
export const hasVersions = ({ keyIndex }: TopicLogConfig): boolean =>
  keyIndex === 'events' || keyIndex === 'table';

/** Whether the topic is an event store, whose cleaner erases keys instead of compacting them. */
export const hasEvents = ({ keyIndex }: TopicLogConfig): boolean => keyIndex === 'events';

/** Whether removed records must leave all files within a known time, those of the journal too. */
export const isErasable = (config: TopicLogConfig): boolean =>
  hasVersions(config) ||
  config.hasDeadLetters === true ||
  config.maxCompactionLagMs < Number.MAX_SAFE_INTEGER;

/** The settings that have a default for all topics. */
export type TopicDefaults = Omit<TopicLogConfig, OwnSetting>;

type OwnSetting =
  | keyof TopicTierConfig
  | 'keyIndex'
  | 'deduplicationWindowMs'
  | 'isCompressionActive'
  | 'deletionProtection'
  | 'hasDeadLetters'
  | 'retentionIgnoredQueues'
  | 'allowedWrites'
  | 'hasPrincipalHeader'
  | 'copySource'
  | 'copySourceEnd'
  | 'copyCutover'
  | 'isIncompleteCopy';

/** Whether a topic is compacted. */
export const isCompacted = ({ cleanupPolicy }: Pick<TopicLogConfig, 'cleanupPolicy'>): boolean =>
  cleanupPolicy.includes('compact');

const DAY_MS = 86_400_000;
const GIB = 1024 ** 3;

/** The offset index stores positions in 32 bits. */
const MAX_SEGMENT_BYTES = 2 ** 31 - 1;

/** Turns the key of a topic setting into the key to declare. */
type KeyOf = (topicKey: string) => string;

/** Further keys for the same setting in other units, by topic key. */
type UnitKeys = { readonly [topicKey: string]: { readonly [key: string]: string } };

/** Declares the settings, with keys made by `keyOf`. */
function declare(keyOf: KeyOf, unitKeys: UnitKeys = {}): SettingGroup<TopicDefaults> {
  return {
    ...declareSegments(keyOf, unitKeys),
    ...declareCompaction(keyOf),
    cleanupPolicy: setting.list<CleanupPolicy>({
      key: keyOf('cleanup.policy'),
      default: ['delete'],
      values: ['delete', 'compact'],
      doc: '`delete`: the oldest segments are deleted by age and size. `compact`: of each key the newest record stays, and every record needs a key. With both, what is compacted is deleted later, too. With neither, all records stay.',
    }),
    compressionType: setting.oneOf({
      key: keyOf('compression.type'),
      default: 'producer',
      values: ['producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'],
      doc: 'The codec in which produced batches are stored. `producer` keeps them as they were sent. It takes effect only when it is set on a topic. The defaults of nodes have no effect, and neither has a value that was stored below `metadata.version` 7.',
    }),
    durability: setting.oneOf({
      key: keyOf('durability'),
      default: 'durable',
      values: ['durable', 'replicated'],
      doc: '`durable`: a record is acknowledged after it is fsynced. `replicated`: when it is in the page cache; it may be lost if all replicas in sync go down at once, one of them by a power cut.',
    }),
    maxMessageBytes: setting.bytes({
      key: keyOf('max.message.bytes'),
      default: 1_048_588,
      max: MAX_SEGMENT_BYTES,
      doc: 'The largest record batch, as it is stored.',
    }),
    messageTimestampType: setting.oneOf({
      key: keyOf('message.timestamp.type'),
      default: 'CreateTime',
      values: ['CreateTime', 'LogAppendTime'],
      doc: 'Whether records carry the time of their producer or the time of the append.',
    }),
    messageTimestampBeforeMaxMs: setting.ms({
      key: keyOf('message.timestamp.before.max.ms'),
      default: Number.MAX_SAFE_INTEGER,
      doc: 'How far a record’s timestamp may lie before the broker’s clock. Not looked at with LogAppendTime.',
    }),
    messageTimestampAfterMaxMs: setting.ms({
      key: keyOf('message.timestamp.after.max.ms'),
      default: 3_600_000,
      doc: 'How far a record’s timestamp may lie after the broker’s clock. Not looked at with LogAppendTime.',
    }),
    minInsyncReplicas: setting.int({
      key: keyOf('min.insync.replicas'),
      default: 2,
      min: 1,
      doc: 'How many replicas must be in sync for `acks=all`; the replication factor if that is less.',
    }),
    uncleanLeaderElection: setting.boolean({
      key: keyOf('unclean.leader.election.enable'),
      default: false,
      doc: 'Whether a replica that is behind may lead, within 10 s, when no other can. Acknowledged records that it lacks are lost. One that is empty or still being added needs `varve partition elect --unclean`.',
    }),
    witnessWaitMs: setting.ms({
      key: keyOf('witness.wait.ms'),
      default: -1,
      min: -1,
      doc: 'How long a leader that has returned from a crash waits for a witness that is out of service. After that it goes on, and nothing is lost unless its disk has lost flushed writes. -1: no limit.',
    }),
    retentionMs: setting.ms({
      key: keyOf('retention.ms'),
      default: 7 * DAY_MS,
      min: -1,
      inUnits: unitKeys['retention.ms'] ?? {},
      doc: 'Segments whose records are all older are deleted. A record counts from its timestamp, or from its arrival if that is later. -1: no limit.',
    }),
    retentionBytes: setting.bytes({
      key: keyOf('retention.bytes'),
      default: -1,
      min: -1,
      isAnyNegative: true,
      doc: 'The oldest segments of a partition are deleted while at least this much remains. -1: no limit.',
    }),
  };
}

type CompactionSettings = Pick<
  TopicLogConfig,
  'minCleanableDirtyRatio' | 'deleteRetentionMs' | 'minCompactionLagMs' | 'maxCompactionLagMs'
>;

function declareCompaction(keyOf: KeyOf): SettingGroup<CompactionSettings> {
  return {
    minCleanableDirtyRatio: setting.share({
      key: keyOf('min.cleanable.dirty.ratio'),
      default: 0.5,
      doc: 'A log is compacted when a larger share of its closed segments than this was not compacted yet.',
    }),
    deleteRetentionMs: setting.ms({
      key: keyOf('delete.retention.ms'),
      default: DAY_MS,
      doc: 'How long a tombstone (a record without a value) stays after compaction has removed what it deletes. A replica that was away for longer is copied again from the start.',
    }),
    minCompactionLagMs: setting.ms({
      key: keyOf('min.compaction.lag.ms'),
      default: 0,
      doc: 'Records younger than this are not compacted.',
    }),
    maxCompactionLagMs: setting.ms({
      key: keyOf('max.compaction.lag.ms'),
      default: Number.MAX_SAFE_INTEGER,
      min: 1,
      doc: 'A log with records older than this that were not compacted yet is compacted, whatever their share.',
    }),
  };
}

type SegmentSettings = Pick<
  TopicLogConfig,
  'segmentBytes' | 'segmentMs' | 'segmentIndexBytes' | 'indexIntervalBytes'
>;

function declareSegments(keyOf: KeyOf, unitKeys: UnitKeys): SettingGroup<SegmentSettings> {
  return {
    segmentBytes: setting.bytes({
      key: keyOf('segment.bytes'),
      default: GIB,
      min: 16 * 1024,
      max: MAX_SEGMENT_BYTES,
      doc: 'A segment that would grow beyond this is closed and a new one begun.',
    }),
    segmentMs: setting.ms({
      key: keyOf('segment.ms'),
      default: 7 * DAY_MS,
      min: 1,
      inUnits: unitKeys['segment.ms'] ?? {},
      doc: 'A segment whose first record is older is closed at the next append.',
    }),
    segmentIndexBytes: setting.bytes({
      key: keyOf('segment.index.bytes'),
      default: 10 * 1024 ** 2,
      min: 4,
      max: MAX_SEGMENT_BYTES,
      doc: 'A segment whose index reaches this size is closed at the next append.',
    }),
    indexIntervalBytes: setting.bytes({
      key: keyOf('index.interval.bytes'),
      default: 4096,
      max: MAX_SEGMENT_BYTES,
      doc: 'About one index entry is kept for so many bytes of a segment.',
    }),
  };
}

/** Broker keys that are not simply `log.` plus the topic key. */
const brokerKeys: ReadonlyMap<string, string> = new Map([
  ['compression.type', 'compression.type'],
  ['max.message.bytes', 'message.max.bytes'],
  ['min.insync.replicas', 'min.insync.replicas'],
  ['unclean.leader.election.enable', 'unclean.leader.election.enable'],
  ['witness.wait.ms', 'witness.wait.ms'],
  ['segment.ms', 'log.roll.ms'],
  ['segment.index.bytes', 'log.index.size.max.bytes'],
  ['min.cleanable.dirty.ratio', 'log.cleaner.min.cleanable.ratio'],
  ['delete.retention.ms', 'log.cleaner.delete.retention.ms'],
  ['min.compaction.lag.ms', 'log.cleaner.min.compaction.lag.ms'],
  ['max.compaction.lag.ms', 'log.cleaner.max.compaction.lag.ms'],
]);

/** Kafka's keys in server.properties, in order of precedence. */
const brokerUnitKeys: UnitKeys = {
  'retention.ms': { 'log.retention.minutes': 'm', 'log.retention.hours': 'h' },
  'segment.ms': { 'log.roll.hours': 'h' },
};

/** The settings that have no default for all topics. */
const ownTopicSettings: SettingGroup<Required<Pick<TopicLogConfig, OwnSetting>>> = {
  ...topicTierSettings,
  hasDeadLetters: setting.boolean({
    key: 'errors.deadletterqueue.group.enable',
    default: false,
    doc: 'The topic has dead letters, so brokers remove erased events from it. A queue sets this on its own topics.',
  }),
  retentionIgnoredQueues: setting.list({
    key: 'retention.ignored.queues',
    default: [],
    shape: { pattern: /^(\*|[\w.-]{1,200})$/, name: 'QUEUE or *' },
    doc: 'Retention does not wait for the unfinished jobs of these queues, and they are lost with their records. `*` stands for all queues.',
  }),
  deletionProtection: setting.boolean({
    key: 'deletion.protection',
    default: false,
    doc: 'Refuses every request to delete the topic or its records, and to delete the snapshots of an event store. Retention, compaction, erasures and redrives go on.',
  }),
  allowedWrites: setting.oneOf({
    key: 'allowed.writes',
    default: 'all',
    values: ['all', 'appends', 'erasures', 'none'],
    doc: 'What an event store or a table takes. `appends` refuses plain producers, which check no version, and is set when a store or table is created. `none` closes an event store, and `erasures` closes it to all but erase markers.',
  }),
  hasPrincipalHeader: setting.boolean({
    key: PRINCIPAL_SETTING,
    default: false,
    doc: 'An event store or a table gives each new record the header `varve-principal`, with the authenticated principal of its writer. It needs `metadata.version` 9.',
  }),
  copySource: setting.text({
    key: 'copy.source',
    default: '',
    doc: 'The id of the event store that `varve events copy` has filled this one from, or `import`. The commands set it, and it cannot get another value.',
  }),
  copySourceEnd: setting.text({
    key: 'copy.source.end',
    default: '',
    doc: 'The sum of the offsets at which the source ended when `varve events copy` finished. By it the command tells whether the source has grown since.',
  }),
  copyCutover: setting.text({
    key: 'copy.cutover',
    default: '',
    doc: 'The offsets at which the partitions of the source and of the copy ended when `varve events copy` finished. Queues and groups that have read the source continue there.',
  }),
  isIncompleteCopy: setting.boolean({
    key: 'copy.incomplete',
    default: false,
    doc: 'The event store is being filled, and refuses other writers and reads of keys. `varve events copy` and `import` set it, and remove it at their end.',
  }),
  deduplicationWindowMs: setting.ms({
    key: 'deduplication.window.ms',
    default: 0,
    doc: 'For this long after a record with a deduplication id, others with its key and id are dropped. With 0 the topic refuses ids. A window implies `key.index=lookup`, `LogAppendTime`, clean elections and at least as much retention, and rules out compaction and added partitions.',
  }),
  isCompressionActive: setting.boolean({
    key: COMPRESSION_ACTIVE,
    default: false,
    doc: 'Read-only: whether the topic’s `compression.type` is in effect.',
  }),
  keyIndex: setting.oneOf({
    key: 'key.index',
    default: 'none',
    values: ['none', 'events', 'table', 'lookup'],
    doc: 'Brokers index the records by key. `events` keeps all records of each key, and `table` the newest. Both allow appends with an expected version, and are chosen when the topic is created. `lookup` only finds the records of a key, and can be switched on and off for any other topic.',
  }),
};

export const settingsWithoutDefault: readonly Setting<unknown>[] = Object.values(ownTopicSettings);

/** The settings of a topic, with Kafka's topic keys (`retention.ms`). */
export const topicLogSettings: SettingGroup<Required<TopicLogConfig>> = {
  ...declare((key) => key),
  ...ownTopicSettings,
};

/** The defaults for topics, with the broker's keys (`log.retention.ms`). */
export const topicLogDefaultSettings: SettingGroup<TopicDefaults> = {
  ...declare((key) => brokerKeys.get(key) ?? `log.${key}`, brokerUnitKeys),
  // If brokers had different defaults, one would delete records that the other must keep.
  cleanupPolicy: setting.list<CleanupPolicy>({
    key: 'log.cleanup.policy',
    default: ['delete'],
    values: ['delete'],
    min: 1,
    doc: 'Only `delete`: a topic that is to be compacted has its own `cleanup.policy`.',
  }),
};

/**
 * The configuration of a topic: its own settings, and the broker's defaults for the rest. Unknown
 * keys are ignored.
 *
 * @param onInvalid is told of each invalid value, whose default then stays. Without it, the first
 *   one is thrown.
 */
export function topicLogConfig(
  defaults: TopicLogConfig,
  overrides: ReadonlyMap<string, string>,
  onInvalid?: (error: SettingError) => void,
): TopicLogConfig {
  const values: Record<string, unknown> = { ...defaults };
  for (const [name, declared] of Object.entries(topicLogSettings)) {
    const text = overrides.get(declared.key);
    try {
      if (text !== undefined) values[name] = declared.parse(text);
    } catch (error) {
      if (onInvalid === undefined || !(error instanceof SettingError)) throw error;
      onInvalid(error);
    }
  }
  const { deduplicationWindowMs = 0, retentionMs } = values as unknown as TopicLogConfig;
  Object.assign(values, { retentionMs: retentionCovering(deduplicationWindowMs, retentionMs) });
  return Object.freeze(values) as unknown as TopicLogConfig;
}
