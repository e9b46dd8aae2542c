import { CorruptError } from '../../codec/reader.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { readRecordTimes } from '../../records/record-times.ts';

/**
 * The latest timestamp of the records in a stored batch. The header may say something else, because
 * earlier versions stored what the client had written there. If the records cannot be read, the
 * header is all there is.
 */
export function latestTimestampOf(batch: BatchView): number {
  try {
    return readRecordTimes(batch).latestMs;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return batch.maxTimestamp;
  }
}
