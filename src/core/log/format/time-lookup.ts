import type { LeaderEpoch, Offset } from '../../../base/model/ids.ts';
import { BatchView } from '../../records/batch-view.ts';
import { RecordCursor } from '../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../records/record-times.ts';
import { latestTimestampOf } from './latest-timestamp.ts';

/** A record that was found by its timestamp. */
export interface TimedOffset {
  readonly offset: Offset;
  readonly timestampMs: number;
  readonly leaderEpoch: LeaderEpoch;
}

/**
 * Finds the first record in `batches` with an offset of at least `from` and a timestamp of at least
 * `timestampMs`. Throws `CorruptError`.
 */
export function findByTime(
  batches: Uint8Array,
  timestampMs: number,
  from: Offset,
): TimedOffset | undefined {
  for (let at = 0; at < batches.length;) {
    const batch = new BatchView(batches, at);
    at += batch.sizeInBytes;
    if (batch.lastOffset < from || latestTimestampOf(batch) < timestampMs) continue;
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) {
      if (cursor.timestamp >= timestampMs && cursor.offset >= from) {
        const { offset, timestamp } = cursor;
        return { offset, timestampMs: timestamp, leaderEpoch: batch.leaderEpoch };
      }
    }
  }
  return undefined;
}

/**
 * The record with the largest timestamp in a batch, from offset `from` on; the first one if several
 * have it. Throws `CorruptError`.
 */
export function findLargest(batch: BatchView, from: Offset): TimedOffset | undefined {
  let largest: TimedOffset | undefined;
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
  while (cursor.advance()) {
    const { offset, timestamp: timestampMs } = cursor;
    if (offset < from || timestampMs <= (largest?.timestampMs ?? -1)) continue;
    largest = { offset, timestampMs, leaderEpoch: batch.leaderEpoch };
  }
  return largest;
}
