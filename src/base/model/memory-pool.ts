import { ANONYMOUS, type Caller } from './caller.ts';

/** Whose memory it is: a user, a client id of that user, and a host. A prefix names all below it. */
export type MemoryOwner = readonly string[];

export const memoryOwnerOf = ({
  principal,
  clientId,
  host,
}: Omit<Caller, 'signal'>): MemoryOwner => [principal, clientId, host];

/** All programs of a user may hold this many times what is still free. */
const USER_TIMES = 3;

interface Account<Holder> {
  readonly name: string;
  readonly parent: Account<Holder> | undefined;
  readonly children: Map<string, Account<Holder>>;
  /** With their bytes, the least recently reserved first. */
  readonly holders: Map<Holder, number>;
  /** Including the children. */
  bytes: number;
}

/**
 * Counts one kind of memory by owner, so that a shared limit falls on whoever uses most of it. The
 * memory of requests, the budget for state and the gateway's sessions are kept in such pools. A
 * holder is any object that stands for one reservation. Pure.
 */
export class MemoryPool<Holder> {
  readonly limitBytes: number;
  readonly #root = newAccount<Holder>('', undefined);
  readonly #accounts = new Map<Holder, Account<Holder>>();

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /** Below zero while the pool is over its limit. */
  get freeBytes(): number {
    return this.limitBytes - this.#root.bytes;
  }

  /** The number of reservations. */
  get size(): number {
    return this.#accounts.size;
  }

  /** The bytes of one owner, or of all. */
  usedBytes(owner: MemoryOwner = []): number {
    return this.#accountOf(owner)?.bytes ?? 0;
  }

  /** The bytes of each owner directly below this one. */
  bytesBelow(owner: MemoryOwner): Map<string, number> {
    const children = this.#accountOf(owner)?.children.values();
    return new Map(Array.from(children ?? [], ({ name, bytes }) => [name, bytes]));
  }

  /** Undefined if it has no reservation. */
  bytesOf(holder: Holder): number | undefined {
    return this.#accounts.get(holder)?.holders.get(holder);
  }

  /**
   * The rule of fairness: an owner may hold as much as is still free, so some is left for the next.
   * Any size fits an empty pool.
   */
  admits(owner: MemoryOwner, bytes: number): boolean {
    const fits = (who: MemoryOwner, times: number): boolean =>
      this.usedBytes(who) + bytes <= times * this.freeBytes;
    // Without logins all programs are one user.
    const isUserFair = owner[0] === ANONYMOUS || fits(owner.slice(0, 1), USER_TIMES);
    return this.size === 0 || (fits(owner, 1) && isUserFair);
  }

  /** Changes the holder's reservation by `growth`. It ends at 0. */
  add(holder: Holder, owner: MemoryOwner, growth: number): void {
    const before = this.bytesOf(holder);
    const bytes = (before ?? 0) + growth;
    if (bytes === 0) this.release(holder);
    else if (before === undefined) this.reserve(holder, owner, bytes);
    else this.resize(holder, bytes);
  }

  /** Replaces the holder's reservation. It never fails: check the limit before, or evict after. */
  reserve(holder: Holder, owner: MemoryOwner, bytes: number): void {
    this.release(holder);
    let account = this.#root;
    account.bytes += bytes;
    for (const name of owner) {
      const child = account.children.get(name) ?? newAccount(name, account);
      account.children.set(name, child);
      child.bytes += bytes;
      account = child;
    }
    account.holders.set(holder, bytes);
    this.#accounts.set(holder, account);
  }

  /** Changes a reservation that exists. It keeps its owner and its age. */
  resize(holder: Holder, bytes: number): void {
    let account = this.#accounts.get(holder);
    const growth = bytes - (account?.holders.get(holder) ?? 0);
    account?.holders.set(holder, bytes);
    for (; account !== undefined; account = account.parent) account.bytes += growth;
  }

  release(holder: Holder): void {
    let account = this.#accounts.get(holder);
    const bytes = account?.holders.get(holder) ?? 0;
    this.#accounts.delete(holder);
    account?.holders.delete(holder);
    for (; account !== undefined; account = account.parent) {
      account.bytes -= bytes;
      if (account.holders.size + account.children.size === 0)
        account.parent?.children.delete(account.name);
    }
  }

  /** All holders: those of the largest owner first, and among equals the oldest or the newest. */
  evictionOrder(first: 'oldest' | 'newest' = 'oldest'): IteratorObject<Holder, void> {
    return holdersOf(this.#root, first === 'newest');
  }

  #accountOf(owner: MemoryOwner): Account<Holder> | undefined {
    let account: Account<Holder> | undefined = this.#root;
    for (const name of owner) account = account?.children.get(name);
    return account;
  }
}

function newAccount<Holder>(name: string, parent: Account<Holder> | undefined): Account<Holder> {
  return { name, parent, children: new Map(), holders: new Map(), bytes: 0 };
}

function* holdersOf<Holder>(
  account: Account<Holder>,
  isReversed: boolean,
): Generator<Holder, void> {
  const ordered = <T>(all: Iterable<T>): Iterable<T> => (isReversed ? [...all].reverse() : all);
  yield* ordered(account.holders.keys());
  for (const child of [...ordered(account.children.values())].sort((a, b) => b.bytes - a.bytes))
    yield* holdersOf(child, isReversed);
}
