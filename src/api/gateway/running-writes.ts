import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { memoryOwnerOf } from '../../base/model/memory-pool.ts';
import type { RequestMemory } from '../../base/rpc/memory/request-memory.ts';
import { invalid } from './statuses.ts';

/** The request, the item of a stream, and the message that has left. */
const ABANDONED_COPIES = 3;
/** Names the part of an owner's memory that such writes take. */
const ABANDONED = 'abandoned';

/**
 * Counts the calls of `Send` and `Append` that run. Each keeps its request until
 * the leaders have stored it, and they need the same memory for that.
 */
export class RunningWrites {
  readonly #memory: RequestMemory;

  constructor(memory: RequestMemory) {
    this.#memory = memory;
  }

  /** @throws ApiError if the write does not fit */
  async run<T>(caller: Caller, bytes: number, write: () => Promise<T>): Promise<T> {
    const { forwarded, limitBytes } = this.#memory;
    if (bytes > limitBytes / 2)
      throw invalid(
        `the request takes ${bytes} bytes of memory, which is too much of the node's ${limitBytes} (queued.max.request.bytes); send less at a time, or raise that setting`,
      );
    const owner = memoryOwnerOf(caller);
    // Many programs that each hang up on a few writes must leave room, too.
    const hasHungUp = forwarded.usedBytes([...owner, ABANDONED]) > 0;
    if (!forwarded.admits(owner, bytes + (hasHungUp ? forwarded.limitBytes / 4 : 0)))
      throw new ApiError(
        Errors.BROKER_OVERLOADED,
        `the running writes of ${forwarded.usedBytes(owner) > 0 ? caller.principal : 'this node'} take their share of queued.max.request.bytes; repeat the request, and make fewer at once`,
      );
    const holder = {};
    forwarded.reserve(holder, owner, bytes);
    try {
      return await write();
    } finally {
      forwarded.release(holder);
    }
  }

  /** A write whose caller has hung up counts until its leader responds, or its stream ends. */
  abandoned(caller: Caller): (growth: number) => void {
    const owner = [...memoryOwnerOf(caller), ABANDONED];
    return (growth) => this.#memory.forwarded.add(owner, owner, ABANDONED_COPIES * growth);
  }
}
