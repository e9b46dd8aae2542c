import { firstIndex } from '../../../base/model/first-index.ts';

/** Smaller reads would cost more than they save. A larger batch is a range by itself. */
const RANGE_BYTES = 128 * 1024;
/** From this many ranges on, neighbours with few entries become one. */
const MANY = 16_384;
const NEVER = Number.POSITIVE_INFINITY;

/** Some batches in a row. */
export interface LogRange {
  readonly from: number;
  to: number;
  /** As they were appended. Compaction may have left fewer. */
  bytes: number;
  /** The total weight of the range's live entries. */
  weight: number;
  /** The `topicBits` of all entries that it ever had. */
  topics: number;
  /** No entry of it that is neither in the window nor parked is due earlier. */
  dueMs: number;
  /** What `dueMs` will be when the current refill has read all of the range. */
  foundMs: number;
  /** No parked entry of it is due earlier. */
  parkedMs: number;
}

/** The next part of the log that is worth reading. */
export interface Wanted {
  readonly from: number;
  readonly bytes: number;
}

/** A Bloom filter with one topic in it. */
export const topicBits = (shortTopicId: number): number =>
  (1 << ((shortTopicId & 0xfff) % 30)) | (1 << (((shortTopicId >> 12) & 0xfff) % 30));

export const mayHold = ({ topics }: LogRange, bits: number): boolean => (topics & bits) === bits;

/** A summary of each part of a shard's log, which tells a reader what it may leave out. */
export class LogRanges {
  /** In the order of the log. Those without entries are dropped from time to time. */
  #all: LogRange[] = [];
  readonly #rangeBytes: number;
  readonly #many: number;
  #tidyAt = 0;
  /** The index that was found last. Offsets come in runs. */
  #last = 0;

  constructor(rangeBytes: number = RANGE_BYTES, many: number = MANY) {
    this.#rangeBytes = rangeBytes;
    this.#many = many;
  }

  get all(): readonly LogRange[] {
    return this.#all;
  }

  /** Takes in the next batch of the log, before its records. */
  addBatch(baseOffset: number, to: number, bytes: number): void {
    const last = this.#all.at(-1);
    if (last !== undefined && last.bytes + bytes <= this.#rangeBytes) {
      last.to = to;
      last.bytes += bytes;
      return;
    }
    // During a scan, compaction may put one empty batch in the place of some that were read before.
    const from = Math.max(baseOffset, last?.to ?? 0);
    if (this.#all.length >= this.#tidyAt) this.#tidy();
    const times = { dueMs: NEVER, foundMs: NEVER, parkedMs: NEVER };
    this.#all.push({ from, to, bytes, weight: 0, topics: 0, ...times });
  }

  /** Each live entry has one. */
  at(offset: number): LogRange | undefined {
    const last = this.#all[this.#last];
    if (last !== undefined && last.from <= offset && offset < last.to) return last;
    this.#last = this.#indexOf(offset);
    const found = this.#all[this.#last];
    return found !== undefined && found.from <= offset ? found : undefined;
  }

  /** The first ranges in a row that have entries and are wanted, from an offset on. */
  find(from: number, maxBytes: number, wants: (range: LogRange) => boolean): Wanted | undefined {
    const all = this.#all;
    const isWanted = (at: number): boolean => all[at]!.weight > 0 && wants(all[at]!);
    let at = this.#indexOf(from);
    while (at < all.length && !isWanted(at)) at++;
    const first = all[at];
    if (first === undefined) return undefined;
    let { bytes } = first;
    while (bytes < maxBytes && all[at]!.to === all[++at]?.from && isWanted(at))
      bytes += all[at]!.bytes;
    return { from: Math.max(from, first.from), bytes: Math.min(bytes, maxBytes) };
  }

  /** The ranges that lie wholly between two offsets. */
  within(from: number, to: number): LogRange[] {
    const first = this.#indexOf(from);
    return this.#all.slice(first, this.#indexOf(to)).filter((range) => range.from >= from);
  }

  /** The index of the first range that ends after the offset. */
  #indexOf(offset: number): number {
    return firstIndex(this.#all.length, (at) => this.#all[at]!.to > offset);
  }

  /**
   * Drops empty ranges and merges light ones, so that a shard's weight limit also bounds its number
   * of ranges.
   */
  #tidy(): void {
    const holding = this.#all.filter(({ weight }) => weight > 0);
    const mostWeight = holding.length < this.#many ? 0 : this.#rangeBytes;
    this.#all = [];
    for (const next of holding) {
      const last = this.#all.at(-1);
      if (last !== undefined && last.weight + next.weight <= mostWeight) merge(last, next);
      else this.#all.push(next);
    }
    this.#tidyAt = 2 * this.#all.length;
  }
}

function merge(range: LogRange, next: LogRange): void {
  range.to = next.to;
  range.bytes += next.bytes;
  range.weight += next.weight;
  range.topics |= next.topics;
  range.dueMs = Math.min(range.dueMs, next.dueMs);
  range.foundMs = Math.min(range.foundMs, next.foundMs);
  range.parkedMs = Math.min(range.parkedMs, next.parkedMs);
}
