import { crc32c } from '../../codec/crc32c.ts';
import { NO_LEADER_EPOCH } from '../../model/ids.ts';
import { BatchAttribute, BatchField, type BatchView } from '../../records/batch-view.ts';
import { blankMarker } from '../../records/control-batch.ts';
import { rebuildBatch } from '../../records/rebuild-batch.ts';
import { RecordCursor, recordsOf } from '../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../records/record-times.ts';
import { type Erasures, isErased } from '../erasures.ts';
import { gap } from './history.ts';
import type { Limit } from './limits.ts';

/**
 * What a restore stores for a batch before the end. It may change the bytes of `batch`.
 *
 * The result names no producer: the new cluster gives the same ids to other producers, whose first
 * batches would pass for repeats. A backup has only committed transactions, so their batches become
 * plain ones.
 */
export function restoredBatch(batch: BatchView, limit: Limit, erasures: Erasures): Uint8Array {
  const { baseOffset, nextOffset, producerId, recordCount } = batch;
  const to = Math.min(nextOffset, limit.end);
  if (batch.isControl && recordCount > 0) return blankMarker(batch, NO_LEADER_EPOCH);
  const isLeftOut =
    batch.isTransactional && baseOffset >= (limit.leftOut.get(producerId) ?? limit.end);
  if (recordCount === 0 || isLeftOut) return gap(baseOffset, to);
  const isWhole = to === nextOffset && erasures.size === 0;
  const bytes = isWhole ? batch.bytes : keptRecords(batch, to, erasures);
  if (bytes === undefined) return gap(baseOffset, to);
  if (!batch.hasProducer && !batch.isTransactional && to === nextOffset) return bytes;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const attributes = view.getUint16(BatchField.attributes) & ~BatchAttribute.transactional;
  view.setUint16(BatchField.attributes, attributes);
  view.setInt32(BatchField.lastOffsetDelta, to - baseOffset - 1);
  // Id, epoch and sequence are -1.
  bytes.fill(0xff, BatchField.producerId, BatchField.recordCount);
  view.setUint32(BatchField.crc, crc32c(bytes.subarray(BatchField.attributes)));
  return bytes;
}

/** Undefined if no record stays. */
function keptRecords(batch: BatchView, end: number, erasures: Erasures): Uint8Array | undefined {
  const records = recordsOf(batch, MAX_DECOMPRESSED_BYTES);
  const cursor = new RecordCursor(batch, { records });
  const isKept: boolean[] = [];
  let latestMs = -1;
  while (cursor.advance()) {
    const stays = cursor.offset < end && !isErased(erasures, cursor);
    isKept.push(stays);
    if (stays) latestMs = Math.max(latestMs, cursor.timestamp);
  }
  if (!isKept.includes(false)) return batch.bytes;
  if (!isKept.includes(true)) return undefined;
  return rebuildBatch(batch, { records, isKept, latestMs, deleteHorizonMs: batch.deleteHorizonMs });
}
