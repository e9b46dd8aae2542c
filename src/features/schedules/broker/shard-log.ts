import { Compression } from '../../../base/codec/compression.ts';
import { nextTurn } from '../../../base/env/abortable.ts';
import { SerialQueue } from '../../../base/env/concurrency.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { visitRecords } from '../../../core/coordinator/partition-log.ts';
import { checkReadable } from '../../../core/coordinator/shard-log.ts';
import { BatchBuilder } from '../../../core/records/batch-builder.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import type { BatchProducer } from '../../../core/records/seal-batch.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { isReadable, type StoredRecord } from '../rules/stored-records.ts';
import type { Window } from '../rules/window.ts';

/** A few milliseconds of work. */
export const READ_BYTES: number = 1024 * 1024;

type Visit = (record: StoredRecord, offset: Offset) => void;

type VisitValue = (value: Uint8Array, offset: number) => void;

interface Progress {
  readonly next: Offset;
  readonly bytes: number;
}

const ignore = (): void => {};

export interface ShardLogDeps {
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * A partition of `__scheduled` during one leadership. Reads include what is not committed yet, so
 * nothing may leave the broker before `committed` says so. All methods fail with `ApiError`.
 */
export class ScheduleLog {
  readonly #partition: Partition;
  readonly #deps: ShardLogDeps;
  readonly #signal: AbortSignal;
  readonly #passes = new SerialQueue();
  /** The pass over wanted offsets that has not begun yet. */
  #nextPass: { readonly wanted: Map<number, VisitValue>; readonly done: Promise<void> } | undefined;

  /** @param signal fires at the end of the leadership */
  constructor(partition: Partition, deps: ShardLogDeps, signal: AbortSignal) {
    this.#partition = partition;
    this.#deps = deps;
    this.#signal = signal;
  }

  get startOffset(): Offset {
    return this.#partition.log.logStartOffset;
  }

  get endOffset(): Offset {
    return this.#partition.log.logEndOffset;
  }

  /** Appends one batch, and gives it to the window, if there is one yet. */
  append(records: readonly StoredRecord[], window: Window | null, producer?: BatchProducer): void {
    this.#signal.throwIfAborted();
    checkReadable(records, ({ key, value }) => value === null || isReadable(key, value));
    const builder = new BatchBuilder({
      compression: Compression.none,
      ...(producer && { producer }),
    });
    const timestampMs = this.#deps.clock.wallMs();
    for (const { key, value } of records) builder.append({ key, value, timestampMs });
    const batch = builder.build();
    const outcome = this.#partition.append(batch, 'client');
    if (!outcome.ok) throw new ApiError(outcome.error, outcome.detail);
    let offset: number = outcome.baseOffset;
    window?.ranges.addBatch(offset, offset + records.length, batch.length);
    for (const { key, value } of records) window?.apply(key, value, offset++);
  }

  /** Resolves when all records before `end` are committed. */
  committed(end: number, timeoutMs: number): Promise<void> {
    const deadlineMs = this.#deps.clock.monotonicMs() + timeoutMs;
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
   * what it keeps. One batch has values for many targets, so calls share a pass that reads it once.
   * Calls that are under way must want different offsets.
   */
  valuesAt(offsets: readonly number[], visit: VisitValue): Promise<void> {
    if (this.#nextPass === undefined) {
      const wanted = new Map<number, VisitValue>();
      this.#nextPass = { wanted, done: this.#passes.run(() => this.#pass(wanted)) };
    }
    for (const offset of offsets) this.#nextPass.wanted.set(offset, visit);
    return this.#nextPass.done;
  }

  async #pass(wanted: Map<number, VisitValue>): Promise<void> {
    this.#nextPass = undefined;
    for (const from of wanted.keys()) {
      await this.read(from as Offset, 1, ({ value }, offset) => {
        if (value !== null) wanted.get(offset)?.(value, offset);
        wanted.delete(offset);
      });
    }
  }

  /**
   * Gives the whole log to a new window. It calls `onEnd` in the turn in which it reaches the end
   * of the log. Returns false if it has stopped before.
   *
   * @param mayGoOn is asked after each read, with the share of the log that has been read
   */
  async scan(
    window: Window,
    mayGoOn: (share: number) => boolean,
    onEnd: () => void,
  ): Promise<boolean> {
    // A scan that has seen a record must see its tombstone, too. Compaction keeps those that a
    // subscriber lacks.
    const hold = { nextOffset: 0 as Offset, appended: ignore, offsetsMoved: ignore, ended: ignore };
    this.#partition.subscribe(hold);
    const apply: Visit = ({ key, value }, offset) => window.apply(key, value, offset);
    const take = ({ baseOffset, nextOffset, bytes }: BatchView): void => {
      window.ranges.addBatch(baseOffset, nextOffset, bytes.length);
      visitRecords(bytes, apply);
    };
    const { startOffset } = this;
    let readBytes = 0;
    try {
      for (let from = this.startOffset; from < this.endOffset;) {
        await nextTurn(this.#deps.timers);
        const { next, bytes } = await this.#readBatches(from, READ_BYTES, take);
        [from, readBytes] = [next, readBytes + bytes];
        if (!mayGoOn(readBytes / this.#partition.log.sizeInBytes)) return false;
      }
      // The operator may delete the records of a shard that has lacked memory.
      if (this.startOffset !== startOffset)
        throw new ApiError(Errors.OFFSET_OUT_OF_RANGE, 'records were deleted during the scan');
      onEnd();
      return true;
    } finally {
      this.#partition.unsubscribe(hold);
    }
  }

  /** Reads the entries that are due next into the window. Returns the bytes that it has read. */
  async refill(window: Window): Promise<number> {
    const offer: Visit = ({ key, value }, offset) => window.offer(key, value, offset);
    const reads = window.refill(READ_BYTES);
    let bytes = 0;
    for (let wanted = reads.next(); !wanted.done;) {
      await nextTurn(this.#deps.timers);
      const read = await this.read(wanted.value.from as Offset, wanted.value.bytes, offer);
      bytes += read.bytes;
      wanted = reads.next(read.next);
    }
    return bytes;
  }

  /** Visits whole batches, and at least one. So the first records may lie before `from`. */
  read(from: Offset, maxBytes: number, visit: Visit): Promise<Progress> {
    return this.#readBatches(from, maxBytes, ({ bytes }) => visitRecords(bytes, visit));
  }

  async #readBatches(
    from: Offset,
    maxBytes: number,
    visit: (batch: BatchView) => void,
  ): Promise<Progress> {
    if (from < this.startOffset) return { next: this.startOffset, bytes: 0 };
    const read = await this.#partition.readForFollower(from, maxBytes);
    try {
      this.#signal.throwIfAborted();
      if (!read.ok) throw new ApiError(read.error, read.detail);
      if (read.nextOffset === from)
        throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, `offset ${from} cannot be read yet`);
      for (const batch of read.batches.flatMap(splitBatches)) visit(batch);
      return { next: read.nextOffset, bytes: read.bytes };
    } finally {
      if (read.ok) read.release?.();
    }
  }
}
