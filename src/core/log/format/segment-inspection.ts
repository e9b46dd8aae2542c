import { CorruptError } from '../../../base/codec/reader.ts';
import type { File } from '../../../base/env/ports.ts';
import { type Offset, offset } from '../../../base/model/ids.ts';
import {
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  BatchField,
  BatchView,
  batchSizeAt,
} from '../../records/batch-view.ts';
import { headerProblem } from './batch-check.ts';
import type { LeaderEpochs } from './leader-epochs.ts';

const CHUNK_BYTES = 1024 * 1024;
/**
 * A batch that claims more than this is read whole only if another batch, or the end, follows it.
 */
const TRUSTED_SIZE_BYTES = 4 * CHUNK_BYTES;

/** A part of a segment without sound batches. */
export interface Damage {
  readonly position: number;
  /** Exclusive. */
  readonly end: number;
  readonly problem: string;
  /** The first offset that cannot be read. */
  readonly fromOffset: Offset;
  /** Exclusive end of the offsets that cannot be read. `fromOffset` if no batch is lost. */
  readonly toOffset: Offset;
}

/** The requested offset lies in a damaged part of a segment. */
export class DamagedError extends CorruptError {
  readonly path: string;
  readonly damage: Damage;
  /** The message for clients. It names no file. */
  readonly lost: string;

  constructor(path: string, damage: Damage) {
    const { fromOffset, toOffset } = damage;
    const lost = `offsets from ${fromOffset} to ${toOffset - 1} cannot be read, from ${toOffset} on they can`;
    super(`${path} at byte ${damage.position}: ${damage.problem}; ${lost}`);
    this.path = path;
    this.damage = damage;
    this.lost = lost;
  }
}

export interface InspectionRange {
  /** The position of a batch. */
  readonly from: number;
  /** The end of the range. A shorter file counts as damaged. */
  readonly to: number;
  /** The offset of the batch at `from`. With `isFirst` it is only a lower bound. */
  readonly nextOffset: Offset;
  /** The offset at `to`. */
  readonly endOffset: Offset;
  /** Whether this is the batch that belongs at `from`. */
  readonly isFirst?: (batch: BatchView) => boolean;
  /** `null` if the epochs are not known. */
  readonly epochs: LeaderEpochs | null;
}

/**
 * Reads the batches of a segment file like `BatchScanner`, but continues after damage and finds the
 * next sound batch. Use it as
 *
 *     while (await inspection.fill()) for (let b = inspection.next(); b !== null; b = inspection.next()) …
 *
 * Every batch that `next` returns has the right offset, epoch and checksum. After the loop
 * `damages` lists everything that was skipped. A view is valid until the next `fill`.
 */
export class SegmentInspection {
  readonly damages: Damage[] = [];
  readonly #file: File;
  readonly #range: InspectionRange;
  readonly #chunkBytes: number;
  #position: number;
  #nextOffset: Offset;
  #chunk: Uint8Array = new Uint8Array(0);
  /** Position in the file of the first byte of `#chunk`. */
  #chunkStart: number;
  /** The damaged part that the inspection is in. */
  #lost: { readonly position: number; readonly problem: string } | null = null;
  #isOver = false;

  /** @param chunkBytes the size of one read; a larger batch is read whole */
  constructor(file: File, range: InspectionRange, chunkBytes: number = CHUNK_BYTES) {
    this.#file = file;
    this.#chunkBytes = chunkBytes;
    this.#range = range;
    this.#position = range.from;
    this.#chunkStart = range.from;
    this.#nextOffset = range.nextOffset;
  }

  /** The position at which the search for the next batch continues. */
  get position(): number {
    return this.#position;
  }

