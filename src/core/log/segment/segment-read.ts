import { CorruptError } from '../../../base/codec/reader.ts';
import { assert } from '../../../base/model/assert.ts';
import { type Offset, offsetAfter } from '../../../base/model/ids.ts';
import { BatchView, batchSizeAt } from '../../records/batch-view.ts';
import { IndexMismatchError } from '../disk/disk-health.ts';
import { headerProblem } from '../format/batch-check.ts';
import { BatchScanner } from '../format/batch-scanner.ts';
import { type BatchRange, hasWholeBatch } from '../format/batch-slice.ts';
import type { LeaderEpochs } from '../format/leader-epochs.ts';
import { DamagedError, SegmentInspection } from '../format/segment-inspection.ts';
import type { Segment } from './segment.ts';
import type { OpenSegment } from './segment-readers.ts';

/**
 * Extra bytes to read, because the search begins at an index entry before the wanted batch. Entries
 * are about this far apart if batches are small.
 */
const APPROACH_BYTES = 16 * 1024;
/** The largest single read. A reader that asks for more gets it in steps. */
const MAX_READ_BYTES = 64 * 1024 * 1024;

const NO_BYTES = new Uint8Array(0);
const NOTHING = { batches: [], bytes: 0, isContinued: false };

/** The batches that were read from a segment. */
export interface SegmentRead {
  readonly batches: readonly Uint8Array[];
  readonly bytes: number;
  readonly nextOffset: Offset;
  /** The read began where another one had ended, or at the start of the segment. */
  readonly isContinued: boolean;
}

/** A read whose buffer may have to be returned. */
export interface LentSegmentRead extends SegmentRead {
  /** See `LogRead`. */
  readonly release?: () => void;
}

/**
 * Reads batches from the written part of a segment. Each is compared with the batch before, the
 * index, the leader epochs and its checksum. The read stops before damage. If the first wanted
 * batch is damaged, it throws `DamagedError`. Sound batches behind damage can still be read.
 *
 * @param spare a buffer to read into, of at least `chunkBytes(range)` bytes
 */
export async function readSegment(
  open: OpenSegment,
  segment: Segment,
  range: BatchRange,
  epochs: LeaderEpochs | null,
  spare?: Uint8Array,
): Promise<SegmentRead> {
  // Fixed now, as the file may grow during the read.
  const end = segment.writtenBytes;
  const isThere = end === segment.sizeInBytes && range.from < segment.endOffset;
  const known = open.ends.positionOf(range.from);
  let position = known ?? open.indexes.floorPosition(range.from);
  let expected: Offset | null = known === undefined ? null : range.from;
  if (position === 0) expected = segment.baseOffset;
  const isContinued = known !== undefined || range.from === segment.baseOffset;
  while (position < end) {
    const wanted = Math.min(chunkBytes(range), end - position);
    let chunk = await open.file.read(position, wanted, spare);
    const size = batchSizeAt(chunk, 0);
    const isTruncated = size > chunk.length && size <= Math.min(end - position, MAX_READ_BYTES);
    if (isTruncated) chunk = await open.file.read(position, size);
    const isRight = expected !== null || isIndexed(open, segment, chunk, position);
    const slice = soundSlice(isRight ? chunk : NO_BYTES, range, expected, epochs);
    if (slice.end > slice.start) {
      const batches = chunk.subarray(slice.start, slice.end);
      open.ends.add(slice.nextOffset, position + slice.end);
      const { nextOffset } = slice;
      return { batches: [batches], bytes: batches.length, nextOffset, isContinued };
    }
    if (slice.isComplete) return { ...NOTHING, nextOffset: range.from };
    if (slice.isDamaged || slice.end === 0) {
      return await readBehindDamage(open, segment, range, end, epochs);
    }
    position += slice.end;
    expected = slice.expected;
  }
  if (isThere) return await readBehindDamage(open, segment, range, end, epochs);
  return { ...NOTHING, nextOffset: range.from };
}

/** The size of the first read for a range, when the sizes of its batches are not known yet. */
export const chunkBytes = ({ maxBytes }: BatchRange): number =>
  Math.min(maxBytes, MAX_READ_BYTES) + APPROACH_BYTES;

/**
 * Finds the batch that holds `target` and returns its position and base offset. If there is none,
 * it returns the end of the segment.
 */
export async function findBatch(
  open: OpenSegment,
  segment: Segment,
  target: Offset,
): Promise<{
  readonly position: number;
  readonly baseOffset: Offset;
  readonly isControl?: boolean;
}> {
  const from = open.indexes.floorPosition(target);
  const scanner = new BatchScanner(open.file, { from, to: segment.writtenBytes });
  let nextOffset = segment.baseOffset;
  while (await scanner.fill()) {
    let position = scanner.position;
    for (let batch = scanner.next(); batch !== null; batch = scanner.next()) {
      if (position === from && !open.indexes.agreesWith(from, batch.lastOffset)) {
        throw new IndexMismatchError(
          `${segment.path('.log')} at byte ${from}: the index knows another batch`,
        );
      }
      if (batch.lastOffset >= target)
        return { position, baseOffset: batch.baseOffset, isControl: batch.isControl };
      nextOffset = batch.nextOffset;
      position = scanner.position;
    }
  }
  if (scanner.problem !== null) {
    throw new CorruptError(
      `${segment.path('.log')} at byte ${scanner.position}: ${scanner.problem}`,
    );
  }
  return { position: scanner.position, baseOffset: nextOffset };
}

