import { CorruptError } from '../../../base/codec/reader.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { checkPlace } from './keyed-partition.ts';

/**
 * Refuses a producer's batches if one of their keys belongs to another partition. Its history would
 * be split.
 */
export function findMisplacedKey(
  records: Uint8Array,
  partition: number,
  partitionCount: number,
): Refusal | null {
  if (partitionCount === 1) return null;
  try {
    for (const batch of splitBatches(records)) {
      const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
      while (cursor.advance()) {
        const misplaced = cursor.hasKey ? checkPlace(cursor.key!, partition, partitionCount) : null;
        if (misplaced !== null) return misplaced;
      }
    }
  } catch (error) {
    // The log refuses such a batch, and says what is wrong with it.
    if (!(error instanceof CorruptError)) throw error;
  }
  return null;
}
