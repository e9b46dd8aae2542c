import { CorruptError } from '../../../base/codec/reader.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { readRecordTimes } from '../../records/record-times.ts';

/**
 * The latest timestamp of the records in a stored batch. The header may differ, because earlier
 * versions stored what the client had written there. If the records cannot be read, it returns the
 * header's timestamp.
 */
export function latestTimestampOf(batch: BatchView): number {
  try {
    return readRecordTimes(batch).latestMs;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return batch.maxTimestamp;
  }
}
