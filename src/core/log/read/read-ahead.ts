import { nextTurn } from '../../../base/env/abortable.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import type { BatchRange } from '../format/batch-slice.ts';
import type { LentSegmentRead } from '../segment/segment-read.ts';

/** Each range occupies one read buffer of a little more than a megabyte. */
const MAX_RANGES = 8;
/**
 * For this time a range waits for its reader. After that, another reader's range may replace it.
 */
const KEEP_MS = 1000;

/** A log whose generation rises with every truncation. */
interface Truncatable {
  readonly generation: number;
}

/** A range that a reader will probably ask for next. It is being read, or ready. */
interface AheadRange {
  readonly log: Truncatable;
  readonly range: BatchRange;
  /** The generation of the log when the read began. */
  readonly generation: number;
  readonly beganMs: number;
  /** Never rejects; null if the read failed. */
  readonly read: Promise<LentSegmentRead | null>;
}

/**
 * Reads the next range for readers that read a log in order. It is read and checked while they
 * handle the range before.
 *
 * When there are more readers than slots, some keep their slot and the others get no read-ahead. If
 * a new range always replaced the oldest, many readers that take turns would all find their ranges
 * gone.
 */
export class ReadAhead {
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** Oldest first. */
  #ranges: AheadRange[] = [];

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /**
   * Returns the read that was begun for this range and removes it; undefined if there is none, or
   * it is no longer valid.
   */
  take(log: Truncatable, range: BatchRange): Promise<LentSegmentRead | null> | undefined {
    const at = this.#ranges.findIndex(
      (logRange) =>
        logRange.log === log &&
        logRange.range.from === range.from &&
        logRange.range.maxBytes <= range.maxBytes,
    );
    if (at === -1) return undefined;
    const [taken] = this.#ranges.splice(at, 1) as [AheadRange];
    // A truncation may have replaced the batches. The new request may also end earlier than the old
    // one.
    const isGood = taken.generation === log.generation && taken.range.endOffset <= range.endOffset;
    if (isGood) return taken.read;
    discard(taken);
    return undefined;
  }

  /** Starts to read a range in advance, if there is a free slot. */
  begin(log: Truncatable, range: BatchRange, read: () => Promise<LentSegmentRead | null>): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#ranges.length === MAX_RANGES) {
      if (nowMs - this.#ranges[0]!.beganMs < KEEP_MS) return;
      discard(this.#ranges.shift()!);
    }
    const { generation } = log;
    // Waits for the next turn, so that the current response is sent first.
    const begun = nextTurn(this.#timers).then(() =>
      generation === log.generation ? read() : null,
    );
    this.#ranges.push({ log, range, generation, beganMs: nowMs, read: begun });
  }

  /** Drops the ranges of a log that is closed or compacted. */
  forget(log: Truncatable): void {
    for (const range of this.#ranges) if (range.log === log) discard(range);
    this.#ranges = this.#ranges.filter((range) => range.log !== log);
  }
}

function discard({ read }: AheadRange): void {
  void read.then((brought) => brought?.release?.());
}
