import type { Clock } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import {
  NO_LEADER_EPOCH,
  type Offset,
  offset,
  partitionName,
  type TopicId,
} from '../../../base/model/ids.ts';
import { errorOf } from '../../../base/model/refusal.ts';
import type {
  EndQuery,
  LedPartition,
  PartitionEnd,
  ReadBatchesRequest,
  ReadBatchesResponse,
} from '../../../base/rpc/generated/varve/v1/backup.ts';
import type { Log } from '../../../core/log/log.ts';
import { isCompacted } from '../../../core/log/topic-config.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { emptyBatch } from '../../../core/records/rebuild-batch.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import type { LeaderRole } from '../../../core/replication/leader-role.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';

const MAX_RESPONSE_BYTES = 8 * 1024 * 1024;
/** What the log reads ahead. */
const READ_BYTES = 1024 * 1024;
/**
 * A full response may take thousands of small objects from the bucket, and the caller waits 30 s.
 */
const RESPONSE_MS = 5_000;

type Replicas = Pick<ReplicaManager, 'findById' | 'image'>;

/** @throws ApiError here and in all functions below */
export function ledPartition(replicas: Replicas, place: LedPartition | undefined): Partition {
  const topicId = Buffer.from(place?.topicId ?? '', 'base64url');
  if (place === undefined || topicId.length === 0)
    throw new ApiError(Errors.INVALID_REQUEST, 'the request names no partition');
  // A deleted topic is found only by its hidden name.
  const known = place.mayBeDeleted
    ? replicas.image.topics.get(place.topicId as TopicId)
    : undefined;
  const topic = known?.name ?? '';
  const mayBeDeleted = known !== undefined;
  const found = replicas.findById({ ...place, topic, topicId, mayBeClosed: true, mayBeDeleted });
  if ('refusal' in found) throw errorOf(found.refusal);
  return found.partition;
}

export type NotedEnd = Omit<PartitionEnd, 'copiedEpoch' | 'sizeBytes'>;

/** By role, so that a note is void when its leadership ends. */
export type NotedEnds = WeakMap<LeaderRole, NotedEnd>;

export function noteEnd(log: Log): NotedEnd {
  const { logStartOffset } = log;
  return {
    startOffset: logStartOffset,
    stableOffset: Math.max(logStartOffset, log.lastStableOffset),
    endOffset: Math.max(logStartOffset, log.highWatermark),
    open: Array.from(log.openTransactions, ({ producerId, firstOffset }) => ({
      producerId,
      firstOffset,
    })),
    compacted: isCompacted(log.config),
    tombstonesFrom: log.tombstonesFrom,
    compactedTo: log.compactedTo,
    uncheckedBefore: log.uncheckedBefore,
    arrivals: log.arrivals,
  };
}

/**
 * The end at a cut, or else the present one. A leader that was deposed without knowing would give
 * an end that lacks acknowledged records. One that is confirmed now also led at the cut.
 */
export async function findEnd(
  replicas: Replicas,
  { place, copiedTo }: EndQuery,
  cut: NotedEnds | undefined,
): Promise<PartitionEnd> {
  const isCurrent = await ledPartition(replicas, place).isCurrent();
  const { log, leader, topicPartition, totalBytes } = ledPartition(replicas, place);
  const notNow = (problem: string): ApiError =>
    new ApiError(Errors.OFFSET_NOT_AVAILABLE, `${problem} ${partitionName(topicPartition)}`);
  if (!isCurrent) throw notNow('the broker cannot confirm that it still leads');
  const end = cut === undefined ? noteEnd(log) : cut.get(leader!);
  if (end === undefined) throw notNow('at the cut the broker did not yet lead');
  const hasCopied = copiedTo > end.startOffset && copiedTo <= end.endOffset;
  // The log has forgotten that epoch, and the copy would seem to have diverged.
  if (hasCopied && copiedTo <= log.logStartOffset)
    throw notNow('since the cut the broker has deleted records of');
  return {
    ...end,
    copiedEpoch: hasCopied ? log.leaderEpochs.epochAt(offset(copiedTo - 1)) : NO_LEADER_EPOCH,
    sizeBytes: totalBytes,
  };
}

export async function readBatches(
  replicas: Replicas,
  clock: Clock,
  { place, fromOffset, endOffset, maxBytes }: ReadBatchesRequest,
): Promise<ReadBatchesResponse> {
  const partition = ledPartition(replicas, place);
  if (fromOffset < 0 || endOffset <= fromOffset || endOffset > partition.highWatermark) {
    const detail = `offsets ${fromOffset} to ${endOffset} are not within ${partitionName(partition.topicPartition)}`;
    throw new ApiError(Errors.OFFSET_OUT_OF_RANGE, detail);
  }
  const { log } = partition;
  const wanted = Math.min(Math.max(1, maxBytes), MAX_RESPONSE_BYTES);
  const endMs = clock.monotonicMs() + RESPONSE_MS;
  const pieces: Uint8Array[] = [];
  const releases: (() => void)[] = [];
  try {
    for (let from = offset(fromOffset), bytes = 0; from < endOffset && bytes < wanted;) {
      const aborted = log.abortedBatches;
      const read = await partition.read(from, {
        purpose: 'sequential',
        maxBytes: Math.min(READ_BYTES, wanted),
        isolation: 'read_uncommitted',
      });
      if (!read.ok) throw new ApiError(read.error, read.detail);
      if (read.release !== undefined) releases.push(read.release);
      if (read.nextOffset <= from) throw new ApiError(Errors.OFFSET_NOT_AVAILABLE);
      for (const batch of read.batches.flatMap(splitBatches)) {
        if (batch.baseOffset >= endOffset) break;
        const kept = within(batch, from, endOffset, aborted?.has(batch) === true);
        pieces.push(kept);
        bytes += kept.length;
      }
      from = read.nextOffset;
      if (clock.monotonicMs() >= endMs) break;
    }
    // Another leader epoch may have begun meanwhile, with other records.
    ledPartition(replicas, place);
    const { tombstonesFrom } = log;
    const compactingTo = Math.max(log.compactingTo, log.formerlyCompactedTo);
    return { batches: Buffer.concat(pieces), tombstonesFrom, compactingTo };
  } finally {
    for (const release of releases) release();
  }
}

/**
 * Compaction joins removed batches into an empty one, which may reach beyond both ends of a read.
 */
function within(batch: BatchView, from: Offset, end: number, isAborted: boolean): Uint8Array {
  const isTooWide = batch.recordCount === 0 && (batch.baseOffset < from || batch.nextOffset > end);
  if (!isAborted && !isTooWide) return batch.bytes;
  return emptyBatch({
    baseOffset: offset(Math.max(batch.baseOffset, from)),
    lastOffset: offset(Math.min(batch.lastOffset, end - 1)),
    leaderEpoch: batch.leaderEpoch,
  });
}
