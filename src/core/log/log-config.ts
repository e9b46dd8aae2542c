import { type SettingGroup, setting } from '../../base/config/setting.ts';
import { MAX_DECOMPRESSED_BYTES } from '../records/record-times.ts';

/** Settings of a broker for all logs of its data directory. */
export interface LogConfig {
  readonly retentionCheckIntervalMs: number;
  readonly checkpointIntervalMs: number;
  readonly tailCacheBytes: number;
  readonly unwrittenMaxBytes: number;
  readonly decompressedMaxBytes: number;
  readonly diskFreeMinBytes: number;
  readonly flushStallMs: number;
  readonly journalBytes: number;
  readonly journalCommitMaxBytes: number;
  readonly recoveryThreads: number;
  readonly openSegmentsMax: number;
  readonly openWritersMax: number;
  readonly scrubIntervalMs: number;
  readonly scrubBytesPerSecond: number;
  readonly producerIdExpirationMs: number;
  readonly keyMemtableEntries: number;
  readonly producerIdsMax: number;
  readonly producerSnapshotBytes: number;
  readonly cleanerDedupeBufferBytes: number;
  readonly cleanerBytesPerSecond: number;
  readonly cleanerBackoffMs: number;
}

const MIB = 1024 ** 2;

export const logSettings: SettingGroup<LogConfig> = {
  retentionCheckIntervalMs: setting.ms({
    key: 'log.retention.check.interval.ms',
    default: 300_000,
    min: 1,
    doc: 'How often the broker looks for segments that retention may delete. It also looks within 30 s after it has begun to lead a partition.',
  }),
  checkpointIntervalMs: setting.ms({
    key: 'log.marks.interval.ms',
    default: 1000,
    min: 1,
    doc: 'How often the broker writes a checkpoint of what is durable, if that has changed. After an unclean stop it checks only the bytes after the checkpoint.',
  }),
  tailCacheBytes: setting.bytes({
    key: 'log.tail.cache.bytes',
    default: 64 * MIB,
    doc: 'Newest batches of all partitions together that are kept in memory for readers that lag. Otherwise the broker keeps about 8 MiB. One partition keeps at most 1,024 appends.',
  }),
  unwrittenMaxBytes: setting.bytes({
    key: 'log.unwritten.max.bytes',
    default: 256 * MIB,
    min: 1,
    doc: 'Appended batches of all partitions together that may wait to be written; more are answered BROKER_OVERLOADED.',
  }),
  decompressedMaxBytes: setting.bytes({
    key: 'log.decompressed.max.bytes',
    default: MAX_DECOMPRESSED_BYTES,
    min: MIB,
    max: MAX_DECOMPRESSED_BYTES,
    doc: 'The most that the records of a produced batch may take once they are decompressed; a larger one is answered MESSAGE_TOO_LARGE. Stored batches stay readable when it is lowered.',
  }),
  diskFreeMinBytes: setting.bytes({
    key: 'log.disk.free.min.bytes',
    default: -1,
    min: -1,
    doc: 'Space of the disk that is kept for the metadata and for writes that free space. With less, records are answered DISK_FULL until there is more. -1: a twentieth of the disk, at most 1 GiB.',
  }),
  flushStallMs: setting.ms({
    key: 'log.flush.stall.ms',
    default: 10_000,
    min: 1,
    doc: 'A round of writes and fsyncs of a log that takes longer is reported in the log, and the broker leaves service until the disk answers, if others can take over.',
  }),
  journalBytes: setting.bytes({
    key: 'log.journal.bytes',
    default: 64 * MIB,
    min: 1,
    doc: 'Largest size of the commit journal, which makes the small commits of all partitions durable with one write. This much may be held in memory, and replayed at the start after an unclean stop. A disk with less than twice this beyond its reserve is used without the journal.',
  }),
  journalCommitMaxBytes: setting.bytes({
    key: 'log.journal.commit.max.bytes',
    default: 128 * 1024,
    doc: 'A partition with at most this much to make durable uses the commit journal, and its own file gets the bytes about 5 s later. With more it fsyncs its own file. 0 switches the journal off.',
  }),
  recoveryThreads: setting.int({
    key: 'num.recovery.threads.per.data.dir',
    default: 2,
    min: 1,
    doc: 'How many logs are opened at a time at start.',
  }),
  openSegmentsMax: setting.int({
    key: 'log.open.segments.max',
    default: 128,
    min: 0,
    doc: 'How many segments are kept open for reading, each with a file handle and its indexes. One more is kept for each partition, up to log.open.writers.max. One that nobody reads between two checks of retention is closed.',
  }),
  openWritersMax: setting.int({
    key: 'log.open.writers.max',
    default: 2048,
    min: 1,
    doc: 'How many partitions keep the file of their active segment open for writing; more are closed and opened again at their next write. Fewer if the process may not open that many files and serve connections besides.',
  }),
  scrubIntervalMs: setting.ms({
    key: 'log.scrub.interval.ms',
    default: 7 * 86_400_000,
    min: 1,
    doc: 'How often all that is durable is read and checked in the background, so that rot is found in time; longer if the rate does not allow it.',
  }),
  scrubBytesPerSecond: setting.bytes({
    key: 'log.scrub.bytes.per.second',
    default: 4 * MIB,
    doc: 'Most bytes that the scrubber reads in a second (see log.scrub.interval.ms); 0 switches it off.',
  }),
  producerIdExpirationMs: setting.ms({
    key: 'producer.id.expiration.ms',
    default: 86_400_000,
    min: 1,
    doc: 'A partition forgets an idempotent producer that has appended nothing for so long.',
  }),
  keyMemtableEntries: setting.int({
    key: 'log.key.index.memtable.entries',
    default: 65_536,
    min: 1,
    max: 1_048_576,
    doc: 'How many entries the key index of a partition collects in memory before it writes them to a file. Each takes up to 72 bytes, and a restart reads their records again. It writes them earlier when state.off.heap.bytes is used up.',
  }),
  producerIdsMax: setting.int({
    key: 'log.producer.ids.max',
    default: 100_000,
    min: 1,
    doc: 'A partition with more idempotent producers than this forgets those that were idle longest, but none that has appended within 10 minutes. Only a lack of memory (state.heap.bytes) refuses new producers.',
  }),
  producerSnapshotBytes: setting.bytes({
    key: 'log.producer.snapshot.bytes',
    default: 64 * MIB,
    min: 1,
    doc: 'After so many appended bytes, or 65,536 batches, the producers of a partition are saved, so that after a crash little more than this is read for them.',
  }),
  cleanerDedupeBufferBytes: setting.bytes({
    key: 'log.cleaner.dedupe.buffer.size',
    default: 128 * MIB,
    min: 1024,
    max: 4 * 1024 * MIB,
    doc: 'The most memory for the keys of a log that is being compacted; each takes about 27 bytes. A log with more keys is compacted in several passes.',
  }),
  cleanerBytesPerSecond: setting.bytes({
    key: 'log.cleaner.io.max.bytes.per.second',
    default: 16 * MIB,
    min: 1024,
    doc: 'How much compaction reads and writes in a second, at most.',
  }),
  cleanerBackoffMs: setting.ms({
    key: 'log.cleaner.backoff.ms',
    default: 15_000,
    min: 1,
    doc: 'How long the broker waits before it looks again for logs to compact, after it found none.',
  }),
};
