import type { Offset } from '../../base/model/ids.ts';
import { BATCH_HEADER_BYTES, BatchView, batchSizeAt, recordCountAt } from './batch-view.ts';
import { emptyBatch } from './rebuild-batch.ts';
import { RecordCursor } from './record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from './record-times.ts';

/**
 * Whether batches have a record at or after an offset. Compaction leaves batches without records,
 * and some that have lost their last ones. Throws `CorruptError`.
 */
// Hot path: for a log that was not compacted it looks at one header.
export function hasRecordFrom(pieces: readonly Uint8Array[], offset: number): boolean {
  for (const piece of pieces) {
    for (let at = 0; at < piece.length;) {
      const batch = new BatchView(piece, at);
      if (reaches(batch, offset)) return true;
      at += batch.sizeInBytes;
    }
  }
  return false;
}

function reaches(batch: BatchView, offset: number): boolean {
  const { recordCount, lastOffsetDelta, baseOffset, lastOffset } = batch;
  if (recordCount === 0 || lastOffset < offset) return false;
  if (baseOffset >= offset || recordCount > lastOffsetDelta) return true;
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
  while (cursor.advance()) if (cursor.offset >= offset) return true;
  return false;
}

/**
 * Leaves out the batches without records, except a last one, by which a reader gets past its
 * offsets. kafka-go panics on two such batches in a row. Kafka's own logs have gaps in those
 * places.
 */
// Hot path: it reads only headers, and copies no bytes.
export function withoutEmptyBatches(pieces: readonly Uint8Array[]): Uint8Array[] {
  const kept: Uint8Array[] = [];
  for (const [index, piece] of pieces.entries()) {
    let start = 0;
    for (let at = 0; at < piece.length;) {
      const end = at + Math.max(BATCH_HEADER_BYTES, batchSizeAt(piece, at));
      const isLast = end === piece.length && index === pieces.length - 1;
      if (recordCountAt(piece, at) === 0 && !isLast) {
        if (at > start) kept.push(piece.subarray(start, at));
        start = end;
      }
      at = end;
    }
    if (start < piece.length) kept.push(start === 0 ? piece : piece.subarray(start));
  }
  return kept;
}

/**
 * The batches in `bytes` from `offset` on, if the first batch is empty and holds that offset;
 * otherwise undefined. A compacted log may have one empty batch where another replica has several.
 */
export function batchesFrom(bytes: Uint8Array, offset: Offset): Uint8Array | undefined {
  const first = new BatchView(bytes, 0);
  const { baseOffset, lastOffset, leaderEpoch, recordCount, hasProducer } = first;
  const isHeld = baseOffset < offset && offset <= lastOffset;
  if (recordCount > 0 || hasProducer || !isHeld) return undefined;
  const rest = bytes.subarray(first.sizeInBytes);
  return Buffer.concat([emptyBatch({ baseOffset: offset, lastOffset, leaderEpoch }), rest]);
}
