import type { Offset } from '../../../base/model/ids.ts';
import { BATCH_HEADER_BYTES, BatchView, batchSizeAt } from '../../records/batch-view.ts';

/** The batches that a reader asks for. */
export interface BatchRange {
  /** Reading begins with the batch that holds this offset. */
  readonly from: Offset;
  /** Exclusive. A batch that holds this offset or a later one is not returned. */
  readonly endOffset: Offset;
  /** The most bytes to return. The first batch is returned even if it is larger. */
  readonly maxBytes: number;
}

/** Whole batches that lie side by side in a larger array; none if `start === end`. */
export interface BatchSlice {
  readonly start: number;
  readonly end: number;
  /** The offset after the last returned batch; `from` if there is none. */
  readonly nextOffset: Offset;
}

/**
 * Finds the wanted batches among those that begin at `position` of `bytes`. An incomplete batch at
 * the end is ignored. Throws `CorruptError` if the bytes are not batches.
 */
export function sliceBatches(bytes: Uint8Array, position: number, range: BatchRange): BatchSlice {
  let start = -1;
  let at = position;
  let nextOffset = range.from;
  while (hasWholeBatch(bytes, at)) {
    const batch = new BatchView(bytes, at);
    const { lastOffset } = batch;
    if (lastOffset >= range.from) {
      if (lastOffset >= range.endOffset) break;
      if (start >= 0 && at + batch.sizeInBytes - start > range.maxBytes) break;
      if (start < 0) start = at;
      nextOffset = batch.nextOffset;
    }
    at += batch.sizeInBytes;
  }
  return { start: start < 0 ? at : start, end: at, nextOffset };
}

/**
 * Whether the whole batch is there. A size smaller than a header counts as whole, so that
 * `BatchView` reports it.
 */
export function hasWholeBatch(bytes: Uint8Array, at: number): boolean {
  const size = batchSizeAt(bytes, at);
  return size >= 0 && Math.max(size, BATCH_HEADER_BYTES) <= bytes.length - at;
}
