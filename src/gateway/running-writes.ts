import type { Caller } from '../model/caller.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { invalid } from './statuses.ts';

/** Of the node's memory for requests. One write may take more while no other runs. */
const ALL_SHARE = 1 / 2;
const USER_SHARE = 3 / 8;
const CLIENT_SHARE = 1 / 4;
/** A write needs the rest to store its batches. */
const LONE_SHARE = 3 / 4;

/**
 * Limits the memory of the calls of `Send` and `Append` that run. Each keeps its request until the
 * leaders have stored it, and they need the same memory for that. So unlimited calls would wait for
 * each other, and those of a caller over its quota would leave no room for anybody else.
 */
export class RunningWrites {
  readonly #limitBytes: number;
  /** Of all callers, of each user, and of each client id of a user. */
  readonly #bytes = new Map<string, number>();

  /** @param limitBytes `queued.max.request.bytes` */
  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** @throws ApiError if the write does not fit */
  async run<T>(
    { principal, clientId }: Caller,
    bytes: number,
    write: () => Promise<T>,
  ): Promise<T> {
    if (bytes > LONE_SHARE * this.#limitBytes)
      throw invalid(
        `the request takes ${bytes} bytes of memory, which is too much of the node's ${this.#limitBytes} (queued.max.request.bytes); send less at a time, or raise that setting`,
      );
    const shares = new Map([
      ['', ALL_SHARE],
      [JSON.stringify([principal]), USER_SHARE],
      [JSON.stringify([principal, clientId]), CLIENT_SHARE],
    ]);
    for (const [key, share] of shares) {
      const taken = this.#bytes.get(key);
      if (taken === undefined || taken + bytes <= share * this.#limitBytes) continue;
      throw new ApiError(
        Errors.BROKER_OVERLOADED,
        `the running writes of ${key === '' ? 'this node' : principal} take their share of queued.max.request.bytes; repeat the request, and make fewer at once`,
      );
    }
    this.#count(shares, bytes);
    try {
      return await write();
    } finally {
      this.#count(shares, -bytes);
    }
  }

  #count(shares: ReadonlyMap<string, number>, growth: number): void {
    for (const key of shares.keys()) {
      const bytes = (this.#bytes.get(key) ?? 0) + growth;
      if (bytes === 0) this.#bytes.delete(key);
      else this.#bytes.set(key, bytes);
    }
  }
}
