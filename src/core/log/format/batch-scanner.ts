import { CorruptError } from '../../../base/codec/reader.ts';
import type { File } from '../../../base/env/ports.ts';
import { BATCH_HEADER_BYTES, BatchView, batchSizeAt } from '../../records/batch-view.ts';

const CHUNK_BYTES = 1024 * 1024;

export interface ScanRange {
  /** The position of a batch. */
  readonly from: number;
  /** The end of the range. No byte from here on is read. */
  readonly to: number;
}

/**
 * Reads the batches of a segment file in order and checks the length and checksum of each. Use it
 * as
 *
 *     while (await scanner.fill()) for (let b = scanner.next(); b !== null; b = scanner.next()) …
 *
 * A view is valid until the next `fill`. After the loop `position` is the end of the last sound
 * batch. If that is not the end of the range, `problem` says what is there.
 */
export class BatchScanner {
  readonly #file: Pick<File, 'read'>;
  readonly #to: number;
  #position: number;
  #problem: string | null = null;
  #chunk: Uint8Array = new Uint8Array(0);
  /** Position in the file of the first byte of `#chunk`. */
  #chunkStart: number;

  constructor(file: Pick<File, 'read'>, range: ScanRange) {
    this.#file = file;
    this.#position = range.from;
    this.#chunkStart = range.from;
    this.#to = range.to;
  }

  /** The position of the next batch. */
  get position(): number {
    return this.#position;
  }

  get problem(): string | null {
    return this.#problem;
  }

  /** Reads the next chunk for `next`. Returns false at the end and at the first unsound batch. */
  async fill(): Promise<boolean> {
    const left = this.#to - this.#position;
    if (this.#problem !== null || left === 0) return false;
    await this.#read(Math.min(left, CHUNK_BYTES));
    const size = batchSizeAt(this.#chunk, 0);
    // The batch is larger than the chunk. Its claimed size may be wrong, so at most `left` bytes
    // are read.
    if (size > this.#chunk.length && size <= left) await this.#read(size);
    if (size >= 0 && size <= this.#chunk.length) return true;
    this.#problem =
      size < 0
        ? `${left} bytes, too few for a batch`
        : `a batch that claims ${size} bytes where ${left} are left`;
    return false;
  }

  /** The next batch of the chunk; `null` if no other whole and sound one is in it. */
  next(): BatchView | null {
    const at = this.#position - this.#chunkStart;
    const size = batchSizeAt(this.#chunk, at);
    if (size < 0 || Math.max(size, BATCH_HEADER_BYTES) > this.#chunk.length - at) {
      if (size >= 0 && size < BATCH_HEADER_BYTES) {
        this.#problem = `a batch that claims ${size} bytes, ${BATCH_HEADER_BYTES} are the least`;
      }
      return null;
    }
    try {
      const batch = new BatchView(this.#chunk, at);
      // These getters throw if the numbers are unsound. Callers can then use them without a check.
      const { baseOffset, nextOffset, maxTimestamp, leaderEpoch } = batch;
      if (!(nextOffset > baseOffset && maxTimestamp >= -1 && leaderEpoch >= -1)) {
        throw new CorruptError('the header of a batch is not sound');
      }
      if (!batch.isCrcValid()) throw new CorruptError('a batch fails its checksum');
      this.#position += size;
      return batch;
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      this.#problem = error.message;
      return null;
    }
  }

  /** The bytes that were scanned since the last `fill`, starting at `position` in the file. */
  scannedFrom(position: number): Uint8Array {
    const start = Math.max(position, this.#chunkStart) - this.#chunkStart;
    return this.#chunk.subarray(start, this.#position - this.#chunkStart);
  }

  async #read(length: number): Promise<void> {
    this.#chunk = await this.#file.read(this.#position, length);
    this.#chunkStart = this.#position;
  }
}