/** The sound part of the wanted batches in a chunk. */
interface SoundSlice {
  readonly start: number;
  readonly end: number;
  /** The offset at which to continue. */
  readonly nextOffset: Offset;
  /** The offset of the batch at `end`; `null` if it is not known. */
  readonly expected: Offset | null;
  /** The first wanted batch reaches the end offset, so there is nothing to return. */
  readonly isComplete: boolean;
  /** The batch at `end` is not sound. */
  readonly isDamaged: boolean;
}

// Hot path when old batches are read: one view and one checksum for each batch, nothing else.
function soundSlice(
  chunk: Uint8Array,
  range: BatchRange,
  firstOffset: Offset | null,
  epochs: LeaderEpochs | null,
): SoundSlice {
  let start = -1;
  let at = 0;
  let expected = firstOffset;
  let nextOffset = range.from;
  let isComplete = false;
  let isDamaged = false;
  try {
    while (hasWholeBatch(chunk, at)) {
      const batch = new BatchView(chunk, at);
      const { baseOffset, lastOffset, sizeInBytes } = batch;
      isDamaged = expected !== null && baseOffset !== expected;
      if (isDamaged) break;
      if (lastOffset >= range.from) {
        const isBeyond = lastOffset >= range.endOffset;
        if (start >= 0 && (isBeyond || at + sizeInBytes - start > range.maxBytes)) break;
        isDamaged = headerProblem(batch, epochs) !== null || !batch.isCrcValid();
        isComplete = isBeyond && !isDamaged;
        if (isDamaged || isComplete) break;
        if (start < 0) start = at;
        nextOffset = batch.nextOffset;
      }
      expected = batch.nextOffset;
      at += sizeInBytes;
    }
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    isDamaged = true;
  }
  return { start: start < 0 ? at : start, end: at, nextOffset, expected, isComplete, isDamaged };
}

/**
 * Returns the one batch that holds `range.from` when there is damage before it. Throws
 * `DamagedError` if that batch itself is lost.
 */
async function readBehindDamage(
  { file, indexes }: OpenSegment,
  segment: Segment,
  range: BatchRange,
  end: number,
  epochs: LeaderEpochs | null,
): Promise<SegmentRead> {
  // Begins one entry earlier, as the batch of this entry may be the damaged one.
  const entry = indexes.offsets.floor(range.from) - 1;
  const from = entry < 0 ? 0 : indexes.offsets.positionAt(entry);
  const inspection = new SegmentInspection(file, {
    from,
    to: end,
    endOffset: segment.endOffset,
    epochs,
    nextOffset:
      entry < 1 ? segment.baseOffset : offsetAfter(indexes.offsets.offsetAt(entry - 1), 1),
    ...(entry < 0 ? {} : { isFirst: ({ lastOffset }) => indexes.agreesWith(from, lastOffset) }),
  });
  const found = await firstReaching(inspection, range.from);
  if (found !== null && found.baseOffset <= range.from) {
    if (found.lastOffset >= range.endOffset) return { ...NOTHING, nextOffset: range.from };
    const { bytes, nextOffset } = found;
    return { batches: [bytes], bytes: bytes.length, nextOffset, isContinued: false };
  }
  const damage = inspection.damages.findLast(({ fromOffset }) => fromOffset <= range.from);
  assert(damage !== undefined, 'an offset that no batch holds lies in a damaged stretch');
  throw new DamagedError(segment.path('.log'), damage);
}

/** The first batch that ends at or after `target`. */
async function firstReaching(
  inspection: SegmentInspection,
  target: Offset,
): Promise<BatchView | null> {
  while (await inspection.fill()) {
    for (let batch = inspection.next(); batch !== null; batch = inspection.next()) {
      if (batch.lastOffset >= target) return batch;
    }
  }
  return null;
}

/**
 * Whether the index entry really leads to this batch. Throws `IndexMismatchError` if the entry may
 * be wrong. Indexes in memory were built from the batches, so with them the segment is damaged.
 */
function isIndexed(
  open: OpenSegment,
  segment: Segment,
  chunk: Uint8Array,
  position: number,
): boolean {
  let problem: string;
  try {
    const { lastOffset } = new BatchView(chunk, 0);
    if (open.indexes.agreesWith(position, lastOffset)) return true;
    problem = `a batch that ends at ${lastOffset}, the index knows another`;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    problem = error.message;
  }
  if (segment.indexes !== null) return false;
  throw new IndexMismatchError(`${segment.path('.log')} at byte ${position}: ${problem}`);
}
