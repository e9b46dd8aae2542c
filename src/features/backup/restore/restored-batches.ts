import { crc32c } from '../../../base/codec/crc32c.ts';
import { NO_LEADER_EPOCH } from '../../../base/model/ids.ts';
import { ID_HEADER } from '../../../core/records/append-id.ts';
import { BatchAttribute, BatchField, type BatchView } from '../../../core/records/batch-view.ts';
import { blankMarker } from '../../../core/records/control-batch.ts';
import { withMarkers } from '../../../core/records/erase-marker.ts';
import { rebuildBatch } from '../../../core/records/rebuild-batch.ts';
import { RecordCursor, recordsOf } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { textOf } from '../../schedules/rules/stored-records.ts';
import { type Erasures, isErased } from '../erasures.ts';
import { gap } from './history.ts';
import type { Limit } from './limits.ts';

/**
 * What a restore stores for a batch before the end. It may change the bytes of `batch`.
 *
 * The result names no producer: the new cluster gives the same ids to other producers, whose first
 * batches would pass for repeats. A backup has only committed transactions, so their batches become
 * plain ones.
 *
 * @param idsFromMs the original still knows the id of an erased append that is younger than this
 */
export function restoredBatch(
  batch: BatchView,
  limit: Pick<Limit, 'end' | 'leftOut'>,
  erasures: Erasures,
  idsFromMs: number,
): Uint8Array {
  const { baseOffset, nextOffset, producerId, recordCount } = batch;
  const to = Math.min(nextOffset, limit.end);
  if (batch.isControl && recordCount > 0) return blankMarker(batch, NO_LEADER_EPOCH);
  const isLeftOut =
    batch.isTransactional && baseOffset >= (limit.leftOut.get(producerId) ?? limit.end);
  if (recordCount === 0 || isLeftOut) return gap(baseOffset, to);
  const isWhole = to === nextOffset && erasures.size === 0;
  const bytes = isWhole ? batch.bytes : keptRecords(batch, limit.end, erasures, idsFromMs);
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
function keptRecords(
  batch: BatchView,
  end: number,
  erasures: Erasures,
  idsFromMs: number,
): Uint8Array | undefined {
  const records = recordsOf(batch, MAX_DECOMPRESSED_BYTES);
  const cursor = new RecordCursor(batch, { records });
  const isKept: boolean[] = [];
  const ids = new Map<number, Uint8Array>();
  let latestMs = -1;
  while (cursor.advance()) {
    const isGone = isErased(erasures, cursor);
    // A marker stands in for the event. The key's own marker must follow, so that the store forgets
    // and removes it as it would the event.
    const mayRepeat =
      isGone && cursor.timestamp > idsFromMs && erasures.get(textOf(cursor.key!))! < end;
    const id = mayRepeat && cursor.headers.findLast(({ key }) => key === ID_HEADER)?.value;
    if (id) ids.set(isKept.length, id);
    const stays = cursor.offset < end && (!isGone || Boolean(id));
    isKept.push(stays);
    if (stays) latestMs = Math.max(latestMs, cursor.timestamp);
  }
  if (ids.size === 0 && !isKept.includes(false)) return batch.bytes;
  if (!isKept.includes(true)) return undefined;
  return rebuildBatch(batch, {
    records: ids.size === 0 ? records : withMarkers(records, ids),
    isKept,
    latestMs,
    deleteHorizonMs: batch.deleteHorizonMs,
  });
}
