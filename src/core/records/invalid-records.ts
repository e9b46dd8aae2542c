import type { Refusal } from '../../base/model/refusal.ts';
import type { BatchView } from './batch-view.ts';
import { RecordCursor } from './record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from './record-times.ts';

/** As many as a batch of librdkafka has by default. More are not named, so the whole batch counts as invalid. */
const MAX_NAMED_RECORDS = 10_000;

/** Names the records that a readable batch is refused for; `null` if it has none. */
export function refuseRecords(
  batch: BatchView,
  refusal: Refusal,
  isInvalid: (record: RecordCursor) => boolean,
): Refusal | null {
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
  const invalidRecords: number[] = [];
  for (let index = 0; cursor.advance(); index++)
    if (isInvalid(cursor) && invalidRecords.push(index) > MAX_NAMED_RECORDS) return refusal;
  return invalidRecords.length === 0 ? null : { ...refusal, invalidRecords };
}
