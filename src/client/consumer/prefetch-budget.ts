/** A stream on which a broker sends records. */
export interface PrefetchMember {
  /** Bytes that the broker may still send; below zero after a large batch. */
  readonly creditBytes: number;
  grant(bytes: number): void;
}

/** The smallest grant, so that not every batch is followed by one. */
const LEAST_GRANT_BYTES = 1024 * 1024;

/**
 * The credit that the streams of a consumer share. It returns as records arrive, or slow partitions
 * would use it up. Only a buffer above its limit withholds some. Pure.
 */
export class PrefetchBudget {
  readonly #totalBytes: number;
  readonly #members = new Set<PrefetchMember>();
  readonly #granted = new WeakSet<PrefetchMember>();
  #withheldBytes = 0;

  constructor(totalBytes: number) {
    this.#totalBytes = totalBytes;
  }

  /** So much is withheld that a stream may get no credit. */
  get isExhausted(): boolean {
    return 2 * this.#withheldBytes >= this.#shareBytes;
  }

  join(member: PrefetchMember): void {
    this.#members.add(member);
  }

  leave(member: PrefetchMember): void {
    this.#members.delete(member);
  }

  /** Sets how much the buffer has beyond its limit. */
  withhold(bytes: number): void {
    const before = this.#withheldBytes;
    this.#withheldBytes = Math.max(0, bytes);
    if (this.#withheldBytes < before) this.grantAll();
  }

  /** Fills each stream up to its share. If there is too little for all, they take turns. */
  grantAll(): void {
    const share = this.#shareBytes;
    const least = Math.min(LEAST_GRANT_BYTES, Math.ceil(share / 2));
    let free = -this.#withheldBytes;
    // Credit cannot be revoked, so what an idle stream has beyond its share must not count.
    for (const { creditBytes } of this.#members) free += Math.max(0, share - creditBytes);
    for (const member of this.#members) {
      // A broker lends to quiet partitions only as much credit as it has once had.
      const most = this.#granted.has(member) ? free : Math.max(free, least);
      const bytes = Math.min(share - member.creditBytes, most);
      if (bytes < least) continue;
      free -= bytes;
      this.#granted.add(member);
      this.leave(member);
      this.join(member);
      member.grant(bytes);
    }
  }

  get #shareBytes(): number {
    return Math.ceil(this.#totalBytes / Math.max(1, this.#members.size));
  }
}
