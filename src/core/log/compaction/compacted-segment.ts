import type { File } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { type EmptyRange, emptyBatch } from '../../records/rebuild-batch.ts';
import { SegmentIndexes } from '../format/segment-indexes.ts';
import type { CleanedBatch } from './batch-cleaner.ts';

/**
 * Builds the segment that takes the place of others when a log is compacted. No offset goes
 * missing: a run of removed batches becomes one empty batch for each leader epoch.
 */
export class CompactedSegment {
  readonly indexes: SegmentIndexes;
  /** Whether the new segment differs from its sources. */
  isChanged = false;
  readonly #file: File;
  readonly #intervalBytes: number;
  #sizeInBytes = 0;
  #writtenBytes = 0;
  #pieces: Uint8Array[] = [];
  #gap: EmptyRange | null = null;
  /** How many batches `#gap` stands for. */
  #gapBatches = 0;

  constructor(baseOffset: Offset, file: File, intervalBytes: number) {
    this.indexes = new SegmentIndexes(baseOffset);
    this.#file = file;
    this.#intervalBytes = intervalBytes;
  }

  get baseOffset(): Offset {
    return this.indexes.baseOffset;
  }

  /** Includes what `write` has not written yet. */
  get sizeInBytes(): number {
    return this.#sizeInBytes;
  }

  get unwrittenBytes(): number {
    return this.#sizeInBytes - this.#writtenBytes;
  }

  /** @param cleaned what stays of the batch; `null` if nothing does */
  add(batch: BatchView, cleaned: CleanedBatch | null): void {
    if (cleaned === null) {
      this.#leaveOut(batch);
      return;
    }
    this.#closeGap();
    if (cleaned.bytes !== batch.bytes) this.isChanged = true;
    this.#push(cleaned.bytes, batch.lastOffset, cleaned.latestMs);
  }

  /** Writes what was added, whose views may be stale after this. Returns the number of bytes. */
  async write(): Promise<number> {
    const pieces = this.#pieces;
    const bytes = this.unwrittenBytes;
    if (bytes === 0) return 0;
    this.#pieces = [];
    await this.#file.write(this.#writtenBytes, pieces);
    this.#writtenBytes = this.#sizeInBytes;
    return bytes;
  }

  /** Writes the rest and makes the file durable. Returns the number of bytes. */
  async finish(): Promise<number> {
    this.#closeGap();
    this.indexes.finish();
    const bytes = await this.write();
    await this.#file.sync();
    return bytes;
  }

  #leaveOut(batch: BatchView): void {
    const { baseOffset, lastOffset, leaderEpoch, recordCount } = batch;
    if (recordCount > 0) this.isChanged = true;
    if (this.#gap?.leaderEpoch === leaderEpoch) {
      this.#gap = { ...this.#gap, lastOffset };
    } else {
      this.#closeGap();
      this.#gap = { baseOffset, lastOffset, leaderEpoch };
    }
    this.#gapBatches++;
  }

  #closeGap(): void {
    const gap = this.#gap;
    if (gap === null) return;
    if (this.#gapBatches > 1) this.isChanged = true;
    this.#gap = null;
    this.#gapBatches = 0;
    this.#push(emptyBatch(gap), gap.lastOffset, -1);
  }

  #push(bytes: Uint8Array, lastOffset: Offset, latestMs: number): void {
    this.indexes.add(this.#sizeInBytes, lastOffset, latestMs, this.#intervalBytes);
    this.#pieces.push(bytes);
    this.#sizeInBytes += bytes.length;
  }
}
