import type { Timer, Timers } from '../../../base/env/ports.ts';
import { type Offset, offsetAfter } from '../../../base/model/ids.ts';
import type { LogReadOutcome } from '../../log/read/read-types.ts';
import { BATCH_HEADER_BYTES } from '../../records/batch-view.ts';
import type { OffsetWaiter } from '../../replication/offset-waiters.ts';
import type { Isolation, Partition } from '../../replication/partition.ts';

/** A partition that was read to its end. */
export interface PartitionEnd {
  readonly partition: Partition;
  readonly nextOffset: Offset;
  readonly isolation: Isolation;
}

/**
 * Waits at the ends of partitions until enough bytes have arrived in all of them together, one is
 * no longer served, or the time is over. It only counts the bytes and keeps none, so that a long
 * wait costs no memory.
 */
export class FetchWait {
  /** Resolves at the end of an event loop turn, so that all that arrived in it is read together. */
  readonly ended: Promise<void>;
  readonly #end: () => void;
  readonly #timers: Timers;
  readonly #timer: Timer;
  readonly #parked = new Map<OffsetWaiter, Partition>();
  #missingBytes: number;
  #isOver = false;

  constructor(timers: Timers, ends: readonly PartitionEnd[], missingBytes: number, waitMs: number) {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.ended = promise;
    this.#end = resolve;
    this.#timers = timers;
    this.#missingBytes = missingBytes;
    this.#timer = timers.after(waitMs, () => this.stop());
    for (const end of ends) this.#park(end);
  }

  /** Also waits for a partition that was idle so far; null for one that is no longer served. */
  add(end: PartitionEnd | null): void {
    if (end === null) this.#stopSoon();
    else this.#park(end);
  }

  /** Ends the waiting now. */
  stop(): void {
    this.#isOver = true;
    this.#timer.cancel();
    for (const [waiter, partition] of this.#parked) partition.stopWaiting(waiter);
    this.#parked.clear();
    this.#end();
  }

  #park(end: PartitionEnd): void {
    if (this.#isOver) return;
    const { partition, nextOffset } = end;
    const waiter: OffsetWaiter = {
      offset: offsetAfter(nextOffset, 1),
      deadlineMs: Number.POSITIVE_INFINITY,
      settle: (error) => {
        this.#parked.delete(waiter);
        if (this.#isOver) return;
        // Counting is needless after an error, or if even the smallest batch is enough.
        if (error !== null || this.#missingBytes <= BATCH_HEADER_BYTES) this.#stopSoon();
        else this.#count(end);
      },
    };
    this.#parked.set(waiter, partition);
    partition.whenReadable(waiter, end.isolation);
  }

  #count(end: PartitionEnd): void {
    const { partition, nextOffset, isolation } = end;
    const outcome = partition.read(nextOffset, {
      purpose: 'local',
      maxBytes: this.#missingBytes,
      isolation,
      keepsAborted: true,
    });
    if (!(outcome instanceof Promise)) {
      this.#counted(end, outcome);
      return;
    }
    outcome.then(
      (read) => this.#counted(end, read),
      // The next read of the partition fails in the same way, and reports it.
      () => this.#stopSoon(),
    );
  }

  #counted(end: PartitionEnd, outcome: LogReadOutcome): void {
    if (outcome.ok) outcome.release?.();
    if (this.#isOver) return;
    if (outcome.ok) this.#missingBytes -= outcome.bytes;
    if (!outcome.ok || this.#missingBytes <= 0) {
      this.#stopSoon();
    } else if (outcome.nextOffset > end.nextOffset) {
      const next = { ...end, nextOffset: outcome.nextOffset };
      if (outcome.bytes > 0) this.#park(next);
      // `#park` may read again at once, and a long run of reads without bytes would overflow the
      // stack.
      else this.#timers.nextTurn(() => this.#park(next));
    }
  }

  #stopSoon(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timers.nextTurn(() => this.stop());
  }
}
