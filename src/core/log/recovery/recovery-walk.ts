import { CorruptError } from '../../../base/codec/reader.ts';
import type { File } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import type { DerivedState } from '../derived/derived-state.ts';
import { BatchScanner } from '../format/batch-scanner.ts';
import type { LogCheckpoint } from '../format/checkpoints.ts';
import { latestTimestampOf } from '../format/latest-timestamp.ts';
import type { LeaderEpochs } from '../format/leader-epochs.ts';
import type { Segment } from '../segment/segment.ts';

/** What the walk needs to know, and the epochs and derived state that it fills in. */
export interface WalkContext {
  readonly checkpoint: LogCheckpoint | undefined;
  readonly intervalBytes: number;
  readonly nowMs: number;
  readonly logStartOffset: Offset;
  readonly epochs: LeaderEpochs;
  readonly derived: Pick<DerivedState, 'apply'>;
  /** Called after every chunk with the number of checked bytes. */
  readonly onScanned: (bytes: number) => void;
}

/**
 * Checks one segment during recovery. It compares every batch with the one before, the checkpoint
 * and the leader epochs. It fills in indexes, epochs and derived state, and rewrites the bytes
 * above the checkpoint. It stops at the first problem and leaves the decision to its caller.
 */
export class RecoveryWalk {
  /**
   * The bytes from this position on are above the checkpoint. Infinite if the whole segment is
   * below it.
   */
  readonly rewriteFrom: number;
  readonly #segment: Segment;
  readonly #file: File;
  readonly #context: WalkContext;
  #position = 0;
  #nextOffset: Offset;
  #problem: string | null = null;
  #tombstonesFrom = 0;
  /** The write of the previous chunk. */
  #writing: Promise<void> = Promise.resolve();

  constructor(segment: Segment, file: File, context: WalkContext) {
    this.#segment = segment;
    this.#file = file;
    this.#context = context;
    this.#nextOffset = segment.baseOffset;
    const { checkpoint } = context;
    if (checkpoint === undefined || segment.baseOffset > checkpoint.segmentBase)
      this.rewriteFrom = 0;
    else if (segment.baseOffset === checkpoint.segmentBase) this.rewriteFrom = checkpoint.position;
    else this.rewriteFrom = Number.POSITIVE_INFINITY;
  }

  /** The end of the sound batches. */
  get position(): number {
    return this.#position;
  }

  get nextOffset(): Offset {
    return this.#nextOffset;
  }

  /** What is wrong at `position`; `null` if the segment is sound. */
  get problem(): string | null {
    return this.#problem;
  }

  /**
   * The end of the last batch above the checkpoint that has lost records to compaction. A tombstone
   * may be missing there.
   */
  get tombstonesFrom(): number {
    return this.#tombstonesFrom;
  }

  /** @param from 0, or the position of a batch that has an index entry */
  async run(from: number): Promise<void> {
    const scanner = new BatchScanner(this.#file, { from, to: this.#segment.sizeInBytes });
    this.#position = from;
    let isFirst = from > 0;
    try {
      while (this.#problem === null && (await scanner.fill())) {
        const chunkPosition = this.#position;
        for (let batch = scanner.next(); batch !== null; batch = scanner.next()) {
          this.#problem = this.#problemOf(batch, scanner.position, isFirst);
          if (this.#problem !== null) break;
          isFirst = false;
          this.#take(batch);
          this.#position = scanner.position;
        }
        this.#context.onScanned(this.#position - chunkPosition);
        // The previous chunk is written while the next one is read and checked.
        await this.#writing;
        this.#writing = this.#rewrite(scanner, chunkPosition);
        // The error is handled where the write is awaited. Without this, Node would report it as
        // unhandled.
        this.#writing.catch(() => {});
      }
    } finally {
      await this.#writing;
    }
    this.#problem ??= scanner.problem;
  }

  #problemOf(batch: BatchView, end: number, isFirst: boolean): string | null {
    const { checkpoint, epochs, logStartOffset } = this.#context;
    const { baseOffset, nextOffset } = batch;
    if (isFirst) {
      if (this.#segment.indexes?.agreesWith(this.#position, batch.lastOffset) !== true) {
        return `a batch from ${baseOffset} that the index knows otherwise`;
      }
    } else if (baseOffset !== this.#nextOffset) {
      return `a batch from offset ${baseOffset} where ${this.#nextOffset} is next`;
    }
    if (this.#position < this.rewriteFrom && end >= this.rewriteFrom) {
      if (end !== this.rewriteFrom || nextOffset !== checkpoint?.endOffset) {
        return `a batch that ends at byte ${end} before offset ${nextOffset} does not fit the mark at byte ${this.rewriteFrom}, offset ${checkpoint?.endOffset}`;
      }
    }
    if (this.#position < this.rewriteFrom) {
      const known = epochs.epochAt(batch.lastOffset);
      if (batch.lastOffset >= logStartOffset && known !== batch.leaderEpoch) {
        return `a batch of leader epoch ${batch.leaderEpoch} where ${known} is known`;
      }
    } else if (batch.leaderEpoch < epochs.latestEpoch) {
      return `a batch of leader epoch ${batch.leaderEpoch} after one of ${epochs.latestEpoch}`;
    }
    return this.#replay(batch);
  }

  #replay(batch: BatchView): string | null {
    const { derived, nowMs } = this.#context;
    try {
      derived.apply(batch, nowMs);
      return null;
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      return error.message;
    }
  }

  #take(batch: BatchView): void {
    const { epochs, intervalBytes, logStartOffset } = this.#context;
    const { indexes } = this.#segment;
    indexes?.add(this.#position, batch.lastOffset, latestTimestampOf(batch), intervalBytes);
    // The epochs of deleted records are not added again.
    if (batch.lastOffset >= logStartOffset) epochs.learn(batch.leaderEpoch, batch.baseOffset);
    this.#nextOffset = batch.nextOffset;
    const isWhole = batch.recordCount > batch.lastOffsetDelta;
    if (!isWhole && this.#position >= this.rewriteFrom) this.#tombstonesFrom = batch.nextOffset;
  }

  /** Writes the sound bytes above the checkpoint again, at the same position. */
  async #rewrite(scanner: BatchScanner, chunkPosition: number): Promise<void> {
    const from = Math.max(chunkPosition, this.rewriteFrom);
    if (from >= this.#position) return;
    const bytes = scanner.scannedFrom(from).subarray(0, this.#position - from);
    await this.#file.write(from, [bytes]);
  }
}
