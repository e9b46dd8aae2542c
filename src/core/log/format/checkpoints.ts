import { type ByteReader, corruptIfBroken } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import {
  type Offset,
  offset,
  partitionName,
  type TopicId,
  type TopicPartition,
  topicId,
} from '../../../base/model/ids.ts';
import type { Arrivals } from '../arrivals.ts';
import { decodeChecked, encodeChecked } from './checked-file.ts';
import type { JournalPoint } from './journal-format.ts';
import { decodeEpochStart, decodeEpochs, type EpochStart, encodeEpochs } from './leader-epochs.ts';

/** Everything of a log before this point is durable. */
export interface DurablePoint {
  /** Exclusive. */
  readonly endOffset: Offset;
  /** The segment that contains the point, and the byte position in its file. */
  readonly segmentBase: Offset;
  readonly position: number;
}

export function isBeyond(point: DurablePoint, other: DurablePoint): boolean {
  if (point.endOffset !== other.endOffset) return point.endOffset > other.endOffset;
  return point.segmentBase > other.segmentBase;
}

/** The durable entries of the index files of the checkpoint's segment, with their checksums. */
export interface IndexCheckpoint {
  readonly offsetEntries: number;
  readonly offsetCrc: number;
  readonly timeEntries: number;
  readonly timeCrc: number;
}

/** Vouches for no index entry. */
export const NO_INDEX: IndexCheckpoint = {
  offsetEntries: 0,
  offsetCrc: 0,
  timeEntries: 0,
  timeCrc: 0,
};

/**
 * What the data directory remembers of a log: where it starts, and its recovery point. After an
 * unclean stop every batch above the point is checked. A bad batch below it is corruption.
 */
export interface LogCheckpoint extends DurablePoint {
  readonly topicPartition: TopicPartition;
  readonly topicId: TopicId;
  readonly logStartOffset: Offset;
  /** Only the bucket has the records before this offset. Missing if the log has evicted none. */
  readonly evictedTo?: Offset | undefined;
  /** The indexes and snapshots of all segments that begin before this offset are durable. */
  readonly finishedBefore: Offset;
  readonly index: IndexCheckpoint;
  /** The base offsets of the segments with `hasClaimedTimes`; `null` means all segments. */
  readonly claimedTimes: readonly Offset[] | null;
  /**
   * Batches before this offset were stored without a check of the times in their headers; `null`
   * means all batches.
   */
  readonly uncheckedBefore: Offset | null;
  /** Exclusive. All records below were on all in-sync replicas. It may have risen since. */
  readonly highWatermark: Offset;
  /** Everything before this offset was compacted. */
  readonly firstDirtyOffset: Offset;
  /** The log has every tombstone from this offset on. Earlier ones may be gone. */
  readonly tombstonesFrom: Offset;
  /**
   * The log was closed cleanly: nothing lies above the checkpoint, and the two sizes below are
   * exact.
   */
  readonly isClean: boolean;
  readonly segmentCount: number;
  readonly totalBytes: number;
  /** The leader epochs that begin at or below `endOffset`. */
  readonly epochs: readonly EpochStart[];
  /** See `Log.markEpoch`. */
  readonly marker?: EpochStart | undefined;
  /** These are in a file of their own, as they seldom change. */
  readonly arrivals?: Arrivals;
}

/** What a broker that stops cleanly leaves for its next start. */
export interface CleanStop {
  /** If the broker has served in a later epoch, this disk is an older copy. */
  readonly brokerEpoch: number;
  /** The replicas that may still lack acknowledged records, by `idOf`. */
  readonly unchecked: readonly string[];
}

/** The first offset that the segments must have. */
export const localStartOf = (
  log: Pick<LogCheckpoint, 'logStartOffset' | 'evictedTo'> | undefined,
): Offset => offset(Math.max(log?.logStartOffset ?? 0, log?.evictedTo ?? 0));

/** The content of `durable-marks`. */
export interface Checkpoints {
  /** By partition name. */
  readonly logs: Map<string, LogCheckpoint>;
  /** The commit journal is durable up to here. Anything bad before it is corruption. */
  readonly journal: JournalPoint;
  /** The topics that may lack acknowledged records after a crash. */
  readonly unsyncedTopics: readonly TopicId[];
  /** Only the last checkpoints of a process have it. */
  readonly cleanStop?: CleanStop | undefined;
}

