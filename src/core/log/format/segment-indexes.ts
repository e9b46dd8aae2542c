import { firstIndex } from '../../../base/model/first-index.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { OffsetIndex } from './offset-index.ts';
import { TimeIndex } from './time-index.ts';

/** Thinning stops at this mean distance of entries, which a read may have to walk. */
const MAX_GAP_BYTES = 1024 * 1024;

/** The content of both index files of a segment. */
export interface IndexContent {
  readonly offsets: Uint8Array;
  readonly times: Uint8Array;
}

/**
 * Both indexes of a segment, with Kafka's rule: a batch gets an entry if it begins more than the
 * interval after the last indexed one. The time index then gets the largest timestamp so far, if it
 * has grown, and again when the segment is closed. Both can be rebuilt from the batches.
 */
export class SegmentIndexes {
  readonly offsets: OffsetIndex;
  readonly times: TimeIndex;
  /**
   * Whether the time index of a closed segment was compared with its batches. Until then it is not
   * used; see `time-proof.ts`.
   */
  isTimeProved = false;
  /** The largest timestamp of all batches; -1 if none has one. */
  #maxTimestampMs = -1;
  /** The last offset of the batch with the largest timestamp. */
  #maxTimestampOffset: Offset;

  constructor(baseOffset: Offset, content?: IndexContent) {
    this.offsets = new OffsetIndex(baseOffset, content?.offsets);
    this.times = new TimeIndex(baseOffset, content?.times);
    this.#maxTimestampOffset = baseOffset;
    this.#resetMaxTimestamp();
  }

  get baseOffset(): Offset {
    return this.offsets.baseOffset;
  }

  get isEmpty(): boolean {
    return this.offsets.count === 0 && this.times.count === 0;
  }

  get memoryBytes(): number {
    return this.offsets.table.view.byteLength + this.times.table.view.byteLength;
  }

  get canThin(): boolean {
    const { count } = this.offsets;
    return count >= 4 && this.lastIndexedPosition / count <= MAX_GAP_BYTES / 2;
  }

  /**
   * A copy with about half the entries, evenly spread. It finds the same batches after a longer
   * walk. Each offset entry keeps the time entry of its batch, on which `truncateTo` relies.
   */
  thinned(): SegmentIndexes {
    const { offsets, times } = this;
    const thin = new SegmentIndexes(this.baseOffset);
    const keepTime = (at: number): void => {
      if (at >= 0) thin.times.maybeAppend(times.timestampAt(at), times.offsetAt(at));
    };
    const gapBytes = (2 * this.lastIndexedPosition) / offsets.count;
    for (let at = 0, time = -1; at < offsets.count; at++) {
      const position = offsets.positionAt(at);
      if (position - thin.lastIndexedPosition < gapBytes && at < offsets.count - 1) continue;
      const lastOffset = offsets.offsetAt(at);
      thin.offsets.append(lastOffset, position);
      while (time + 1 < times.count && times.offsetAt(time + 1) <= lastOffset) time++;
      keepTime(time);
    }
    keepTime(times.count - 1);
    thin.offsets.table.shrink();
    thin.times.table.shrink();
    thin.isTimeProved = this.isTimeProved;
    thin.#maxTimestampMs = this.#maxTimestampMs;
    thin.#maxTimestampOffset = this.#maxTimestampOffset;
    return thin;
  }

  get maxTimestampMs(): number {
    return this.#maxTimestampMs;
  }

  /** The position of the last batch with an entry. */
  get lastIndexedPosition(): number {
    return this.offsets.count === 0 ? 0 : this.offsets.positionAt(this.offsets.count - 1);
  }

  /** The position from which to search for the batch with `target`. */
  floorPosition(target: Offset): number {
    const index = this.offsets.floor(target);
    return index < 0 ? 0 : this.offsets.positionAt(index);
  }

  /** Where to search for a record of that time or later; `undefined` if there is none. */
  searchFrom(timestampMs: number): Offset | undefined {
    if (this.#maxTimestampMs < timestampMs) return undefined;
    const entry = this.times.lower(timestampMs);
    return entry < 0 ? this.baseOffset : this.times.offsetAt(entry);
  }

  /**
   * The timestamp to give to `searchFrom` when looking for the largest timestamp before
   * `endOffset`. The search then begins at the last entry before `endOffset` with a smaller
   * timestamp; no batch before that entry has a larger one.
   */
  peakBefore(endOffset: Offset): number {
    const beyond = firstIndex(this.times.count, (index) => this.times.offsetAt(index) >= endOffset);
    return beyond < this.times.count ? this.times.timestampAt(beyond) : this.#maxTimestampMs;
  }

  /**
   * Whether the entry for `position` belongs to the batch that ends with `lastOffset`. Every use of
   * an entry is checked with this.
   */
  agreesWith(position: number, lastOffset: Offset): boolean {
    if (position === 0) return true;
    const index = this.offsets.floor(lastOffset);
    return (
      index >= 0 &&
      this.offsets.offsetAt(index) === lastOffset &&
      this.offsets.positionAt(index) === position
    );
  }

  /** Adds the batch at `position`. Adding a batch again that the entries cover changes nothing. */
  add(position: number, lastOffset: Offset, maxTimestampMs: number, intervalBytes: number): void {
    if (maxTimestampMs > this.#maxTimestampMs) {
      this.#maxTimestampMs = maxTimestampMs;
      this.#maxTimestampOffset = lastOffset;
    }
    if (position - this.lastIndexedPosition > intervalBytes) {
      this.offsets.append(lastOffset, position);
      this.times.maybeAppend(this.#maxTimestampMs, this.#maxTimestampOffset);
    }
  }

  /** Adds the last entry of the time index: the largest timestamp. */
  finish(): void {
    this.times.maybeAppend(this.#maxTimestampMs, this.#maxTimestampOffset);
  }

  /**
   * Removes the entries at or after the batch at `position`, which begins with `endOffset`. The
   * largest timestamp then comes from the remaining entries only, so the batches after the last
   * entry must be added again.
   */
  truncateTo(position: number, endOffset: Offset): void {
    const { offsets, times } = this;
    const { count } = offsets;
    offsets.truncateTo(position);
    times.truncateTo(endOffset);
    // The time entry of a removed offset entry would hide the smaller timestamps before it from
    // the entries that fill the gap.
    if (offsets.count < count)
      times.truncateTo(
        offsets.count === 0
          ? this.baseOffset
          : ((offsets.offsetAt(offsets.count - 1) + 1) as Offset),
      );
    this.#maxTimestampMs = -1;
    this.#maxTimestampOffset = this.baseOffset;
    this.#resetMaxTimestamp();
  }

  /** Whether another batch might not fit. One time entry stays free for `finish`. */
  isFull(maxBytes: number): boolean {
    return (
      this.offsets.table.sizeInBytes + 8 > maxBytes || this.times.table.sizeInBytes + 24 > maxBytes
    );
  }

  problem(segmentBytes: number, endOffset: Offset): string | null {
    const ofOffsets = this.offsets.problem(segmentBytes, endOffset);
    if (ofOffsets !== null) return `.index: ${ofOffsets}`;
    const ofTimes = this.times.problem(endOffset);
    return ofTimes === null ? null : `.timeindex: ${ofTimes}`;
  }

  #resetMaxTimestamp(): void {
    const last = this.times.count - 1;
    // Entries from a file are checked later, by their checksum or by `problem`.
    if (last < 0 || !this.times.isPlausible(last)) return;
    this.#maxTimestampMs = this.times.timestampAt(last);
    this.#maxTimestampOffset = this.times.offsetAt(last);
  }
}
