import { CorruptError } from '../../../base/codec/reader.ts';
import { Errors } from '../../../base/model/errors.ts';
import type { LeaderEpoch, Offset } from '../../../base/model/ids.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { readControlRecord } from '../../records/control-batch.ts';
import { refuseRecords } from '../../records/invalid-records.ts';
import type { RecordCursor } from '../../records/record-cursor.ts';
import { checkClientBatch } from '../../records/validate-batch.ts';
import { hasVersions, isCompacted, type TopicLogConfig } from '../topic-config.ts';

/** See `AppendOrigin`. */
export type LedOrigin =
  'client' | 'delivery' | 'append' | 'shared' | 'copy' | 'transaction' | 'coordinator';

export const getsAppendTime = (config: TopicLogConfig, origin: LedOrigin): boolean =>
  config.messageTimestampType === 'LogAppendTime' && origin !== 'copy' && origin !== 'shared';

/**
 * Returns why this broker, as the leader, may not append the batches; `null` if it may.
 * `admitBatches` checks their producers.
 */
export function checkLedBatches(
  batches: readonly BatchView[],
  config: TopicLogConfig,
  origin: LedOrigin,
  nowMs: number,
  maxDecompressedBytes?: number,
): Refusal | null {
  const isAppendTime = getsAppendTime(config, origin);
  // The original of a copied append may be older than the present limits.
  const isCopy = origin === 'copy';
  const limits = {
    maxBatchBytes: isCopy ? Infinity : config.maxMessageBytes,
    maxDecompressedBytes: isCopy ? undefined : maxDecompressedBytes,
    earliestTimestampMs:
      isAppendTime || isCopy ? -Infinity : nowMs - config.messageTimestampBeforeMaxMs,
    latestTimestampMs: isAppendTime ? Infinity : nowMs + config.messageTimestampAfterMaxMs,
  };
  const isKeyed = hasVersions(config);
  const needsKeys = isKeyed || isCompacted(config);
  let bytes = 0;
  for (const batch of batches) {
    bytes += batch.sizeInBytes;
    const isMarker = origin === 'coordinator' && batch.isControl;
    const refusal = isMarker ? checkMarker(batch) : checkClientBatch(batch, limits);
    if (refusal !== null) return refusal;
    const keyless =
      needsKeys && !isMarker
        ? refuseRecords(batch, isKeyed ? NO_INDEXED_KEY : NO_KEY, lacksKey)
        : null;
    if (keyless !== null) return keyless;
    if (isKeyed && batch.isTransactional) return NO_TRANSACTIONS;
    if (origin === 'client' && batch.isTransactional) return NO_COORDINATOR;
    if (origin === 'transaction' && !isSameTransaction(batch, batches[0]!)) return MIXED;
  }
  if (bytes > config.segmentBytes && !isCopy) {
    const detail = `the append has ${bytes} bytes, a segment takes ${config.segmentBytes}`;
    return { error: Errors.RECORD_LIST_TOO_LARGE, detail };
  }
  return null;
}

/**
 * Returns why batches from the leader do not fit the end of this follower's log; `null` if they do.
 * They already carry their offsets and epochs.
 */
export function checkFollowedBatches(
  batches: readonly BatchView[],
  logEndOffset: Offset,
  latestEpoch: LeaderEpoch,
): Refusal | null {
  let expected = logEndOffset;
  let epoch = latestEpoch;
  for (const batch of batches) {
    if (!batch.isCrcValid()) {
      return { error: Errors.CORRUPT_MESSAGE, detail: 'a batch of the leader fails its checksum' };
    }
    const refusal = batch.isControl ? checkMarker(batch) : null;
    if (refusal !== null) return refusal;
    if (batch.baseOffset !== expected || batch.leaderEpoch < epoch) {
      const detail = `the leader sent a batch from offset ${batch.baseOffset} of epoch ${batch.leaderEpoch}, offset ${expected} of epoch ${epoch} or later is next`;
      return { error: Errors.OFFSET_OUT_OF_RANGE, detail };
    }
    expected = batch.nextOffset;
    epoch = batch.leaderEpoch;
  }
  return null;
}

const NO_KEY: Refusal = {
  error: Errors.INVALID_RECORD,
  detail: 'a record has no key; the topic is compacted (cleanup.policy), so each record needs one',
};

const NO_INDEXED_KEY: Refusal = {
  error: Errors.INVALID_RECORD,
  detail: 'a record has no key; the topic has key.index, so each record needs one',
};

const NO_TRANSACTIONS: Refusal = {
  error: Errors.INVALID_RECORD,
  detail: 'a topic with key.index takes no transactional batches',
};

const NO_COORDINATOR: Refusal = {
  error: Errors.INVALID_TXN_STATE,
  detail: 'the batch is transactional, and its request names no transactional id',
};

const MIXED: Refusal = {
  error: Errors.INVALID_RECORD,
  detail: 'the batches for one partition must all belong to the same transaction',
};

const isSameTransaction = (batch: BatchView, first: BatchView): boolean =>
  batch.isTransactional &&
  batch.producerId === first.producerId &&
  batch.producerEpoch === first.producerEpoch;

const lacksKey = ({ hasKey }: RecordCursor): boolean => !hasKey;

/**
 * Checks a control batch. These come from Varve's own coordinators and leaders, so only their
 * checksum and content are checked.
 */
function checkMarker(batch: BatchView): Refusal | null {
  try {
    if (!batch.isCrcValid()) throw new CorruptError('a control batch fails its checksum');
    readControlRecord(batch);
    return null;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return { error: Errors.CORRUPT_MESSAGE, detail: error.message };
  }
}
