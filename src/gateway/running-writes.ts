import { ANONYMOUS, type Caller } from '../model/caller.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { MemoryPool, memoryOwnerOf } from '../model/memory-pool.ts';
import { MEMORY_SHARES } from '../model/memory-shares.ts';
import { invalid } from './statuses.ts';

/**
 * A user may hold this many times what is still free for writes, so some is left for the next one.
 */
const USER_TIMES = 3;
/** The share of the memory for writes that is open to callers that have hung up on a write. */
const ABANDONING_SHARE = 3 / 4;
/** The request, the item of a stream, and the message that has left. */
const ABANDONED_COPIES = 3;

/**
 * Limits the memory of the calls of `Send` and `Append` that run. Each keeps its request until the
 * leaders have stored it, and they need the same memory for that. So unlimited calls would wait for
 * each other, and those of a caller over its quota would leave no capacity for anybody else.
 */
export class RunningWrites {
  readonly #limitBytes: number;
  readonly #pool: MemoryPool<object>;
  /** The part of the pool whose callers have hung up. */
  readonly #abandoned: MemoryPool<object>;

  /** @param limitBytes `queued.max.request.bytes` */
  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
    this.#pool = new MemoryPool(MEMORY_SHARES.gatewayWrites * limitBytes);
    this.#abandoned = new MemoryPool(ABANDONING_SHARE * this.#pool.limitBytes);
  }

  /** @throws ApiError if the write does not fit */
  async run<T>(caller: Caller, bytes: number, write: () => Promise<T>): Promise<T> {
    if (bytes > MEMORY_SHARES.loneGatewayWrite * this.#limitBytes)
      throw invalid(
        `the request takes ${bytes} bytes of memory, which is too much of the node's ${this.#limitBytes} (queued.max.request.bytes); send less at a time, or raise that setting`,
      );
    this.#admit(caller, bytes);
    const holder = {};
    this.#pool.reserve(holder, memoryOwnerOf(caller), bytes);
    try {
      return await write();
    } finally {
      this.#pool.release(holder);
    }
  }

  /** A write whose caller has hung up counts until its leader responds, or its stream ends. */
  abandoned(caller: Caller): (growth: number) => void {
    const owner = memoryOwnerOf(caller);
    const holder = { bytes: 0 };
    return (growth) => {
      holder.bytes += ABANDONED_COPIES * growth;
      for (const pool of [this.#pool, this.#abandoned])
        if (holder.bytes === 0) pool.release(holder);
        else pool.reserve(holder, owner, holder.bytes);
    };
  }

  #admit({ principal, clientId }: Caller, bytes: number): void {
    const pool = this.#pool;
    const { freeBytes } = pool;
    // An owner's first write always fits its share.
    const exceeds = (owner: string[], shareBytes: number): boolean =>
      pool.usedBytes(owner) > 0 && pool.usedBytes(owner) + bytes > shareBytes;
    if (exceeds([], pool.limitBytes)) throw overloaded('this node');
    const client = [principal, clientId];
    if (
      exceeds(client, freeBytes) ||
      // Without logins all programs are one user.
      (principal !== ANONYMOUS && exceeds([principal], USER_TIMES * freeBytes)) ||
      (this.#abandoned.usedBytes(client) > 0 && exceeds([], this.#abandoned.limitBytes))
    )
      throw overloaded(principal);
  }
}

const overloaded = (whose: string): ApiError =>
  new ApiError(
    Errors.BROKER_OVERLOADED,
    `the running writes of ${whose} take their share of queued.max.request.bytes; repeat the request, and make fewer at once`,
  );