/**
 * The file `durable-marks`: one entry for each log, in the format of `checked-file.ts`.
 *
 *     count i32 | logs | journal part i64, position in it i64
 *     | optional, for each log: segments with claimed times i32 (-1 = all), their bases i64,
 *       unchecked before i64, high watermark i64
 *     | optional, unsynced topics i32, their ids (22 characters)
 *     | optional, for each log: first dirty offset i64, tombstones from i64
 *     | optional, 1 i8: the journal's part stays while this file names it
 *     | optional, parts of the journal that must exist i32, their numbers i64
 *     | optional, for each log: evicted to i64
 *     | optional, for each log: epoch of its marker i32 (-1 = none), offset of the marker i64
 *     | optional, a clean stop: broker epoch i64, unchecked replicas i32, of each: length i16, id
 *     a log: topic length i16, topic, partition i32, topic id (22 characters),
 *     log start i64, end offset i64, segment base i64, position i32, finished before i64,
 *     offset entries i32, their CRC-32C u32, time entries i32, their CRC-32C u32,
 *     clean i8, segments i32, total bytes i64, epochs i32 | per epoch: epoch i32, start offset i64
 */
const MAGIC = 0x56_52_56_4d; // "VRVM"
const VERSION = 2;
const MIN_ENTRY_BYTES = 97;
const TOPIC_ID_BYTES = 22;

export function encodeCheckpoints(
  checkpoints: readonly LogCheckpoint[],
  journal: JournalPoint,
  unsyncedTopics: readonly TopicId[] = [],
  cleanStop?: CleanStop,
): Uint8Array {
  const out = new ByteWriter(20 + checkpoints.length * 2 * MIN_ENTRY_BYTES);
  out.int32(checkpoints.length);
  for (const checkpoint of checkpoints) encodeCheckpoint(out, checkpoint);
  out.int64(journal.part);
  out.int64(journal.position);
  // Each release has added its fields at the end, so a stored file may end before any group below.
  for (const { claimedTimes, uncheckedBefore, highWatermark } of checkpoints) {
    out.int32(claimedTimes?.length ?? -1);
    for (const base of claimedTimes ?? []) out.int64(base);
    out.int64(uncheckedBefore ?? -1);
    out.int64(highWatermark);
  }
  out.int32(unsyncedTopics.length);
  for (const id of unsyncedTopics) out.utf8(id);
  for (const { firstDirtyOffset, tombstonesFrom } of checkpoints) {
    out.int64(firstDirtyOffset);
    out.int64(tombstonesFrom);
  }
  out.int8(1);
  out.int32(journal.parts.length);
  for (const number of journal.parts) out.int64(number);
  for (const { evictedTo = 0 } of checkpoints) out.int64(evictedTo);
  for (const { marker } of checkpoints) {
    out.int32(marker?.epoch ?? -1);
    out.int64(marker?.startOffset ?? 0);
  }
  if (cleanStop !== undefined) encodeCleanStop(out, cleanStop);
  return encodeChecked(MAGIC, VERSION, out.toBytes());
}

function encodeCleanStop(out: ByteWriter, { brokerEpoch, unchecked }: CleanStop): void {
  out.int64(brokerEpoch);
  out.int32(unchecked.length);
  for (const id of unchecked) {
    out.int16(id.length);
    out.utf8(id);
  }
}

function encodeCheckpoint(out: ByteWriter, checkpoint: LogCheckpoint): void {
  const { topic, partition } = checkpoint.topicPartition;
  out.int16(topic.length);
  out.utf8(topic);
  out.int32(partition);
  out.utf8(checkpoint.topicId);
  out.int64(checkpoint.logStartOffset);
  out.int64(checkpoint.endOffset);
  out.int64(checkpoint.segmentBase);
  out.int32(checkpoint.position);
  out.int64(checkpoint.finishedBefore);
  out.int32(checkpoint.index.offsetEntries);
  out.uint32(checkpoint.index.offsetCrc);
  out.int32(checkpoint.index.timeEntries);
  out.uint32(checkpoint.index.timeCrc);
  out.int8(checkpoint.isClean ? 1 : 0);
  out.int32(checkpoint.segmentCount);
  out.int64(checkpoint.totalBytes);
  encodeEpochs(out, checkpoint.epochs);
}

