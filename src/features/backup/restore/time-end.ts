import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import type { Archive } from '../archive.ts';
import { allChunksOf, batchesOf, type History } from './history.ts';

/** Where a partition ended at a time. */
export interface TimeEnd {
  readonly offset: number;
  /** The records before it that have a later timestamp. */
  readonly laterKept: number;
  /** The records after it whose timestamp is not later. */
  readonly earlierLeftOut: number;
}

export interface FoundEnd extends TimeEnd {
  /**
   * The end, or a later marker of a transaction before it. Compaction beyond this offset may have
   * removed values of that time, even if no later record is left.
   */
  readonly laterFrom: number;
}

/** What the backups around that time tell of the end, whatever the timestamps say. */
export interface Bounds {
  /** The records before this offset were there at that time. */
  readonly min: number;
  /** The records from this offset on were written later. */
  readonly max: number;
}

/**
 * Timestamps come from the clocks of producers, so they need not rise. Of all records with a later
 * time, the end is the one that leaves the fewest records on the wrong side.
 */
export class EndFinder {
  readonly #bounds: Bounds;
  #end: number | undefined;
  #laterKept = 0;
  /** Since `#end`. */
  #later = 0;
  #earlier = 0;

  constructor(bounds: Bounds) {
    this.#bounds = bounds;
  }

  /** Takes in the next records, which lie on one side of the time. */
  add(offset: number, count: number, isLater: boolean): void {
    if (isLater && offset < this.#bounds.min) {
      this.#laterKept += count;
    } else if (isLater) {
      this.#end ??= offset;
      this.#later += count;
    } else if (this.#end !== undefined) {
      this.#earlier += count;
      if (this.#earlier <= this.#later || offset >= this.#bounds.max) return;
      this.#laterKept += this.#later;
      [this.#end, this.#later, this.#earlier] = [undefined, 0, 0];
    }
  }

  result(logEnd: number): TimeEnd {
    return {
      offset: this.#end ?? logEnd,
      laterKept: this.#laterKept,
      earlierLeftOut: this.#earlier,
    };
  }
}

export async function findEnd(
  archive: Archive,
  history: History,
  untilMs: number,
  bounds: Bounds,
): Promise<FoundEnd> {
  const { start, end, uncheckedBefore } = history;
  const { value: first } = await archive
    .chunks(
      history.folder,
      allChunksOf(history),
      ({ from, latestMs }) => latestMs > untilMs || from < uncheckedBefore,
    )
    .next();
  const finder = new EndFinder(bounds);
  let laterFrom = end;
  for await (const batches of batchesOf(archive, history, first?.from ?? end)) {
    for (const batch of batches) {
      const { baseOffset, recordCount } = batch;
      if (batch.isControl || recordCount === 0) {
        if (batch.maxTimestamp > untilMs && baseOffset >= bounds.min)
          laterFrom = Math.min(laterFrom, baseOffset);
        continue;
      }
      if (batch.maxTimestamp <= untilMs && baseOffset >= uncheckedBefore) {
        finder.add(baseOffset, recordCount, false);
        continue;
      }
      const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
      while (cursor.advance())
        if (cursor.offset >= start) finder.add(cursor.offset, 1, cursor.timestamp > untilMs);
    }
  }
  const found = finder.result(end);
  return { ...found, laterFrom: Math.min(laterFrom, found.offset) };
}
