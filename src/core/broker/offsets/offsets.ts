import { CorruptError } from '../../../base/codec/reader.ts';
import { FileError } from '../../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  offset,
  type TopicPartition,
} from '../../../base/model/ids.ts';
import { LogCorruptError, StorageError } from '../../log/disk/disk-health.ts';
import type { Log } from '../../log/log.ts';
import { expires } from '../../log/topic-config.ts';
import { type Isolation, type Partition, UNCONFIRMED } from '../../replication/partition.ts';
import type { PartitionClaim, PartitionLookup } from '../../replication/partition-lookup.ts';
import { countRecords } from './count-records.ts';

/**
 * One request works on this many partitions at a time, as each one reads from the disk or syncs it.
 */
export const PARTITIONS_AT_A_TIME = 8;

/**
 * The offset that a client asks for. A timestamp means the first record that is not older. A leader
 * that has been deposed without knowing answers `latest` with an old end, and refuses
 * `confirmed-latest`.
 */
export type OffsetSpec =
  | 'earliest'
  | 'earliest-local'
  | 'latest-tiered'
  | 'latest'
  | 'confirmed-latest'
  | 'max-timestamp'
  | { readonly timestampMs: number };

/** An offset, or the reason why there is none. A number that does not apply is -1. */
export interface OffsetResult {
  readonly error: ProtocolError;
  readonly detail: string;
  readonly offset: number;
  readonly timestampMs: number;
  readonly leaderEpoch: number;
  /** Only with `earliest`. `Log` explains these fields. */
  readonly tombstonesFrom?: number;
  readonly compactedTo?: number;
  readonly harmlessFrom?: number | undefined;
  /** Only with `earliest`: what the topic's settings remove. */
  readonly expires?: boolean;
  readonly onlyCompacted?: boolean;
  /** Set if the end lies before it, at a transaction that has no marker yet. */
  readonly highWatermark?: number;
  /** Only with a time: records of that time or later are deleted, or may be. */
  readonly isIncomplete?: true;
  /** Only with `latest` and `countFrom`. */
  readonly recordCount?: number;
}

/** Where a leader epoch ends in a log. */
export interface EpochEnd {
  readonly error: ProtocolError;
  readonly detail: string;
  /** The largest epoch that is not above the requested one, or -1. */
  readonly leaderEpoch: LeaderEpoch;
  /** Exclusive, or -1. */
  readonly endOffset: number;
}

/** What the client knows of a partition. The broker refuses the request if that is outdated. */
export interface KnownPartition {
  /** Missing or empty for "whatever topic has that name". */
  readonly topicId?: Uint8Array;
  /** Missing or -1 for "whatever epoch it is". */
  readonly leaderEpoch?: number;
  /** With `read_committed`, the partition ends at its last stable offset. */
  readonly isolation?: Isolation;
  /** With `latest`, asks for the `countRecords` from this offset on. */
  readonly countFrom?: number | undefined;
  /** With `countFrom`, the partition counts as ending here, if its end is later. */
  readonly countTo?: number | undefined;
}

const claim = (
  topic: string,
  partition: number,
  { topicId = new Uint8Array(0), leaderEpoch = NO_LEADER_EPOCH }: KnownPartition = {},
): PartitionClaim => ({ topic, partition, topicId, leaderEpoch });

const noOffset = { offset: -1, timestampMs: -1, leaderEpoch: -1 };

export const refusedOffset = (error: ProtocolError, detail: string): OffsetResult => ({
  error,
  detail,
  ...noOffset,
});

/** True if the disk has failed or its data is damaged. Any other error is a bug. */
export const isStorageFailure = (error: unknown): boolean =>
  error instanceof StorageError ||
  error instanceof LogCorruptError ||
  error instanceof CorruptError ||
  error instanceof FileError;

/**
 * Answers Kafka's ListOffsets on the leader, up to the end that the reader may see. Rejects if the
 * log cannot be read.
 */
