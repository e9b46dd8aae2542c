import { Compression } from '../../codec/compression.ts';
import { visitRecords } from '../../coordinator/partition-log.ts';
import { nextTurn } from '../../env/abortable.ts';
import type { Clock, Random, Timers } from '../../env/ports.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { Offset } from '../../model/ids.ts';
import { BatchBuilder } from '../../records/batch-builder.ts';
import type { BatchProducer } from '../../records/seal-batch.ts';
import type { Partition } from '../../replication/partition.ts';
import { LiveRecords } from '../../schedule/live-records.ts';
import {
  isOutboxKey,
  isReadable,
  isRepeating,
  type StoredRecord,
} from '../../schedule/stored-records.ts';
import type { Window } from '../../schedule/window.ts';

/** Some milliseconds of work. */
export const SCAN_BYTES: number = 1024 * 1024;
const STRETCH_RECORDS = 20_000;

type Visit = (record: StoredRecord, offset: Offset) => void;

/**
 * A window needs a live record if this time is not beyond its horizon. It needs every outbox, and
 * every repeating entry.
 */
function urgencyOf(window: Window, key: Uint8Array, value: Uint8Array | null): number {
  if (value === null || !isReadable(key, value)) return Number.POSITIVE_INFINITY;
  return isOutboxKey(key) || isRepeating(value) ? 0 : window.dueOf(value);
}

const ignore = (): void => {};

export interface ShardLogParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
}

/**
 * A partition of `__scheduled` during one leadership. Reads include what is not committed yet, so
 * nothing may leave the broker before `committed` says so. All methods fail with `ApiError`.
 */
export class ScheduleLog {
  readonly #partition: Partition;
  readonly #parts: ShardLogParts;
  readonly #signal: AbortSignal;

  /** @param signal fires at the end of the leadership */
  constructor(partition: Partition, parts: ShardLogParts, signal: AbortSignal) {
    this.#partition = partition;
    this.#parts = parts;
    this.#signal = signal;
  }

  get startOffset(): Offset {
    return this.#partition.log.logStartOffset;
  }

  get endOffset(): Offset {
    return this.#partition.log.logEndOffset;
  }

  /** Appends one batch, and returns the offset of its first record. */
  append(records: readonly StoredRecord[], producer?: BatchProducer): number {
    this.#signal.throwIfAborted();
    const builder = new BatchBuilder({
      compression: Compression.none,
      ...(producer && { producer }),
    });
    const timestampMs = this.#parts.clock.wallMs();
    for (const { key, value } of records) builder.append({ key, value, timestampMs });
    const outcome = this.#partition.append(builder.build(), 'client');
    if (!outcome.ok) throw new ApiError(outcome.error, outcome.detail);
    return outcome.baseOffset;
  }

  /** Resolves when all records before `end` are committed. */
  committed(end: number, timeoutMs: number): Promise<void> {
    const deadlineMs = this.#parts.clock.monotonicMs() + timeoutMs;
    return new Promise((resolve, reject) => {
      this.#signal.throwIfAborted();
      this.#partition.whenSafe('all', {
        offset: end as Offset,
        deadlineMs,
        settle: (error) => (error === null ? resolve() : reject(new ApiError(error))),
      });
    });
  }

  /**
   * Visits the values at these offsets, except those that compaction has removed. `visit` must copy
   * what it keeps.
   */
  async valuesAt(
    offsets: readonly number[],
    visit: (value: Uint8Array, offset: number) => void,
  ): Promise<void> {
    const wanted = new Set(offsets);
    for (const from of offsets) {
      if (!wanted.has(from)) continue;
      await this.read(from as Offset, 1, ({ value }, offset) => {
        if (wanted.delete(offset) && value !== null) visit(value, offset);
      });
    }
  }

  /**
   * Fills a new window, and returns the number of unreadable records. It reads the log twice: first
   * for the live records, and then for the earliest of them. It calls `onFilled` in the turn in
   * which it reaches the end of the log.
   */
  async scan(window: Window, onFilled: () => void): Promise<number> {
    // A scan that has seen a record must see its tombstone, too. Compaction keeps those that a
    // subscriber lacks.
    const hold = { nextOffset: 0 as Offset, appended: ignore, offsetsMoved: ignore, ended: ignore };
    this.#partition.subscribe(hold);
    try {
      return await this.#fill(window, onFilled);
    } finally {
      this.#partition.unsubscribe(hold);
    }
  }

  async #fill(window: Window, onFilled: () => void): Promise<number> {
    const { random } = this.#parts;
    const { logStartOffset, logEndOffset: end } = this.#partition.log;
    const live = new LiveRecords([random.uint32(), random.uint32()]);
    /** The second pass leaves out the stretches that have nothing before the horizon. */
    const stretches: { readonly from: Offset; dueMs: number }[] = [];
    let count = 0;
    await this.#walk(logStartOffset, end, ({ key, value }, offset) => {
      live.apply(key, value, offset);
      if (count++ % STRETCH_RECORDS === 0)
        stretches.push({ from: offset, dueMs: Number.POSITIVE_INFINITY });
      const stretch = stretches.at(-1)!;
      stretch.dueMs = Math.min(stretch.dueMs, urgencyOf(window, key, value));
    });
    for (const [at, { from, dueMs }] of stretches.entries()) {
      if (dueMs > window.horizonMs) continue;
      await this.#walk(from, stretches[at + 1]?.from ?? end, ({ key, value }, offset) => {
        if (urgencyOf(window, key, value) <= window.horizonMs && live.has(key, offset))
          window.apply(key, value, offset);
      });
    }
    window.totals = live.totals;
    window.isCounted = true;
    const apply: Visit = ({ key, value }, offset) => window.apply(key, value, offset);
    await this.#walk(end, Number.POSITIVE_INFINITY, apply, onFilled);
    return live.unreadable;
  }

  /** Visits the records from `start` until `end`, or until the end of the log. */
  async #walk(start: Offset, end: number, visit: Visit, onEnd = ignore): Promise<void> {
    for (let from = start; from < Math.min(end, this.#partition.log.logEndOffset); ) {
      await nextTurn(this.#parts.timers);
      const read = await this.read(from, SCAN_BYTES, (record, offset) => {
        if (offset >= start && offset < end) visit(record, offset);
      });
      from = read.next;
    }
    onEnd();
  }

  /** Visits whole batches, and at least one. So the first records may lie before `from`. */
  async read(
    from: Offset,
    maxBytes: number,
    visit: Visit,
  ): Promise<{ readonly next: Offset; readonly bytes: number }> {
    const read = await this.#partition.readForFollower(from, maxBytes);
    try {
      this.#signal.throwIfAborted();
      if (!read.ok) throw new ApiError(read.error, read.detail);
      if (read.nextOffset === from)
        throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, `offset ${from} cannot be read yet`);
      for (const batches of read.batches) visitRecords(batches, visit);
      const bytes = read.batches.reduce((sum, { length }) => sum + length, 0);
      return { next: read.nextOffset, bytes };
    } finally {
      if (read.ok) read.release?.();
    }
  }
}
