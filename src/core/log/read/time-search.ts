import { type Offset, offset } from '../../../base/model/ids.ts';
import { BatchView } from '../../records/batch-view.ts';
import { StorageError } from '../disk/disk-health.ts';
import type { BatchRange } from '../format/batch-slice.ts';
import { latestTimestampOf } from '../format/latest-timestamp.ts';
import { findByTime, findLargest, type TimedOffset } from '../format/time-lookup.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import { maxTimestampOf, provedSearchFrom } from '../segment/time-proof.ts';
import type { LogReadOutcome } from './read-types.ts';

/** The size of one read while searching for a record by time. */
const LOOKUP_BYTES = 256 * 1024;

type Read = (range: BatchRange, intervalBytes: number) => LogReadOutcome | Promise<LogReadOutcome>;

/** What the index tells about the largest timestamp of a segment. */
interface Peak {
  /** No batch has a larger timestamp. The batch that has it may lie beyond the readable range. */
  readonly maxTimestampMs: number;
  /** The search begins here. All batches before this one have smaller timestamps. */
  readonly from: Offset;
}

/** A batch and its largest timestamp. */
interface TimedBatch {
  readonly timestampMs: number;
  readonly batch: BatchView;
}

/**
 * Finds records by their timestamps. The indexes give a position near the record, and the batches
 * are scanned from there.
 */
export class TimeSearch {
  readonly #shared: LogShared;
  readonly #state: LogState;
  readonly #read: Read;

  constructor(shared: LogShared, state: LogState, read: Read) {
    this.#shared = shared;
    this.#state = state;
    this.#read = read;
  }

  /**
   * The first record before `endOffset` with a timestamp of at least `timestampMs`. Throws if the
   * log cannot be read.
   */
  async firstFrom(
    timestampMs: number,
    endOffset: Offset,
    intervalBytes: number,
  ): Promise<TimedOffset | undefined> {
    for (const { baseOffset, endOffset: segmentEnd } of [...this.#state.segments]) {
      if (baseOffset >= endOffset) return undefined;
      const from = await this.#beginInSegment(baseOffset, timestampMs, intervalBytes);
      if (from === undefined) continue;
      const range = { from, to: Math.min(segmentEnd, endOffset), endOffset };
      for await (const { batches, from: at } of this.#pieces(range, intervalBytes)) {
        const found = findByTime(batches, timestampMs, at);
        if (found !== undefined) return found;
      }
    }
    return undefined;
  }

  /**
   * The record before `endOffset` with the largest timestamp; the first one if several have it.
   * `undefined` if no record has a timestamp. Throws if the log cannot be read.
   */
  async largest(endOffset: Offset, intervalBytes: number): Promise<TimedOffset | undefined> {
    let largest: TimedBatch | undefined;
    // Begins with the newest segment. It mostly has the largest timestamp, and then no other
    // segment is read.
    for (const { baseOffset, endOffset: segmentEnd } of [...this.#state.segments].reverse()) {
      if (baseOffset >= endOffset) continue;
      const leastMs = largest?.timestampMs ?? 0;
      const peak = await this.#peakOf(baseOffset, { endOffset, leastMs }, intervalBytes);
      if (peak === undefined) continue;
      const range = { from: peak.from, to: Math.min(segmentEnd, endOffset), endOffset };
      const found = await this.#largestBatch(range, peak.maxTimestampMs, intervalBytes);
      if (found !== undefined && found.timestampMs >= leastMs) largest = found;
    }
    return largest && findLargest(largest.batch, this.#state.logStartOffset);
  }

  async #largestBatch(
    range: SearchRange,
    maxTimestampMs: number,
    intervalBytes: number,
  ): Promise<TimedBatch | undefined> {
    let largest: TimedBatch | undefined;
    for await (const { batches } of this.#pieces(range, intervalBytes)) {
      for (let at = 0; at < batches.length;) {
        const batch = new BatchView(batches, at);
        at += batch.sizeInBytes;
        const { logStartOffset } = this.#state;
        // The log starts inside this batch, so the record with its largest timestamp may be
        // deleted.
        const timestampMs =
          batch.baseOffset < logStartOffset
            ? (findLargest(batch, logStartOffset)?.timestampMs ?? -1)
            : latestTimestampOf(batch);
        if (timestampMs > (largest?.timestampMs ?? -1)) largest = { timestampMs, batch };
        if (timestampMs >= maxTimestampMs) return largest;
      }
    }
    return largest;
  }

  /** Yields the batches of a range of a segment, with the offset from which they count. */
  async *#pieces(
    { from: first, to, endOffset }: SearchRange,
    intervalBytes: number,
  ): AsyncGenerator<{ readonly batches: Uint8Array; readonly from: Offset }> {
    for (let from = first; ;) {
      // During a read the log start may have risen, or the end may have been truncated.
      from = offset(Math.max(from, this.#state.logStartOffset));
      if (from >= Math.min(to, this.#state.logEndOffset)) return;
      const outcome = await this.#read({ from, endOffset, maxBytes: LOOKUP_BYTES }, intervalBytes);
      if (!outcome.ok) throw new StorageError(outcome.detail);
      if (outcome.bytes === 0) return;
      for (const batches of outcome.batches) yield { batches, from };
      from = outcome.nextOffset;
    }
  }

  /** Where to search a segment for a record of that time; `undefined` if it has none. */
  async #beginInSegment(
    base: Offset,
    timestampMs: number,
    intervalBytes: number,
  ): Promise<Offset | undefined> {
    // Retention may have deleted the segment during the search of the one before.
    const segment = this.#state.segments.find((candidate) => candidate.baseOffset === base);
    if (segment === undefined || segment.isEmpty) return undefined;
    // Indexes in memory were built from the batches.
    if (segment.indexes !== null) return segment.indexes.searchFrom(timestampMs);
    return await this.#shared.readers.use(segment, intervalBytes, (open) =>
      provedSearchFrom(open, segment, timestampMs),
    );
  }

  /** `undefined` if all timestamps of the segment are below `leastMs`. */
  async #peakOf(
    base: Offset,
    { endOffset, leastMs }: { readonly endOffset: Offset; readonly leastMs: number },
    intervalBytes: number,
  ): Promise<Peak | undefined> {
    const segment = this.#state.segments.find((candidate) => candidate.baseOffset === base);
    if (segment === undefined || segment.isEmpty) return undefined;
    const { indexes } = segment;
    if (indexes !== null) {
      const { maxTimestampMs } = indexes;
      if (maxTimestampMs < leastMs) return undefined;
      const from = indexes.searchFrom(indexes.peakBefore(endOffset));
      return from === undefined ? undefined : { maxTimestampMs, from };
    }
    return await this.#shared.readers.use(segment, intervalBytes, async (open) => {
      const maxTimestampMs = await maxTimestampOf(open, segment);
      if (maxTimestampMs < leastMs) return undefined;
      const from = await provedSearchFrom(open, segment, open.indexes.peakBefore(endOffset));
      return from === undefined ? undefined : { maxTimestampMs, from };
    });
  }
}

/** A part of a segment, and the end of the readable offsets. */
interface SearchRange {
  readonly from: Offset;
  readonly to: number;
  readonly endOffset: Offset;
}