export async function listOffset(
  lookup: PartitionLookup,
  topic: string,
  partition: number,
  spec: OffsetSpec,
  known: KnownPartition = {},
): Promise<OffsetResult> {
  const found = lookup(claim(topic, partition, known));
  if ('refusal' in found) return refusedOffset(found.refusal.error, found.refusal.detail);
  const { log, offsets } = found.partition;
  const success = { error: Errors.NONE, detail: '', ...noOffset };
  if (spec === 'earliest-local' || spec === 'latest-tiered') {
    const at =
      spec === 'earliest-local'
        ? log.localStartOffset
        : (found.partition.tierPointer()?.endOffset ?? 0) - 1;
    if (at < log.logStartOffset) return success;
    return { ...success, offset: at, leaderEpoch: log.leaderEpochs.epochAt(offset(at)) };
  }
  if (spec !== 'earliest' && !found.partition.knowsSafeRecords) return unknownEnd(topic, partition);
  if (spec === 'confirmed-latest') {
    const isCurrent = await found.partition.isCurrent();
    // The end may have risen, or the leadership may have ended, during the wait.
    const result = await listOffset(lookup, topic, partition, 'latest', known);
    if (isCurrent || result.error !== Errors.NONE) return result;
    const detail = `the broker cannot confirm that it still leads ${topic}-${partition}`;
    return refusedOffset(Errors.OFFSET_NOT_AVAILABLE, detail);
  }
  const end = found.partition.readableEnd(known.isolation ?? 'read_uncommitted');
  if (spec === 'earliest') {
    const { logStartOffset: start } = offsets;
    const { tombstonesFrom, compactedTo, harmlessFrom } = log;
    const leaderEpoch = log.leaderEpochs.epochAt(start);
    const onlyCompacted = !log.config.cleanupPolicy.includes('delete');
    const cleanup = { tombstonesFrom, compactedTo, harmlessFrom, onlyCompacted };
    return { ...success, offset: start, leaderEpoch, ...cleanup, expires: expires(log.config) };
  }
  if (spec === 'latest') {
    // Kafka, too, answers with the leader's current epoch, not with that of a record.
    const { leaderEpoch } = found.partition;
    const { highWatermark } = offsets;
    const latest = {
      ...success,
      offset: end,
      leaderEpoch,
      ...(end < highWatermark && { highWatermark }),
    };
    const { countFrom, countTo = end } = known;
    if (countFrom === undefined) return latest;
    return await unlessOver(found.partition, async () => ({
      ...latest,
      offset: Math.min(end, Math.max(0, countTo)),
      recordCount: await countRecords(found.partition, countFrom, countTo),
    }));
  }
  const time = spec === 'max-timestamp' ? 'largest' : spec.timestampMs;
  return await unlessOver(found.partition, async () => {
    const record = await log.offsetForTime(time, end);
    const isIncomplete = time !== 'largest' && lacksRecordsFrom(log, time, record?.offset ?? end);
    return { ...success, ...record, ...(isIncomplete && { isIncomplete }) };
  });
}

/**
 * Where the times of the deleted records are not known, an older record before `first` counts as
 * proof. A topic whose policy is `compact` alone is whole as it is.
 */
function lacksRecordsFrom(log: Log, timeMs: number, first: number): boolean {
  const { latestDeletedMs, logStartOffset, config } = log;
  if (!config.cleanupPolicy.includes('delete')) return false;
  return latestDeletedMs === undefined ? first <= logStartOffset : latestDeletedMs >= timeMs;
}

/**
 * The first high watermark of a new leader may be lower than the one that its predecessor reported.
 */
const unknownEnd = (topic: string, partition: number): OffsetResult =>
  refusedOffset(
    Errors.OFFSET_NOT_AVAILABLE,
    `${topic}-${partition} has a new leader, which does not know yet up to where records are safe`,
  );

/**
 * Discards the result of `work` if the leadership ends meanwhile, as the log may then be truncated
 * or deleted.
 */
async function unlessOver(
  partition: Partition,
  work: () => Promise<OffsetResult>,
): Promise<OffsetResult> {
  const over = (): OffsetResult | null =>
    partition.refusal && refusedOffset(partition.refusal, partition.refusal.message);
  try {
    const result = await work();
    return over() ?? result;
  } catch (error) {
    const result = over();
    if (result !== null) return result;
    throw error;
  }
}

/**
 * Answers Kafka's OffsetForLeaderEpoch. By it a reader learns whether its records have survived a
 * change of the leader.
 *
 * @param currentLeaderEpoch the epoch that the client knows, or -1 for any
 */
