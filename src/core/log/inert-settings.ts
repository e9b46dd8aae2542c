import type { AnySettingGroup } from '../../base/config/parse-settings.ts';
import { setting } from '../../base/config/setting.ts';

const FOR_EVER = Number.MAX_SAFE_INTEGER;

const NO_FLUSH = 'No effect: `durability` says when records are fsynced.';
const NO_LAG = 'No effect: a closed segment is uploaded without a delay.';
const NO_LEVEL = 'No effect: each codec runs at its default level.';

const throttledReplicas = (key: string) =>
  setting.list({
    key,
    default: [],
    shape: { pattern: /^(\*|\d+:\d+)$/, name: 'PARTITION:BROKER or *' },
    doc: 'No effect: `leader.replication.throttled.rate` of a broker limits all copies to replicas that are not in sync.',
  });

/**
 * Kafka's topic settings that change nothing here. They are checked as Kafka checks them, stored
 * and described, so that topic definitions and tools written for Kafka work.
 */
export const inertTopicSettings: AnySettingGroup = {
  gzipLevel: setting.int({
    key: 'compression.gzip.level',
    default: -1,
    min: -1,
    max: 9,
    doc: NO_LEVEL,
  }),
  lz4Level: setting.int({
    key: 'compression.lz4.level',
    default: 9,
    min: 1,
    max: 17,
    doc: NO_LEVEL,
  }),
  zstdLevel: setting.int({
    key: 'compression.zstd.level',
    default: 3,
    min: -131_072,
    max: 22,
    doc: NO_LEVEL,
  }),
  fileDeleteDelayMs: setting.ms({
    key: 'file.delete.delay.ms',
    default: 60_000,
    doc: 'No effect: the files of a deleted segment go at once.',
  }),
  flushMessages: setting.long({ key: 'flush.messages', default: FOR_EVER, min: 1, doc: NO_FLUSH }),
  flushMs: setting.ms({ key: 'flush.ms', default: FOR_EVER, doc: NO_FLUSH }),
  followerThrottledReplicas: throttledReplicas('follower.replication.throttled.replicas'),
  leaderThrottledReplicas: throttledReplicas('leader.replication.throttled.replicas'),
  maxDecompressedBytes: setting.int({
    key: 'max.decompressed.message.bytes',
    default: 2_147_483_639,
    min: 1,
    max: 2_147_483_639,
    doc: 'No effect: a broker limits the decompressed size of a batch, and not that of a record.',
  }),
  preallocate: setting.boolean({
    key: 'preallocate',
    default: false,
    doc: 'No effect: a segment grows as it is written.',
  }),
  copyLagBytes: setting.long({ key: 'remote.copy.lag.bytes', default: -1, min: -1, doc: NO_LAG }),
  copyLagMs: setting.ms({ key: 'remote.copy.lag.ms', default: 0, min: -1, doc: NO_LAG }),
  segmentJitterMs: setting.ms({
    key: 'segment.jitter.ms',
    default: 0,
    doc: 'No effect: a segment is closed when `segment.ms` says so.',
  }),
};

const inertKeys: ReadonlySet<string> = new Set(
  Object.values(inertTopicSettings).map(({ key }) => key),
);

/** Whether a setting of a topic is only stored. */
export const hasNoEffect = (key: string, value: string, isCompressionActive = false): boolean =>
  inertKeys.has(key) ||
  (key === 'compression.type' && value !== 'producer' && !isCompressionActive);
