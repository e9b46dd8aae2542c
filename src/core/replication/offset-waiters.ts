import type { ProtocolError } from '../../base/model/errors.ts';
import type { Offset } from '../../base/model/ids.ts';

/**
 * A request that waits until an offset of a partition, such as the high watermark, reaches
 * `offset`.
 */
export interface OffsetWaiter {
  /** Exclusive: one past the last record of interest. */
  readonly offset: Offset;
  /** Monotonic time at which waiting ends with an error; `Infinity` for never. */
  readonly deadlineMs: number;
  /** It only asks whether its batches are safe, and need not be answered by their leader. */
  readonly outlastsLeader?: boolean;
  /** Called once: with null when the offset was reached, else with why it never will be. */
  settle(error: ProtocolError | null): void;
}

/**
 * The waiters for one rising offset of a partition, in order. Pure: time comes in from outside.
 * `settle` may add waiters again; the next call looks at those.
 */
export class OffsetWaiters {
  /** Sorted by offset; equal ones in order of arrival. */
  #waiters: OffsetWaiter[] = [];

  get size(): number {
    return this.#waiters.length;
  }

  get hasDeadline(): boolean {
    return this.#waiters.some(({ deadlineMs }) => deadlineMs < Number.POSITIVE_INFINITY);
  }

  add(waiter: OffsetWaiter): void {
    // Appends wait for ever higher offsets, so the place is nearly always at the end.
    let at = this.#waiters.length;
    while (at > 0 && this.#waiters[at - 1]!.offset > waiter.offset) at--;
    this.#waiters.splice(at, 0, waiter);
  }

  /** Forgets a waiter without settling it; nothing happens if it has been settled. */
  remove(waiter: OffsetWaiter): void {
    const at = this.#waiters.indexOf(waiter);
    if (at >= 0) this.#waiters.splice(at, 1);
  }

  /** Takes out the waiters that outlast their leader, without settling them. */
  takeLasting(): OffsetWaiter[] {
    const lasting = this.#waiters.filter(({ outlastsLeader }) => outlastsLeader);
    this.#waiters = this.#waiters.filter(({ outlastsLeader }) => !outlastsLeader);
    return lasting;
  }

  /** Settles the waiters whose offset is at most `reached`. */
  release(reached: Offset): void {
    let count = 0;
    while (count < this.#waiters.length && this.#waiters[count]!.offset <= reached) count++;
    if (count === 0) return;
    for (const waiter of this.#waiters.splice(0, count)) waiter.settle(null);
  }

  /** Fails all waiters, as the offset will not move any more. */
  failAll(error: ProtocolError): void {
    const failed = this.#waiters;
    this.#waiters = [];
    for (const waiter of failed) waiter.settle(error);
  }

  /** Settles with `error` those whose deadline has passed. */
  expire(nowMs: number, error: ProtocolError): void {
    if (!this.#waiters.some((waiter) => waiter.deadlineMs <= nowMs)) return;
    const expired = this.#waiters.filter((waiter) => waiter.deadlineMs <= nowMs);
    this.#waiters = this.#waiters.filter((waiter) => waiter.deadlineMs > nowMs);
    for (const waiter of expired) waiter.settle(error);
  }
}