export function offsetForLeaderEpoch(
  lookup: PartitionLookup,
  { topic, partition }: TopicPartition,
  currentLeaderEpoch: number,
  leaderEpoch: number,
): EpochEnd {
  const found = lookup(claim(topic, partition, { leaderEpoch: currentLeaderEpoch }));
  const nothing = { leaderEpoch: NO_LEADER_EPOCH, endOffset: -1 };
  if ('refusal' in found) {
    const { error, detail } = found.refusal;
    return { error, detail, ...nothing };
  }
  const { leaderEpochs, logEndOffset } = found.partition.log;
  const end = leaderEpochs.endOffsetFor(leaderEpoch as LeaderEpoch, logEndOffset);
  if (end === undefined) return { error: Errors.NONE, detail: '', ...nothing };
  return { error: Errors.NONE, detail: '', leaderEpoch: end.epoch, endOffset: end.endOffset };
}

/**
 * A commit is answered before its markers are written. This waits for those of the transactions
 * that are open below `beforeOffset`, or until the deadline.
 */
export async function awaitMarkers(
  lookup: PartitionLookup,
  topic: string,
  partition: number,
  beforeOffset: number,
  deadlineMs: number,
): Promise<void> {
  const found = lookup(claim(topic, partition));
  if ('refusal' in found || beforeOffset < -1) return;
  const { highWatermark } = found.partition.offsets;
  const end = beforeOffset === -1 ? highWatermark : offset(Math.min(beforeOffset, highWatermark));
  await new Promise((settle) => {
    found.partition.whenReadable({ offset: end, deadlineMs, settle }, 'read_committed');
  });
}

/**
 * Deletes the records below `beforeOffset`; -1 means the last stable offset. The new log start
 * survives a change of the leader. Rejects if the disk fails.
 *
 * @param deadlineMs the monotonic time until which the leader waits for its followers
 */
export async function deleteRecords(
  lookup: PartitionLookup,
  topic: string,
  partition: number,
  beforeOffset: number,
  deadlineMs: number,
  /**
   * True if a coordinator cannot read the partition. Then records may be deleted although it is
   * compacted.
   */
  isRepair = false,
): Promise<OffsetResult> {
  const found = lookup(claim(topic, partition));
  if ('refusal' in found) return refusedOffset(found.refusal.error, found.refusal.detail);
  const { log, offsets } = found.partition;
  if (log.config.keyIndex === 'events') {
    const detail = `topic ${topic} has key.index=events, and a part of a history gives a wrong state`;
    return refusedOffset(Errors.POLICY_VIOLATION, detail);
  }
  if (!isRepair && !log.config.cleanupPolicy.includes('delete')) {
    return refusedOffset(Errors.POLICY_VIOLATION, `topic ${topic} has no cleanup.policy=delete`);
  }
  const isAtEnd = beforeOffset === -1 || beforeOffset > offsets.lastStableOffset;
  if (isAtEnd && !found.partition.knowsSafeRecords) return unknownEnd(topic, partition);
  const before = beforeOffset === -1 ? offsets.lastStableOffset : beforeOffset;
  if (before < 0 || before > offsets.highWatermark) {
    if (before >= 0 && !(await found.partition.isCurrent())) {
      return refusedOffset(UNCONFIRMED.error, UNCONFIRMED.detail);
    }
    const detail = `records of ${topic}-${partition} can be deleted before ${offsets.highWatermark} at most, not before ${beforeOffset}`;
    return refusedOffset(Errors.OFFSET_OUT_OF_RANGE, detail);
  }
  if (before > offsets.lastStableOffset && !isRepair) {
    const detail = `${topic}-${partition} has an open transaction from offset ${offsets.lastStableOffset} on; delete the records before that, or wait until it has ended`;
    return refusedOffset(Errors.OFFSET_OUT_OF_RANGE, detail);
  }
  return await unlessOver(found.partition, async () => {
    await log.advanceLogStart(offset(before), log.harmlessFrom);
    const error = await new Promise<ProtocolError | null>((settle) => {
      found.partition.whenStarted({ offset: offset(before), deadlineMs, settle });
    });
    if (error !== null) {
      const detail = `the records of ${topic}-${partition} are deleted on this broker, but not known to be on all replicas: ${error.message}`;
      return refusedOffset(error, detail);
    }
    return { error: Errors.NONE, detail: '', ...noOffset, offset: log.logStartOffset };
  });
}
