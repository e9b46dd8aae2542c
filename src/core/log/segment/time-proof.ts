import type { File } from '../../../base/env/ports.ts';
import { assert } from '../../../base/model/assert.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { BATCH_HEADER_BYTES, BatchField, type BatchView } from '../../records/batch-view.ts';
import { IndexMismatchError } from '../disk/disk-health.ts';
import { BatchScanner } from '../format/batch-scanner.ts';
import { latestTimestampOf } from '../format/latest-timestamp.ts';
import { SegmentInspection } from '../format/segment-inspection.ts';
import type { Segment } from './segment.ts';
import type { OpenSegment } from './segment-readers.ts';

/**
 * Checks the time index of a segment against its batches. The index file has no checksum, and
 * retention deletes records by it. Timestamps of entries only rise. So if an entry has the largest
 * timestamp of its own batch, it is also right about all batches before it.
 *
 * The checks throw `IndexMismatchError` if the index is wrong, and `CorruptError` for bytes that
 * are not batches.
 */

/** The largest timestamp of a segment; -1 if it has none. */
export async function maxTimestampOf(open: OpenSegment, segment: Segment): Promise<number> {
  const { indexes } = open;
  // Indexes in memory were built from the batches.
  if (segment.indexes !== null || indexes.isTimeProved) return indexes.maxTimestampMs;
  if (segment.hasClaimedTimes) {
    const path = segment.path('.timeindex');
    throw new IndexMismatchError(`${path}: an earlier version made it of what producers claimed`);
  }
  const last = indexes.times.count - 1;
  const lastMs = last < 0 ? -1 : indexes.times.timestampAt(last);
  const inspection = inspectFrom(
    open,
    segment,
    last < 0 ? segment.baseOffset : indexes.times.offsetAt(last),
  );
  let isFound = last < 0;
  while (await inspection.fill()) {
    for (let batch = inspection.next(); batch !== null; batch = inspection.next()) {
      isFound ||= isEntry(open, last, batch);
      if (isFound && latestTimestampOf(batch) > lastMs) throw misled(segment, 'its end');
    }
  }
  if (!isFound) throw misled(segment, `entry ${last}`);
  indexes.isTimeProved = true;
  return indexes.maxTimestampMs;
}

/**
 * The offset from which to search for a record of that time or later; `undefined` if there is none.
 */
export async function provedSearchFrom(
  open: OpenSegment,
  segment: Segment,
  timestampMs: number,
): Promise<Offset | undefined> {
  await maxTimestampOf(open, segment);
  const from = open.indexes.searchFrom(timestampMs);
  const entry = open.indexes.times.lower(timestampMs);
  if (from !== undefined && entry >= 0 && segment.indexes === null) {
    await proveEntry(open, segment, entry);
  }
  return from;
}

/**
 * The largest timestamp in the first batch that has records; -1 if there is none. Compaction and
 * restores leave empty batches, which have no time.
 */
export async function firstTimestampIn(file: File, sizeInBytes: number): Promise<number> {
  const header = await file.read(0, BATCH_HEADER_BYTES);
  assert(header.length === BATCH_HEADER_BYTES, 'a segment that is not empty has a batch');
  const view = new DataView(header.buffer, header.byteOffset);
  if (view.getInt32(BatchField.recordCount) > 0)
    return Number(view.getBigInt64(BatchField.maxTimestamp));
  const scanner = new BatchScanner(file, { from: 0, to: sizeInBytes });
  while (await scanner.fill())
    for (let batch = scanner.next(); batch !== null; batch = scanner.next())
      if (batch.recordCount > 0) return batch.maxTimestamp;
  return -1;
}

async function proveEntry(open: OpenSegment, segment: Segment, entry: number): Promise<void> {
  const target = open.indexes.times.offsetAt(entry);
  const inspection = inspectFrom(open, segment, target);
  while (await inspection.fill()) {
    for (let batch = inspection.next(); batch !== null; batch = inspection.next()) {
      if (isEntry(open, entry, batch)) return;
      if (batch.lastOffset >= target) throw misled(segment, `entry ${entry}`);
    }
  }
  throw misled(segment, `entry ${entry}`);
}

const isEntry = ({ indexes: { times } }: OpenSegment, entry: number, batch: BatchView): boolean =>
  times.offsetAt(entry) === batch.lastOffset &&
  times.timestampAt(entry) === latestTimestampOf(batch);

function inspectFrom(
  { file, indexes }: OpenSegment,
  segment: Segment,
  target: Offset,
): SegmentInspection {
  const from = indexes.floorPosition(target);
  return new SegmentInspection(file, {
    from,
    to: segment.sizeInBytes,
    endOffset: segment.endOffset,
    epochs: null,
    nextOffset: segment.baseOffset,
    ...(from === 0 ? {} : { isFirst: ({ lastOffset }) => indexes.agreesWith(from, lastOffset) }),
  });
}

const misled = (segment: Segment, what: string): IndexMismatchError =>
  new IndexMismatchError(`${segment.path('.timeindex')}: ${what} does not agree with the batches`);
