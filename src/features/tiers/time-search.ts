import { findByTime, findLargest, type TimedOffset } from '../../core/log/format/time-lookup.ts';
import type { OffsetRange } from '../../core/log/remote-logs.ts';
import { splitBatches } from '../../core/records/validate-batch.ts';
import type { Extent, Root } from './format/manifest.ts';
import type { PartitionObjects } from './partition-objects.ts';

const overlaps = ({ baseOffset, endOffset }: Extent, { from, to }: OffsetRange): boolean =>
  endOffset > from && baseOffset < to;

/** The first record of a range with a timestamp of at least `timestampMs`. */
export async function firstFrom(
  objects: PartitionObjects,
  root: Root,
  timestampMs: number,
  range: OffsetRange,
): Promise<TimedOffset | undefined> {
  const isWanted = (extent: Extent): boolean =>
    overlaps(extent, range) && extent.maxTimestampMs >= timestampMs;
  for await (const chunk of objects.chunks(root, isWanted))
    for (const block of (await objects.index(chunk)).filter(isWanted)) {
      const found = findByTime(await objects.batches(chunk, [block]), timestampMs, range.from);
      if (found !== undefined) return found.offset < range.to ? found : undefined;
    }
  return undefined;
}

/** The first record of a range with its largest timestamp. */
export async function largestIn(
  objects: PartitionObjects,
  root: Root,
  range: OffsetRange,
): Promise<TimedOffset | undefined> {
  let best: TimedOffset | undefined;
  const beats = (timestampMs: number, at: number): boolean =>
    timestampMs > (best?.timestampMs ?? -1) ||
    (timestampMs === best?.timestampMs && at < best.offset);
  // The first mostly has the record, unless that lies outside the range.
  const promising = <T extends Extent>(extents: readonly T[]): Iterable<T> =>
    extents
      .filter((extent) => overlaps(extent, range))
      .sort((a, b) => b.maxTimestampMs - a.maxTimestampMs)
      .values()
      .filter(({ maxTimestampMs, baseOffset }) => beats(maxTimestampMs, baseOffset));
  for (const page of promising(root.pages))
    for (const chunk of promising(await objects.page(page)))
      for (const block of promising(await objects.index(chunk)))
        for (const batch of splitBatches(await objects.batches(chunk, [block]))) {
          const found = batch.baseOffset < range.to ? findLargest(batch, range.from) : undefined;
          if (found !== undefined && beats(found.timestampMs, found.offset)) best = found;
        }
  return best;
}
