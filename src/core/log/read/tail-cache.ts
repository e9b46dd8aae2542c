import { assert } from '../../../base/model/assert.ts';
import { firstIndex } from '../../../base/model/first-index.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { sliceBatches } from '../format/batch-slice.ts';

/**
 * The most appends that a log keeps once they are written. The objects around a small batch take
 * several times its bytes, and one read of the file brings thousands of such batches.
 */
const LOG_CHUNKS_MAX = 1024;
/** The cache looks for batches that all readers have passed each time it has got this much. */
const SWEEP_BYTES = 4 * 1024 * 1024;

/** The batches of one append. */
interface Chunk {
  readonly tail: LogTail;
  readonly baseOffset: Offset;
  endOffset: Offset;
  bytes: Uint8Array;
  /** The bytes that count against the budget. */
  readonly costBytes: number;
  isDropped: boolean;
}

/** The batches that were read from the cache. */
export interface TailRead {
  readonly batches: readonly Uint8Array[];
  readonly bytes: number;
  readonly nextOffset: Offset;
}

/**
 * The memory budget for the newest batches of all logs of a directory. The oldest batches go first,
 * whatever log they belong to. Batches that are not written yet stay even beyond the budget, as
 * they exist nowhere else.
 *
 * The cache grows to its budget only for readers that lag. Otherwise a batch stays for a sweep or
 * two.
 */