/** Throws `CorruptError`. */
export function decodeCheckpoints(bytes: Uint8Array): Checkpoints {
  const reader = decodeChecked(MAGIC, VERSION, bytes);
  const count = reader.count(reader.int32(), MIN_ENTRY_BYTES);
  const checkpoints: Omit<LogCheckpoint, keyof LaterFields | keyof CompactionFields>[] = [];
  for (let i = 0; i < count; i++) checkpoints.push(corruptIfBroken(() => decodeCheckpoint(reader)));
  const point = { part: reader.int64(), position: reader.int64() };
  const later = checkpoints.map((checkpoint) =>
    reader.remaining === 0
      ? { claimedTimes: null, uncheckedBefore: null, highWatermark: checkpoint.logStartOffset }
      : corruptIfBroken(() => decodeLaterFields(reader)),
  );
  const unsynced = reader.remaining === 0 ? 0 : reader.count(reader.int32(), TOPIC_ID_BYTES);
  const unsyncedTopics = Array.from({ length: unsynced }, () =>
    corruptIfBroken(() => topicId(reader.utf8(TOPIC_ID_BYTES))),
  );
  const logs = new Map<string, LogCheckpoint>();
  for (const [at, checkpoint] of checkpoints.entries()) {
    const compaction =
      reader.remaining === 0 ? NOT_COMPACTED : corruptIfBroken(() => decodeCompaction(reader));
    logs.set(partitionName(checkpoint.topicPartition), {
      ...checkpoint,
      ...later[at]!,
      ...compaction,
    });
  }
  const parts = decodeParts(reader, point);
  for (const [name, log] of reader.remaining === 0 ? [] : logs) {
    const evictedTo = corruptIfBroken(() => offset(reader.int64()));
    if (evictedTo > 0) logs.set(name, { ...log, evictedTo });
  }
  for (const [name, log] of reader.remaining === 0 ? [] : logs) {
    const marker = corruptIfBroken(() => decodeEpochStart(reader));
    if (marker.epoch >= 0) logs.set(name, { ...log, marker });
  }
  const cleanStop =
    reader.remaining === 0 ? undefined : corruptIfBroken(() => decodeCleanStop(reader));
  return { logs, journal: { ...point, parts }, unsyncedTopics, cleanStop };
}

const decodeCleanStop = (reader: ByteReader): CleanStop => ({
  brokerEpoch: reader.int64(),
  unchecked: Array.from({ length: reader.count(reader.int32(), TOPIC_ID_BYTES) }, () =>
    reader.utf8(reader.int16()),
  ),
});

function decodeParts(reader: ByteReader, point: Omit<JournalPoint, 'parts'>): number[] {
  // The writers of the shortest files removed a part while the checkpoints still named it.
  if (reader.remaining === 0) return [];
  reader.int8();
  if (reader.remaining === 0) return point.position > 0 ? [point.part] : [];
  return Array.from({ length: reader.count(reader.int32(), 8) }, () => reader.int64());
}

/** Fields that the oldest stored checkpoints lack. */
type LaterFields = Pick<LogCheckpoint, 'claimedTimes' | 'uncheckedBefore' | 'highWatermark'>;

/** Fields that checkpoints from before compaction lack. */
type CompactionFields = Pick<LogCheckpoint, 'firstDirtyOffset' | 'tombstonesFrom'>;

const NOT_COMPACTED: CompactionFields = { firstDirtyOffset: offset(0), tombstonesFrom: offset(0) };

const decodeCompaction = (reader: ByteReader): CompactionFields => ({
  firstDirtyOffset: offset(reader.int64()),
  tombstonesFrom: offset(reader.int64()),
});

function decodeLaterFields(reader: ByteReader): LaterFields {
  const count = reader.int32();
  const claimedTimes =
    count === -1
      ? null
      : Array.from({ length: reader.count(count, 8) }, () => offset(reader.int64()));
  const unchecked = reader.int64();
  return {
    claimedTimes,
    uncheckedBefore: unchecked === -1 ? null : offset(unchecked),
    highWatermark: offset(reader.int64()),
  };
}

function decodeCheckpoint(
  reader: ByteReader,
): Omit<LogCheckpoint, keyof LaterFields | keyof CompactionFields> {
  return {
    topicPartition: { topic: reader.utf8(reader.int16()), partition: reader.int32() },
    topicId: topicId(reader.utf8(TOPIC_ID_BYTES)),
    logStartOffset: offset(reader.int64()),
    endOffset: offset(reader.int64()),
    segmentBase: offset(reader.int64()),
    position: reader.int32(),
    finishedBefore: offset(reader.int64()),
    index: {
      offsetEntries: reader.int32(),
      offsetCrc: reader.uint32(),
      timeEntries: reader.int32(),
      timeCrc: reader.uint32(),
    },
    isClean: reader.int8() === 1,
    segmentCount: reader.int32(),
    totalBytes: reader.int64(),
    epochs: decodeEpochs(reader),
  };
}
