import { orAbort } from '../env/abortable.ts';
import type { Caller } from '../model/caller.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { memoryOwnerOf } from '../model/memory-pool.ts';
import { MemoryPermit } from '../rpc/memory/permit.ts';
import type { RequestMemory } from '../rpc/memory/request-memory.ts';

/** A response up to this size needs no permit. Leaders announce larger ones. */
export const SMALL_RESPONSE_BYTES: number = 64 * 1024;
/** The only response of a program may leave slowly, or many slow links would fill the memory. */
const LONE_PERMIT_MS = 5_000;
const MAX_QUEUED_MS = 20_000;

/** The right of one call to make a large response. */
export interface Permit {
  /** True if the call may take records of this size now. */
  tryTake(bytes: number): boolean;
  /** Resolves when it may. Rejects when the caller hangs up, or `signal` aborts. */
  take(bytes: number, signal?: AbortSignal): Promise<void>;
  /** The records that it was taken for have turned out to have this size. */
  grow(bytes: number): void;
  isTaken(): boolean;
  /** The response is made, and has this size. */
  leave(bytes: number): void;
  /** The response has left, or the call has failed. */
  end(): void;
}

/** The call must first get a permit for records of this size. */
export interface NeedsPermit {
  readonly neededBytes: number;
}

/**
 * Gives the calls of `Read`, `Consume` and `Take` permits to fetch, make and send large responses.
 * Otherwise one write that wakes many calls would take their number times its size in memory.
 */
export class LargeResponses {
  readonly #memory: RequestMemory;
  readonly #closed = new AbortController();

  constructor(memory: RequestMemory) {
    this.#memory = memory;
  }

  permitOf(caller: Caller, topic: string): Permit {
    const permit = new MemoryPermit(this.#memory, 'leaving', memoryOwnerOf(caller));
    const { pool, owner } = permit;
    const tryTake = (bytes: number): boolean =>
      bytes <= SMALL_RESPONSE_BYTES || permit.tryTake(bytes);
    return {
      tryTake,
      take: async (bytes, other = caller.signal) => {
        const signal = AbortSignal.any([caller.signal, other, this.#closed.signal]);
        signal.throwIfAborted();
        if (!tryTake(bytes)) await this.#wait(`${topic} ${owner}`, () => tryTake(bytes), signal);
      },
      grow: (bytes) => {
        if (bytes > (pool.bytesOf(permit) ?? 0)) permit.count(bytes);
      },
      isTaken: () => permit.isTaken,
      leave: (bytes) => {
        if (!permit.isTaken) return;
        const isLone = pool.usedBytes(owner) === (pool.bytesOf(permit) ?? 0);
        permit.count(bytes, isLone ? LONE_PERMIT_MS : undefined);
        this.#memory.serve();
      },
      end: () => permit.end(),
    };
  }

  close(): void {
    this.#closed.abort(new ApiError(Errors.BROKER_STOPPING));
  }

  async #wait(key: string, tryBegin: () => boolean, signal: AbortSignal): Promise<void> {
    const { promise, resolve: proceed } = Promise.withResolvers<boolean>();
    const stop = this.#memory.wait({ key, maxMs: MAX_QUEUED_MS, tryBegin, proceed });
    if (!(await orAbort(promise, signal).finally(stop))) throw overloaded();
  }
}

const overloaded = (): ApiError =>
  new ApiError(
    Errors.BROKER_OVERLOADED,
    `the call has waited ${MAX_QUEUED_MS} ms behind other large answers of this node; repeat it, or raise queued.max.request.bytes`,
  );
