import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { memoryOwnerOf } from '../../base/model/memory-pool.ts';
import { MemoryPermit } from '../../base/rpc/memory/permit.ts';
import type { RequestMemory } from '../../base/rpc/memory/request-memory.ts';

/** A response up to this size needs no permit. Leaders announce larger ones. */
export const SMALL_RESPONSE_BYTES: number = 64 * 1024;
/** For records that exist already, and for the only response of a program, which may leave slowly. */
const LONG_PERMIT_MS = 5_000;
const MAX_QUEUED_MS = 20_000;

/** The call must first get a permit for records of this size. */
export interface NeedsPermit {
  readonly neededBytes: number;
}

/**
 * The right of a call of `Read`, `Consume` or `Take` to fetch, make and send a large response.
 * Otherwise one write that wakes many calls would take their number times its size in memory.
 */
export class ResponsePermit extends MemoryPermit {
  readonly #key: string;
  readonly #signals: readonly AbortSignal[];

  constructor(memory: RequestMemory, caller: Caller, topic: string, stopped: AbortSignal) {
    super(memory, 'leaving', memoryOwnerOf(caller));
    this.#key = `${topic} ${this.owner}`;
    this.#signals = [caller.signal, stopped];
  }

  override tryTake(bytes: number): boolean {
    return bytes <= SMALL_RESPONSE_BYTES || super.tryTake(bytes);
  }

  /** Resolves when it is taken. Rejects when the caller hangs up, the node stops, or `other` aborts. */
  async take(bytes: number, ...other: AbortSignal[]): Promise<void> {
    const signal = AbortSignal.any([...this.#signals, ...other]);
    signal.throwIfAborted();
    const tryBegin = (): boolean => this.tryTake(bytes);
    if (tryBegin()) return;
    this.end();
    if (!(await this.memory.until({ key: this.#key, maxMs: MAX_QUEUED_MS, tryBegin }, signal)))
      throw new ApiError(
        Errors.BROKER_OVERLOADED,
        `the call has waited ${MAX_QUEUED_MS} ms behind other large answers of this node; repeat it, or raise queued.max.request.bytes`,
      );
  }

  /** The records that it was taken for have turned out to have this size. */
  grow(bytes: number): void {
    if (bytes > this.bytes) this.count(bytes, LONG_PERMIT_MS);
  }

  /** The response is made, and has this size. `end` must follow when it has left. */
  leave(bytes: number): void {
    if (!this.isTaken) return;
    this.count(bytes, this.pool.usedBytes(this.owner) === this.bytes ? LONG_PERMIT_MS : undefined);
    this.memory.serve();
  }
}
