/**
 * Searches for the offset at which a partition's last records begin, when not each offset has one.
 * It doubles the distance from the end until that has enough records, and then bisects. Pure.
 */
export class LastRecords {
  /** The offset to ask about next, and in the end the result. */
  start: number;
  isOver: boolean;
  readonly end: number;
  readonly #first: number;
  readonly #count: number;
  /** The highest offset that is known to have more than enough records after it. */
  #low: number | undefined;
  /** The lowest offset that is known to have too few. */
  #high: number;

  constructor(first: number, end: number, count: number) {
    this.#first = first;
    this.end = end;
    this.#count = count;
    this.#high = end;
    this.start = Math.max(first, end - count);
    this.isOver = count === 0 || this.start === first;
  }

  /** @param empty how many offsets from `start` on have no record */
  learn(empty: number): void {
    const found = this.end - this.start - empty;
    this.isOver = found === this.#count || (found < this.#count && this.start === this.#first);
    if (this.isOver) return;
    if (found < this.#count) this.#high = this.start;
    else this.#low = this.start;
    if (this.#low === undefined) {
      this.start = Math.max(this.#first, 2 * this.#high - this.end);
      return;
    }
    this.start = Math.floor((this.#low + this.#high) / 2);
    this.isOver = this.start === this.#low;
  }
}
