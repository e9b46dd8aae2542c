/** A stream that is granted bytes. */
export interface PrefetchMember {
  /** Grants the stream more credit, if the budget allows. */
  grant(): void;
}

/** The credit that the streams of a consumer share. */
export class PrefetchBudget {
  totalBytes: number;
  readonly #members = new Set<PrefetchMember>();
  #usedBytes = 0;

  constructor(totalBytes: number) {
    this.totalBytes = totalBytes;
  }

  /** May be below zero: brokers send whole batches. */
  get freeBytes(): number {
    return this.totalBytes - this.#usedBytes;
  }

  /** The share of one stream: all get the same. */
  get shareBytes(): number {
    return Math.ceil(this.totalBytes / Math.max(1, this.#members.size));
  }

  join(member: PrefetchMember): void {
    this.#members.add(member);
  }

  leave(member: PrefetchMember): void {
    this.#members.delete(member);
  }

  take(bytes: number): void {
    this.#usedBytes += bytes;
  }

  /** Bytes are free again, for any stream that has less than its share. */
  give(bytes: number): void {
    this.#usedBytes -= bytes;
    this.grantAll();
  }

  grantAll(): void {
    for (const member of this.#members) member.grant();
  }
}
