import { ANONYMOUS, type Caller } from '../model/caller.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { invalid } from './statuses.ts';

/** Of the node's memory for requests. One write may take more while no other runs. */
const ALL_SHARE = 1 / 2;
/** A user may hold so many times what is still free of that, so some is left for the next one. */
const USER_TIMES = 3;
const CLIENT_TIMES = 1;
/** A write needs the rest to store its batches. */
const LONE_SHARE = 3 / 4;
/** Of the memory for all writes. Callers that have hung up on a write leave the rest to others. */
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
  /** Of each user, and of each client id of a user. */
  readonly #bytes = new Map<string, number>();
  #allBytes = 0;

  /** @param limitBytes `queued.max.request.bytes` */
  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** @throws ApiError if the write does not fit */
  async run<T>(caller: Caller, bytes: number, write: () => Promise<T>): Promise<T> {
    if (bytes > LONE_SHARE * this.#limitBytes)
      throw invalid(
        `the request takes ${bytes} bytes of memory, which is too much of the node's ${this.#limitBytes} (queued.max.request.bytes); send less at a time, or raise that setting`,
      );
    const shares = sharesOf(caller);
    const freeBytes = ALL_SHARE * this.#limitBytes - this.#allBytes;
    if (this.#allBytes > 0 && bytes > freeBytes) throw overloaded('this node');
    const isAbandoning = this.#bytes.has(abandonedKey(caller));
    if (isAbandoning && this.#allBytes + bytes > ABANDONING_SHARE * ALL_SHARE * this.#limitBytes)
      throw overloaded(caller.principal);
    for (const [key, times] of shares) {
      const taken = this.#bytes.get(key);
      if (taken !== undefined && taken + bytes > times * freeBytes)
        throw overloaded(caller.principal);
    }
    this.#count(shares, bytes);
    try {
      return await write();
    } finally {
      this.#count(shares, -bytes);
    }
  }

  /** A write whose caller has hung up counts until its leader has answered, or its stream has ended. */
  abandoned(caller: Caller): (growth: number) => void {
    const shares = sharesOf(caller).set(abandonedKey(caller), 0);
    return (growth) => this.#count(shares, ABANDONED_COPIES * growth);
  }

  #count(shares: ReadonlyMap<string, number>, growth: number): void {
    this.#allBytes += growth;
    for (const key of shares.keys()) {
      const bytes = (this.#bytes.get(key) ?? 0) + growth;
      if (bytes === 0) this.#bytes.delete(key);
      else this.#bytes.set(key, bytes);
    }
  }
}

const abandonedKey = ({ principal, clientId }: Caller): string =>
  JSON.stringify([principal, clientId, 'abandoned']);

function sharesOf({ principal, clientId }: Caller): Map<string, number> {
  const shares = new Map([[JSON.stringify([principal, clientId]), CLIENT_TIMES]]);
  // Without logins all programs are this user.
  if (principal !== ANONYMOUS) shares.set(JSON.stringify([principal]), USER_TIMES);
  return shares;
}

const overloaded = (whose: string): ApiError =>
  new ApiError(
    Errors.BROKER_OVERLOADED,
    `the running writes of ${whose} take their share of queued.max.request.bytes; repeat the request, and make fewer at once`,
  );
