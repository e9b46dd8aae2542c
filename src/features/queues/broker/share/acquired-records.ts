import { Compression } from '../../../../base/codec/compression.ts';
import { ByteWriter } from '../../../../base/codec/writer.ts';
import { BATCH_HEADER_BYTES } from '../../../../core/records/batch-view.ts';
import { writeRecord } from '../../../../core/records/record.ts';
import { sealBatch } from '../../../../core/records/seal-batch.ts';
import type { Offer } from '../job-records.ts';
import type { AcquiredRange, AcquiredRecords } from './share-messages.ts';

const MAX_DELIVERY_COUNT = 2 ** 15 - 1;
const MAX_OFFSET_DELTA = 2 ** 31 - 1;

/**
 * Puts jobs of one partition into new batches, under their own offsets. The batches of the log
 * would also bring the records of other members, and those that a filter holds back.
 */
export function acquiredRecords(offers: readonly Offer[]): AcquiredRecords {
  const ranges: AcquiredRange[] = [];
  const batches: Offer[][] = [];
  for (const offer of offers.toSorted((a, b) => a.job.offset - b.job.offset)) {
    const { offset, failures } = offer.job;
    const deliveryCount = Math.min(failures + 1, MAX_DELIVERY_COUNT);
    const range = ranges.at(-1);
    if (range?.lastOffset === offset - 1 && range.deliveryCount === deliveryCount)
      range.lastOffset = offset;
    else ranges.push({ firstOffset: offset, lastOffset: offset, deliveryCount });
    const batch = batches.at(-1);
    if (batch !== undefined && offset - batch[0]!.job.offset <= MAX_OFFSET_DELTA) batch.push(offer);
    else batches.push([offer]);
  }
  return { ranges, batches: batches.map(batchOf) };
}

function batchOf(offers: readonly Offer[]): Uint8Array {
  const baseOffset = offers[0]!.job.offset;
  const baseTimestamp = offers[0]!.record.timestampMs;
  let maxTimestamp = baseTimestamp;
  const writer = new ByteWriter();
  writer.reserve(BATCH_HEADER_BYTES);
  for (const { job, record } of offers) {
    const { key = null, value = null, timestampMs } = record;
    const headers = record.headers.map(({ key, value = null }) => ({ key, value }));
    maxTimestamp = Math.max(maxTimestamp, timestampMs);
    writeRecord(
      writer,
      { key, value, headers, timestampMs },
      { offsetDelta: job.offset - baseOffset, timestampDelta: timestampMs - baseTimestamp },
    );
  }
  const bytes = writer.toBytes();
  sealBatch(bytes, {
    baseOffset,
    baseTimestamp,
    maxTimestamp,
    recordCount: offers.length,
    compression: Compression.none,
    isTransactional: false,
    isControl: false,
    lastOffsetDelta: offers.at(-1)!.job.offset - baseOffset,
    producer: undefined,
  });
  return bytes;
}