  /** Reads the next chunk. Returns false at the end of the range. */
  async fill(): Promise<boolean> {
    const left = this.#range.to - this.#position;
    if (left > 0) await this.#read(Math.min(left, this.#chunkBytes));
    if (left === 0 || this.#chunk.length === 0) {
      this.#end();
      return false;
    }
    const size = batchSizeAt(this.#chunk, 0);
    if (size > this.#chunk.length && size <= left && (await this.#isTrusted(size))) {
      await this.#read(size);
    }
    return true;
  }

  /** Returns the next sound batch of the chunk; `null` if there is none left. */
  next(): BatchView | null {
    while (true) {
      const at = this.#position - this.#chunkStart;
      const size = batchSizeAt(this.#chunk, at);
      if (at === this.#chunk.length || this.#isTruncated(at, size)) return null;
      const found = this.#examine(at, size);
      if (typeof found !== 'string') return this.#take(found);
      this.#lost ??= { position: this.#position, problem: found };
      this.#position += this.#stepOver(at, size);
    }
  }

  /** Whether the chunk ends inside this batch. The next chunk then begins with it. */
  #isTruncated(at: number, size: number): boolean {
    const isLast = this.#chunkStart + this.#chunk.length === this.#range.to;
    if (isLast || at === 0) return false;
    if (size >= 0 && Math.max(size, BATCH_HEADER_BYTES) <= this.#chunk.length - at) return false;
    return this.#lost === null || this.#couldBegin(at);
  }

  /** Returns the batch at this place, or what is wrong with it. */
  #examine(at: number, size: number): BatchView | string {
    const left = this.#range.to - this.#chunkStart - at;
    if (size < 0) return `${left} bytes, too few for a batch`;
    if (size > this.#chunk.length - at) {
      return size > left
        ? `a batch that claims ${size} bytes where ${left} are left`
        : `a batch that claims ${size} bytes, behind which there is none`;
    }
    try {
      const batch = new BatchView(this.#chunk, at);
      const problem = this.#offsetProblem(batch) ?? headerProblem(batch, this.#range.epochs);
      if (problem !== null) return problem;
      if (!batch.isCrcValid()) return 'a batch fails its checksum';
      return batch;
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      return error.message;
    }
  }

  #offsetProblem(batch: BatchView): string | null {
    const { from, isFirst, endOffset } = this.#range;
    const { baseOffset, nextOffset } = batch;
    if (nextOffset > endOffset)
      return `a batch to offset ${nextOffset} of a segment to ${endOffset}`;
    if (this.#lost === null && this.#position === from && isFirst !== undefined) {
      return isFirst(batch) ? null : `a batch from ${baseOffset} that the index knows otherwise`;
    }
    // Batches may be missing after a damaged part. If nothing was lost, the next offset follows
    // directly.
    const isNext =
      this.#lost === null ? baseOffset === this.#nextOffset : baseOffset >= this.#nextOffset;
    return isNext ? null : `a batch from offset ${baseOffset} where ${this.#nextOffset} is next`;
  }

  /** Whether a batch may begin here, judging by the bytes in the chunk. */
  #couldBegin(at: number): boolean {
    const chunk = this.#chunk;
    if (chunk.length - at < BATCH_HEADER_BYTES) return true;
    if (chunk[at + BatchField.magic] !== BATCH_MAGIC) return false;
    const size = batchSizeAt(chunk, at);
    if (size < BATCH_HEADER_BYTES || size > this.#range.to - this.#chunkStart - at) return false;
    const view = new DataView(chunk.buffer, chunk.byteOffset + at, 8);
    const baseOffset = view.getInt32(0) * 0x1_0000_0000 + view.getUint32(4);
    return baseOffset >= this.#nextOffset && baseOffset < this.#range.endOffset;
  }

  #take(batch: BatchView): BatchView {
    if (this.#lost !== null) this.#endDamage(batch.baseOffset);
    this.#position += batch.sizeInBytes;
    this.#nextOffset = batch.nextOffset;
    return batch;
  }

  /**
   * Returns how many bytes to skip after an unsound batch. If a sound batch follows at its claimed
   * end, that is the whole batch. Otherwise it is the distance to the next byte at which a batch
   * might begin.
   */
  #stepOver(at: number, size: number): number {
    const chunk = this.#chunk;
    const afterIt = at + size;
    if (size >= BATCH_HEADER_BYTES && afterIt + BATCH_HEADER_BYTES <= chunk.length) {
      const next = this.#examine(afterIt, batchSizeAt(chunk, afterIt));
      if (typeof next !== 'string') return size;
    }
    let step = 1;
    while (at + step < chunk.length && !this.#couldBegin(at + step)) step++;
    return step;
  }

  #end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const { endOffset } = this.#range;
    if (this.#lost === null && this.#nextOffset !== endOffset) {
      const problem = `it ends before offset ${this.#nextOffset}, it must before ${endOffset}`;
      this.#lost = { position: this.#position, problem };
    }
    if (this.#lost !== null) this.#endDamage(endOffset);
  }

  #endDamage(toOffset: Offset): void {
    const { position, problem } = this.#lost!;
    const fromOffset = offset(Math.min(this.#nextOffset, toOffset));
    this.damages.push({ position, end: this.#position, problem, fromOffset, toOffset });
    this.#lost = null;
  }

  async #isTrusted(size: number): Promise<boolean> {
    const end = this.#position + size;
    if (size <= TRUSTED_SIZE_BYTES || end === this.#range.to) return true;
    const header = await this.#file.read(end, BATCH_HEADER_BYTES);
    return header[BatchField.magic] === BATCH_MAGIC;
  }

  async #read(length: number): Promise<void> {
    this.#chunk = await this.#file.read(this.#position, length);
    this.#chunkStart = this.#position;
  }
}
