import { assert } from '../../model/assert.ts';
import { MemoryPool } from '../../model/memory-pool.ts';
import { MEMORY_SHARES } from '../../model/memory-shares.ts';
import type { UnreadMessages } from '../../rpc/transport.ts';

const MIN_FETCH_BYTES = 64 * 1024;

/**
 * Counts the memory of the requests and responses of all listeners against
 * `queued.max.request.bytes`. The broker accepts requests up to that limit; `MEMORY_SHARES` has the
 * other thresholds. Every request passes here, so it counts only a sum, and no owners.
 */
export class MemoryBudget {
  readonly limitBytes: number;
  readonly unread: MemoryPool<UnreadMessages>;
  readonly unreadRequests: MemoryPool<UnreadMessages>;
  readonly #waitingLimitBytes: number;
  readonly #arrivingLimitBytes: number;
  readonly #leavingLimitBytes: number;
  #usedBytes = 0;
  /** The bytes that each waiting caller holds meanwhile. */
  readonly #waiting = new Map<() => void, number>();
  #waitingBytes = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
    this.unread = new MemoryPool(MEMORY_SHARES.unreadResponses * limitBytes);
    this.unreadRequests = new MemoryPool(MEMORY_SHARES.unreadRequests * limitBytes);
    this.#waitingLimitBytes = MEMORY_SHARES.waitingConnections * limitBytes;
    this.#arrivingLimitBytes = limitBytes + Math.floor(MEMORY_SHARES.arrivingExtra * limitBytes);
    this.#leavingLimitBytes = limitBytes + Math.floor(MEMORY_SHARES.leavingExtra * limitBytes);
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Whether half of the budget is free. */
  get hasCapacity(): boolean {
    return this.#usedBytes <= this.#waitingLimitBytes;
  }

  /** How large a response to a fetch may be now, so that slow readers leave memory to the others. */
  get fetchBytes(): number {
    const freeBytes = this.limitBytes - this.#usedBytes;
    return Math.max(MIN_FETCH_BYTES, Math.floor(MEMORY_SHARES.kafkaFetch * freeBytes));
  }

  /**
   * Takes memory for a request, or returns false. A request larger than the whole budget fits while
   * no memory is in use.
   *
   * @param spareBytes what must stay free beside it
   */
  tryTake(bytes: number, spareBytes = 0): boolean {
    if (this.#usedBytes > 0 && this.#usedBytes + bytes + spareBytes > this.limitBytes) return false;
    this.#usedBytes += bytes;
    return true;
  }

  /**
   * Calls `proceed` once, when half of the budget is free: at once, or inside a `give`. Returns
   * false instead if the waiting callers would hold half of the budget, as they would then wait for
   * each other.
   *
   * @param heldBytes the memory that the caller keeps while it waits
   */
  whenAvailable(proceed: () => void, heldBytes = 0): boolean {
    if (this.hasCapacity) {
      proceed();
      return true;
    }
    this.stopWaiting(proceed);
    if (this.#waitingBytes + heldBytes > this.#waitingLimitBytes) return false;
    this.#waiting.set(proceed, heldBytes);
    this.#waitingBytes += heldBytes;
    return true;
  }

  stopWaiting(proceed: () => void): void {
    this.#waitingBytes -= this.#waiting.get(proceed) ?? 0;
    this.#waiting.delete(proceed);
  }

  /** Takes memory for arriving bytes, or returns false. */
  tryHold(bytes: number): boolean {
    if (this.#usedBytes + bytes > this.#arrivingLimitBytes) return false;
    this.#usedBytes += bytes;
    return true;
  }

  /**
   * Takes memory for bytes that exist already. If it returns false, the caller must drop something.
   */
  hold(bytes: number): boolean {
    this.#usedBytes += bytes;
    return this.#usedBytes <= this.#leavingLimitBytes;
  }

  give(bytes: number): void {
    assert(bytes <= this.#usedBytes, 'only what was taken is given back');
    this.#usedBytes -= bytes;
    if (this.#waiting.size === 0 || !this.hasCapacity) return;
    const waiting = [...this.#waiting.keys()];
    this.#waiting.clear();
    this.#waitingBytes = 0;
    for (const proceed of waiting) proceed();
  }
}