export class TailCache {
  readonly #limitBytes: number;
  #bytes = 0;
  /** In the order of the appends. Chunks before `#head` are dropped. */
  #order: Chunk[] = [];
  #head = 0;
  /** The chunks that are not dropped. */
  #count = 0;
  /** The logs that may have chunks. */
  readonly #tails = new Set<LogTail>();
  #bytesSinceSweep = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(chunk: Chunk): void {
    this.#order.push(chunk);
    this.#count++;
    this.#bytes += chunk.costBytes;
    this.#tails.add(chunk.tail);
    this.#bytesSinceSweep += chunk.costBytes;
    if (this.#bytesSinceSweep < SWEEP_BYTES) return;
    this.#bytesSinceSweep = 0;
    for (const tail of this.#tails) if (!tail.sweep()) this.#tails.delete(tail);
  }

  /** Call it when a log has dropped all its chunks, as it may be closed. */
  forget(tail: LogTail): void {
    this.#tails.delete(tail);
  }

  drop(chunk: Chunk): void {
    assert(!chunk.isDropped, 'a chunk is dropped once');
    chunk.isDropped = true;
    this.#count--;
    this.#bytes -= chunk.costBytes;
    // A dropped chunk may stay in the queue for a while, so it releases its bytes now.
    chunk.bytes = noBytes;
  }

  /** Drops the oldest written chunks until the budget is met. */
  trim(): void {
    while (this.#head < this.#order.length) {
      const chunk = this.#order[this.#head]!;
      if (!chunk.isDropped) {
        if (this.#bytes <= this.#limitBytes) break;
        if (chunk.endOffset > chunk.tail.writtenOffset) {
          chunk.tail.holdsUp();
          break;
        }
        chunk.tail.dropOldest(chunk);
      }
      this.#head++;
    }
    if (this.#order.length > 1024 + 2 * this.#count) {
      this.#order = this.#order.filter(({ isDropped }) => !isDropped);
      this.#head = 0;
    }
  }
}

const noBytes = new Uint8Array(0);

/**
 * The newest batches of one log in memory, without a gap up to its end. It holds at least
 * everything that is not written yet.
 */
export class LogTail {
  readonly #cache: TailCache;
  /** Without gaps. Chunks before `#head` are dropped. */
  #chunks: Chunk[] = [];
  #head = 0;
  /** Exclusive. The file has everything below. */
  #writtenOffset: Offset;
  /** False drops each batch as soon as the file has it. */
  keepsWritten = true;
  /** Called when the cache can drop nothing more until this log is written. */
  onHeldUp: () => void = () => {};
  /** Whether `onHeldUp` was called since the last write. */
  #isHeldUp = false;
  /** The lowest offset that was read or appended since the last sweep. */
  #lowestUsed = Number.POSITIVE_INFINITY;

  constructor(cache: TailCache, writtenOffset: Offset) {
    this.#cache = cache;
    this.#writtenOffset = writtenOffset;
  }

  get writtenOffset(): Offset {
    return this.#writtenOffset;
  }

  append(bytes: Uint8Array, baseOffset: Offset, endOffset: Offset): void {
    const chunk: Chunk = {
      tail: this,
      baseOffset,
      endOffset,
      bytes,
      costBytes: bytes.length,
      isDropped: false,
    };
    this.#chunks.push(chunk);
    this.#lowestUsed = Math.min(this.#lowestUsed, baseOffset);
    this.#cache.add(chunk);
    this.#cache.trim();
  }

  /** Reports that the file has everything below `offset`. */
  written(offset: Offset): void {
    this.#writtenOffset = offset;
    this.#isHeldUp = false;
    this.#dropUpTo(offset, this.keepsWritten ? LOG_CHUNKS_MAX : 0);
    this.#cache.trim();
  }

  /**
   * Returns whole batches, beginning with the one that holds `from`: at least one, more up to
   * `maxBytes`, but none that reaches `endOffset`. `null` if the cache does not go back that far.
   */
  read(from: Offset, maxBytes: number, endOffset: Offset): TailRead | null {
    // A miss counts, too: the cache then grows until that reader has caught up with it.
    this.#lowestUsed = Math.min(this.#lowestUsed, from);
    if (!this.holds(from)) return null;
    const count = this.#chunks.length - this.#head;
    let at = this.#head + firstIndex(count, (i) => this.#chunks[this.#head + i]!.endOffset > from);
    const batches: Uint8Array[] = [];
    let bytes = 0;
    let nextOffset = from;
    for (; at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at]!;
      const remainingBytes = maxBytes - bytes;
      if (chunk.baseOffset >= endOffset || (bytes > 0 && remainingBytes <= 0)) break;
      if (
        chunk.baseOffset >= from &&
        chunk.endOffset <= endOffset &&
        chunk.bytes.length <= remainingBytes
      ) {
        batches.push(chunk.bytes);
        bytes += chunk.bytes.length;
        nextOffset = chunk.endOffset;
        continue;
      }
      const range = { from: nextOffset, endOffset, maxBytes: remainingBytes };
      const { start, end, nextOffset: next } = sliceBatches(chunk.bytes, 0, range);
      if (end === start || (bytes > 0 && end - start > remainingBytes)) break;
      batches.push(chunk.bytes.subarray(start, end));
      bytes += end - start;
      nextOffset = next;
      if (end < chunk.bytes.length) break;
    }
    return { batches, bytes, nextOffset };
  }

  /** Whether the cache has the batch at `offset`. */
  holds(offset: Offset): boolean {
    const first = this.#chunks[this.#head];
    return first !== undefined && first.baseOffset <= offset;
  }

  /** Drops the batches that hold `endOffset` or later offsets. */
  truncateTo(endOffset: Offset): void {
    while (this.#chunks.length > this.#head) {
      const last = this.#chunks.at(-1)!;
      if (last.endOffset <= endOffset) break;
      const range = { from: last.baseOffset, endOffset, maxBytes: Number.MAX_SAFE_INTEGER };
      const { start, end, nextOffset } = sliceBatches(last.bytes, 0, range);
      if (end > start) {
        last.bytes = last.bytes.subarray(start, end);
        last.endOffset = nextOffset;
        break;
      }
      this.#chunks.pop();
      this.#cache.drop(last);
    }
    if (this.#writtenOffset > endOffset) this.#writtenOffset = endOffset;
  }

  /** Drops the written appends that begin before `offset`. Readers then get them from the files. */
  dropBefore(offset: Offset): void {
    while (this.#head < this.#chunks.length) {
      const first = this.#chunks[this.#head]!;
      if (first.baseOffset >= offset || first.endOffset > this.#writtenOffset) break;
      this.dropOldest(first);
    }
  }

  /**
   * Drops the written appends before all that was read or appended since the last sweep. Returns
   * whether any are left.
   */
  sweep(): boolean {
    this.#dropUpTo(Math.min(this.#lowestUsed, this.#writtenOffset), 0);
    this.#lowestUsed = Number.POSITIVE_INFINITY;
    return this.#head < this.#chunks.length;
  }

  clear(): void {
    this.#cache.forget(this);
    for (let at = this.#head; at < this.#chunks.length; at++) this.#cache.drop(this.#chunks[at]!);
    this.#chunks = [];
    this.#head = 0;
  }

  /** Called by the cache when its oldest chunk belongs to this log and is not written yet. */
  holdsUp(): void {
    if (this.#isHeldUp) return;
    this.#isHeldUp = true;
    this.onHeldUp();
  }

  /** Drops the oldest chunk of this log. */
  dropOldest(chunk: Chunk): void {
    assert(this.#chunks[this.#head] === chunk, 'the oldest chunk of a log goes first');
    this.#head++;
    this.#cache.drop(chunk);
    // Shrinks the array early, as each of thousands of logs holds its dropped chunks outside the
    // budget.
    if (this.#head > 16 && this.#head * 2 > this.#chunks.length) {
      this.#chunks = this.#chunks.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Drops the oldest chunks that end by `offset`, while there are more than `keep`. */
  #dropUpTo(offset: number, keep: number): void {
    while (this.#chunks.length - this.#head > keep && this.#chunks[this.#head]!.endOffset <= offset)
      this.dropOldest(this.#chunks[this.#head]!);
  }
}
