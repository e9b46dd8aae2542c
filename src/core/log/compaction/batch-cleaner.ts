import type { Offset, ProducerId } from '../../../base/model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { emptiedBatch, rebuildBatch } from '../../records/rebuild-batch.ts';
import { RecordCursor, recordsOf } from '../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../records/record-times.ts';
import type { PinnedBatches } from '../derived/derived-state.ts';
import type { OffsetMap } from './offset-map.ts';

/** What one pass of compaction knows. */
export interface CleaningRules {
  /** The newest offsets of the keys from `firstDirtyOffset` to `endOffset`. */
  readonly newestOffsets: Pick<OffsetMap, 'newest'>;
  /** Everything before was compacted by an earlier pass. */
  readonly firstDirtyOffset: Offset;
  /** Exclusive. The pass does not know the keys from here on, so all records stay. */
  readonly endOffset: Offset;
  /** The delete horizon for the tombstones that this pass cleans for the first time. */
  readonly deleteHorizonMs: number;
  /** Tombstones whose delete horizon is at most this are removed. */
  readonly nowMs: number;
  /**
   * The last offset of the closed segments. Its record stays even if it is an old tombstone,
   * because some clients fetch the same offset for ever if no record follows it.
   */
  readonly lastOffset: number;
  readonly pinnedBatches: PinnedBatches;
  isAborted(batch: BatchView): boolean;
  /** Names records that go, whatever their keys. */
  isRemoved?(offset: number): boolean;
}

/** What takes the place of a batch. */
export interface CleanedBatch {
  readonly bytes: Uint8Array;
  /** The latest timestamp of its records; -1 if none has one. */
  readonly latestMs: number;
}

/**
 * Decides which records of a batch stay: the newest of each key, and those without a key, which
 * were written before the topic was compacted.
 *
 * A tombstone stays until the delete horizon of its batch. A horizon in the dirty part was set by
 * another replica and says nothing about this log, so the cleaner sets it again.
 *
 * Aborted records go. A transaction's marker stays while any of its batches does, be it an empty
 * one: a replica that copies such a batch opens the transaction. After that the marker is a
 * tombstone.
 */
export class BatchCleaner {
  /** Every tombstone from this offset on is still there. */
  tombstonesFrom = 0;
  /** The offsets of the markers that stay. */
  readonly keptMarkers: Set<number> = new Set();
  readonly #rules: CleaningRules;
  /** The producers of which a transactional batch has stayed since their last marker. */
  readonly #unmarked = new Set<ProducerId>();

  constructor(rules: CleaningRules) {
    this.#rules = rules;
  }

  /** A cleaner with the same rules, for a dry run. */
  twin(): BatchCleaner {
    return new BatchCleaner(this.#rules);
  }

  /**
   * Returns what stays of a batch; `null` if nothing does. Batches come in order. Throws
   * `CorruptError`.
   */
  clean(batch: BatchView): CleanedBatch | null {
    if (batch.isControl) {
      const isNeeded = this.#unmarked.delete(batch.producerId) || !batch.isTransactional;
      const marker = this.#keepRecords(batch, isNeeded ? 'kept' : 'tombstones');
      if (marker !== null) this.keptMarkers.add(batch.baseOffset);
      return marker;
    }
    const kept = this.#rules.isAborted(batch) ? null : this.#keepRecords(batch, 'keyed');
    const cleaned = kept ?? this.#emptied(batch);
    if (cleaned !== null && batch.isTransactional) this.#unmarked.add(batch.producerId);
    return cleaned;
  }

  /**
   * @param kind whether newer records supersede those of the batch, they all stay, or they are all
   *   tombstones
   */
  #keepRecords(batch: BatchView, kind: 'keyed' | 'kept' | 'tombstones'): CleanedBatch | null {
    const { firstDirtyOffset, endOffset, nowMs, deleteHorizonMs } = this.#rules;
    const records = recordsOf(batch, MAX_DECOMPRESSED_BYTES);
    const isDirty = batch.lastOffset >= firstDirtyOffset;
    const ownHorizonMs = isDirty ? -1 : batch.deleteHorizonMs;
    const isOverdue = ownHorizonMs >= 0 && ownHorizonMs <= nowMs;
    const cursor = new RecordCursor(batch, { records });
    const isKept: boolean[] = [];
    let latestMs = -1;
    let hasTombstone = false;
    while (cursor.advance()) {
      const stays =
        kind === 'keyed'
          ? this.#stays(cursor, isOverdue)
          : kind === 'kept' || this.#tombstoneStays(cursor.offset, isOverdue);
      isKept.push(stays);
      if (!stays) continue;
      latestMs = Math.max(latestMs, cursor.timestamp);
      hasTombstone ||= kind === 'tombstones' || !cursor.hasValue;
    }
    if (!isKept.includes(true)) return null;
    const isClean = batch.lastOffset < endOffset;
    const horizonMs = hasTombstone && ownHorizonMs < 0 && isClean ? deleteHorizonMs : ownHorizonMs;
    const isSame = !isKept.includes(false) && horizonMs === batch.deleteHorizonMs;
    const bytes = isSame
      ? batch.bytes
      : rebuildBatch(batch, { records, isKept, latestMs, deleteHorizonMs: horizonMs });
    return { bytes, latestMs };
  }

  /** Whether the batch loses a record. Throws `CorruptError`. */
  removesFrom(batch: BatchView): boolean {
    if (batch.isControl) return false;
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) if (!this.#stays(cursor, false)) return true;
    return false;
  }

  #stays(cursor: RecordCursor, isOverdue: boolean): boolean {
    const { newestOffsets, endOffset } = this.#rules;
    const { offset, key } = cursor;
    if (this.#rules.isRemoved?.(offset)) return false;
    if (offset >= endOffset || key === null) return true;
    if (newestOffsets.newest(key) > offset) return false;
    return cursor.hasValue || this.#tombstoneStays(offset, isOverdue);
  }

  #tombstoneStays(offset: number, isOverdue: boolean): boolean {
    if (!isOverdue || offset === this.#rules.lastOffset) return true;
    this.tombstonesFrom = Math.max(this.tombstonesFrom, offset + 1);
    return false;
  }

  /**
   * A producer may still retry its last batches, and the log recognises duplicates by their
   * headers.
   */
  #emptied(batch: BatchView): CleanedBatch | null {
    if (!batch.hasProducer || !this.#rules.pinnedBatches.has(batch.lastOffset)) return null;
    return { bytes: batch.recordCount === 0 ? batch.bytes : emptiedBatch(batch), latestMs: -1 };
  }
}
