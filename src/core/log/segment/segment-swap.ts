import type { FileSystem } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import {
  offsetFile,
  parseOffsetFile,
  parseSwapName,
  type SwapRange,
  swapName,
} from '../format/file-names.ts';
import type { SegmentIndexes } from '../format/segment-indexes.ts';
import { rebuildIndexes, saveIndexes } from './index-files.ts';
import { SEGMENT_SUFFIXES, Segment } from './segment.ts';

/**
 * Replaces segments by a compacted one, so that a crash leaves either the old ones or the new one.
 * The new file is written and fsynced under a temporary name. Its durable rename to `.swap` is the
 * commit point. Then the old segments are removed, and only after that is durable the file gets its
 * final name. Recovery finishes what a crash has interrupted.
 */

/** The name under which the new segment is written. Recovery removes such files. */
export const temporaryName = (from: Offset): string => `${offsetFile(from, '.log')}.tmp`;

/** Commits the swap. The temporary file must be durable. */
export async function commitSwap(
  files: FileSystem,
  folder: string,
  range: SwapRange,
): Promise<void> {
  await files.rename(`${folder}/${temporaryName(range.from)}`, `${folder}/${swapName(range)}`);
  await files.syncDirectory(folder);
}

/** Removes the segments that the new one replaces, and gives it its final name. */
export async function finishSwap(
  files: FileSystem,
  folder: string,
  range: SwapRange,
  indexes: SegmentIndexes,
): Promise<void> {
  for (const name of await files.list(folder)) {
    const parsed = parseOffsetFile(name);
    if (parsed === undefined || !SEGMENT_SUFFIXES.includes(parsed.suffix)) continue;
    const { at } = parsed;
    if (at > range.from && at < range.to) await files.removeFile(`${folder}/${name}`);
  }
  const segment = new Segment(folder, range.from);
  await saveIndexes(files, segment, indexes, { sync: true });
  await files.syncDirectory(folder);
  await files.rename(`${folder}/${swapName(range)}`, `${folder}/${offsetFile(range.from, '.log')}`);
}

/**
 * The swaps among a folder's file names. The last rename of a swap is not synced, so a power cut may
 * keep its `.swap` file beside that of a later swap, which has merged the segment into a larger one.
 */
export function swapsIn(names: readonly string[]): { current: SwapRange[]; outdated: SwapRange[] } {
  const all = names.flatMap((name) => parseSwapName(name) ?? []);
  const isOutdated = (range: SwapRange): boolean =>
    all.some((other) => other !== range && other.from <= range.from && other.to >= range.to);
  return { current: all.filter((range) => !isOutdated(range)), outdated: all.filter(isOutdated) };
}

/** Finishes the swaps that a crash has interrupted. */
export async function recoverSwaps(
  files: FileSystem,
  folder: string,
  intervalBytes: number,
): Promise<void> {
  const { current: ranges, outdated } = swapsIn(await files.list(folder));
  // The process may have died before the `.swap` name was durable. It must be durable before the
  // old segments are removed.
  if (ranges.length > 0) await files.syncDirectory(folder);
  for (const range of outdated) await files.removeFile(`${folder}/${swapName(range)}`);
  for (const range of ranges) {
    const file = await files.open(`${folder}/${swapName(range)}`, 'read');
    try {
      const segment = new Segment(folder, range.from);
      segment.sizeInBytes = await file.size();
      segment.endOffset = range.to;
      const { indexes } = await rebuildIndexes(segment, file, intervalBytes);
      await finishSwap(files, folder, range, indexes);
    } finally {
      await file.close();
    }
  }
}
