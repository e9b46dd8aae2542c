import { type Arrivals, arrivalBefore } from '../../../core/log/arrivals.ts';
import { expiryOf, type RetentionLimits } from '../../../core/log/write/retention.ts';
import { bytesOf, indexAt, type Root } from '../format/manifest.ts';
import type { PartitionObjects } from '../partition-objects.ts';

/** A log at one moment. */
export interface LocalPart {
  readonly logStartOffset: number;
  readonly localStartOffset: number;
  readonly sizeInBytes: number;
  readonly arrivals: Arrivals;
}

/**
 * The log start that retention demands among the evicted records. Bytes that both the disk and the
 * bucket have count once.
 */
export async function expiredBefore(
  objects: PartitionObjects,
  root: Root,
  { logStartOffset, localStartOffset, sizeInBytes, arrivals }: LocalPart,
  limits: RetentionLimits,
  nowMs: number,
): Promise<number> {
  // The sum leaves out a chunk that reaches beyond the offset, so the log never seems larger than
  // it is.
  const bytesBefore = async (end: number): Promise<number> => {
    const at = indexAt(root.pages, end);
    const chunks = at < root.pages.length ? await objects.page(root.pages[at]!) : [];
    return bytesOf(root.pages.slice(0, at)) + bytesOf(chunks.slice(0, indexAt(chunks, end)));
  };
  let totalBytes =
    sizeInBytes + (await bytesBefore(localStartOffset)) - (await bytesBefore(logStartOffset));
  let startOffset = logStartOffset;
  const evicted = objects.chunks(
    root,
    ({ baseOffset, endOffset }) => endOffset > logStartOffset && baseOffset < localStartOffset,
  );
  for await (const { endOffset, bytes, maxTimestampMs, uploadedMs } of evicted) {
    const candidate = {
      sizeInBytes: endOffset <= localStartOffset ? bytes : 0,
      maxTimestampMs: maxTimestampMs < 0 ? uploadedMs : maxTimestampMs,
      arrivalMs: arrivalBefore(arrivals, endOffset),
    };
    if (expiryOf(candidate, totalBytes, limits, nowMs) === null) break;
    totalBytes -= candidate.sizeInBytes;
    startOffset = Math.min(endOffset, localStartOffset);
  }
  return startOffset;
}
