import { DEDUPLICATION_WINDOW } from '../../../base/model/deduplication.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { KeyAppend } from '../../../base/rpc/generated/varve/v1/key.ts';
import { type Hash, offsetOf, type Pointer } from '../../../core/log/derived/keys/entries.ts';
import type { KeyTables } from '../../../core/log/derived/keys/key-tables.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import type { Partition, ReadOptions } from '../../../core/replication/partition.ts';
import type { KeyedPartition } from './keyed-partition.ts';

/** An open transaction must not hide the records that follow it. */
const ONE_BATCH: ReadOptions = { purpose: 'point', maxBytes: 1, isolation: 'read_uncommitted' };

/** The committed record that has used an id. */
export interface Original {
  readonly offset: Offset;
  readonly timestampMs: number;
}

/** An ordinary topic takes only the appends that stand for a send with a deduplication id. */
export function checkDeduplicated(keyed: KeyedPartition, append: KeyAppend): void {
  const { topic, id, records, conditions, ifFinished } = append;
  if (
    id === '' ||
    records.length > 1 ||
    conditions.length > 0 ||
    ifFinished ||
    keyed.windowMs === 0
  ) {
    const detail = `topic ${topic} has key.index=lookup, so its keys have no versions; create a topic with key.index=events or key.index=table, or set ${DEDUPLICATION_WINDOW} to append single records with ids`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  keyed.requirePlace(records[0]!.key);
}

/**
 * Finds the record within the window that has an id. Returns null if there is none, and undefined
 * if the look-up has to be repeated.
 *
 * @param newest the newest entry of `hash`, which is that of the id
 */
export async function findOriginal(
  keyed: KeyedPartition,
  tables: KeyTables,
  hash: Hash,
  newest: Pointer,
  nowMs: number,
): Promise<Original | null | undefined> {
  // A record that is not committed may be lost, and then its repeat was no duplicate.
  await keyed.committed(offsetOf(newest));
  for (let pointer: Pointer | undefined = newest; pointer !== undefined;) {
    const offset = offsetOf(pointer);
    const timestampMs = await plainRecordTime(keyed.partition, offset);
    if ((await keyed.tables()) !== tables) return undefined;
    if (timestampMs !== undefined)
      return timestampMs > nowMs - keyed.windowMs ? { offset, timestampMs } : null;
    const older = await tables.find(hash, { from: 0, to: pointer, isBackwards: true, limit: 1 });
    if (older === undefined) return undefined;
    [pointer] = older;
  }
  return null;
}

/** Undefined if the record is gone, or belongs to a transaction, which may be aborted. */
async function plainRecordTime(partition: Partition, at: Offset): Promise<number | undefined> {
  const read = await partition.read(at, ONE_BATCH);
  if (!read.ok && at < partition.log.logStartOffset) return undefined;
  if (!read.ok) throw new ApiError(read.error, read.detail);
  try {
    // A read that has made no progress does not show that the record is gone.
    if (read.nextOffset <= at)
      throw new ApiError(Errors.REQUEST_TIMED_OUT, `offset ${at} cannot be read yet`);
    for (const batch of read.batches.flatMap(splitBatches)) {
      if (batch.isTransactional) continue;
      const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
      if (cursor.advanceTo(at) && cursor.offset === at) return cursor.timestamp;
    }
    return undefined;
  } finally {
    read.release?.();
  }
}
