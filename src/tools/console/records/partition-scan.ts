import type { ConsumerRecord } from '../../../client/api/records.ts';
import type { Message } from '../api.ts';
import { EXCERPT, messageOf } from './record-view.ts';

/** What the scans of one page share. */
export interface ScanDeps {
  readonly isBackward: boolean;
  /** The most matches that a page can use. */
  readonly limit: number;
  /** How many offsets the first read covers. */
  readonly firstWindow: number;
  matches(record: ConsumerRecord): boolean;
  /** The records from an offset to the end of the partition. */
  open(partition: number, offset: number): AsyncIterable<ConsumerRecord> & Closable;
  /**
   * The first `limit` records of the sought key between two offsets. Missing if no index can tell.
   */
  readonly find?:
    | ((partition: number, low: number, high: number) => Promise<ConsumerRecord[]>)
    | undefined;
  /** Lets the broker, whose event loop this is, do its own work. */
  pause(): Promise<void>;
}

type Closable = { close(): Promise<void> };

/** A window grows until it holds this many bytes. */
const WINDOW_BYTES = 8 * 1024 * 1024;
const GROWTH = 8;
const PAUSE_BYTES = 256 * 1024;
/** The cost of a record or header beside its content, so that empty ones count too. */
const OVERHEAD_BYTES = 64;

/**
 * Finds the matching records between two offsets of a partition, forward or backward. A log can
 * only be read forward, so the scan reads one window of offsets at a time.
 */
export class PartitionScan {
  readonly partition: number;
  /** Matches that the page has not taken yet, the next one first. */
  found: Message[] = [];
  readonly #deps: ScanDeps;
  /** The offsets from `#low` to below `#high` are not read yet. */
  #low: number;
  #high: number;
  #window: number;
  #reachedMs: number | undefined;

  constructor(partition: number, low: number, high: number, deps: ScanDeps) {
    this.partition = partition;
    this.#low = low;
    this.#high = high;
    this.#window = deps.firstWindow;
    this.#deps = deps;
  }

  /** Where the next page goes on. */
  get cursor(): number {
    const next = this.found[0]?.offset;
    if (!this.#deps.isBackward) return next ?? this.#low;
    return next === undefined ? this.#high : next + 1;
  }

  get remaining(): number {
    return Math.max(0, this.#deps.isBackward ? this.cursor - this.#low : this.#high - this.cursor);
  }

  /** Orders scans by time: the one with the lowest rank has the next record of the page. */
  get rank(): number {
    const timeMs = this.found[0]?.timestampMs ?? this.#reachedMs;
    if (timeMs === undefined) return Number.NEGATIVE_INFINITY;
    return this.#deps.isBackward ? -timeMs : timeMs;
  }

  /** Reads the next window. Call it only while `found` is empty and offsets remain. */
  async read(): Promise<void> {
    const { isBackward, limit, matches, open, pause, find } = this.#deps;
    if (find !== undefined) return this.#take(await find(this.partition, this.#low, this.#high));
    const size = Math.min(this.#window, this.#high - this.#low);
    const from = isBackward ? this.#high - size : this.#low;
    const to = from + size;
    const kept: ConsumerRecord[] = [];
    let [bytes, pausedAt] = [0, 0];
    let reachedMs: number | undefined;
    const records = open(this.partition, from);
    try {
      for await (const record of records) {
        if (record.offset >= to) break;
        if (bytes > 2 * WINDOW_BYTES) {
          // These records are much larger than those before; the next read tries fewer.
          this.#window = Math.ceil(Math.min(size / GROWTH, (record.offset - from) / 2));
          return;
        }
        if (!isBackward || reachedMs === undefined) reachedMs = record.timestampMs;
        if (matches(record)) kept.push(record);
        if (kept.length > limit) kept.shift();
        bytes += costOf(record);
        if (record.offset === to - 1 || (!isBackward && kept.length === limit)) break;
        if (bytes - pausedAt < PAUSE_BYTES) continue;
        pausedAt = bytes;
        await pause();
      }
    } finally {
      await records.close();
    }
    // Matches beyond the limit were dropped, so their offsets count as not read.
    const isFull = kept.length === limit;
    if (isBackward) this.#high = isFull ? kept[0]!.offset : from;
    else this.#low = isFull ? kept.at(-1)!.offset + 1 : to;
    this.found = (isBackward ? kept.reverse() : kept).map((record) => messageOf(record, EXCERPT));
    this.#reachedMs = reachedMs ?? this.#reachedMs;
    this.#window = Math.ceil(size * Math.min(GROWTH, WINDOW_BYTES / bytes));
  }

  /** Takes what an index has found. Fewer records than the limit are all that there are. */
  #take(records: readonly ConsumerRecord[]): void {
    const { isBackward, limit, matches } = this.#deps;
    const last = records.length === limit ? records.at(-1)!.offset : undefined;
    if (isBackward) this.#high = last ?? this.#low;
    else this.#low = last === undefined ? this.#high : last + 1;
    this.found = records.filter(matches).map((record) => messageOf(record, EXCERPT));
    this.#reachedMs = records.at(-1)?.timestampMs ?? this.#reachedMs;
  }
}

function costOf({ key, value, headers }: ConsumerRecord): number {
  let bytes = OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
  for (const each of headers) bytes += OVERHEAD_BYTES + each.key.length + (each.value?.length ?? 0);
  return bytes;
}
