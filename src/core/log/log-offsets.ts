import { assert } from '../../base/model/assert.ts';
import { type Offset, offset } from '../../base/model/ids.ts';
import { type DurablePoint, isBeyond, localStartOf } from './format/checkpoints.ts';

/** The offsets with which a log is opened. */
export interface StoredOffsets {
  readonly logStartOffset: Offset;
  readonly evictedTo: Offset;
  readonly durable: DurablePoint | null;
  readonly uncheckedBefore: Offset;
  readonly highWatermark: Offset;
  readonly firstDirtyOffset: Offset;
  readonly tombstonesFrom: Offset;
}

const min = (a: Offset, b: Offset): Offset => (a < b ? a : b);
const max = (a: Offset, b: Offset): Offset => (a > b ? a : b);

/** The point where an empty segment begins. */
const startOfSegment = (at: Offset): DurablePoint => ({
  endOffset: at,
  segmentBase: at,
  position: 0,
});

/**
 * The offsets of one log. They move only by the transitions of this class, and each transition
 * asserts their order. Ends are exclusive.
 *
 *     log start       local start                 flushed          log end
 *         |---------------|--------------------------|----------------|
 *          only in the      as safe on this disk as    only in memory
 *          bucket           the topic asks
 *
 *                         |--------- high watermark lies here --------|
 *
 * A follower may learn the high watermark before it has flushed that far. Only a truncation lowers
 * an offset. It takes several steps on the disk, and the order is asserted again at its end.
 */
export class LogOffsets {
  #start: Offset;
  #checkpointedStart: Offset;
  #evictedTo: Offset;
  #durable: DurablePoint | null;
  #journaled: Offset;
  #flushed: Offset;
  #highWatermark: Offset;
  #end: Offset;
  #uncheckedBefore: Offset;
  #firstDirty: Offset;
  #compactingTo = offset(0);
  #tombstonesFrom: Offset;
  #tombstoneDrops = 0;
  #generation = 0;
  #isTruncating = false;
  /** False after damage, which must not stop the node. Such a log is replaced by a new one. */
  #isSound: boolean;

  constructor(stored: StoredOffsets) {
    const end = stored.durable?.endOffset ?? stored.logStartOffset;
    this.#start = stored.logStartOffset;
    this.#checkpointedStart = stored.logStartOffset;
    this.#evictedTo = stored.evictedTo;
    this.#durable = stored.durable;
    this.#journaled = end;
    this.#flushed = end;
    this.#highWatermark = max(this.localStartOffset, min(stored.highWatermark, end));
    this.#end = end;
    this.#uncheckedBefore = stored.uncheckedBefore;
    this.#firstDirty = stored.firstDirtyOffset;
    this.#tombstonesFrom = stored.tombstonesFrom;
    this.#isSound = this.localStartOffset <= end;
  }

  /** The first offset for readers. It rises only after the checkpoints have it durably. */
  get logStartOffset(): Offset {
    return this.#start;
  }

  /** The log start for the next checkpoints. */
  get checkpointedStartOffset(): Offset {
    return this.#checkpointedStart;
  }

  /** See `LogCheckpoint`; 0 if the log has evicted nothing. */
  get evictedTo(): Offset {
    return this.#evictedTo;
  }

  get localStartOffset(): Offset {
    return localStartOf(this);
  }

  /** How far the segment files are fsynced; `null` while the log has no folder. */
  get durable(): DurablePoint | null {
    return this.#durable;
  }

  /** Everything below is durable, in the files or in the commit journal. */
  get journaledOffset(): Offset {
    return this.#journaled;
  }

  get flushedOffset(): Offset {
    return this.#flushed;
  }

  get highWatermark(): Offset {
    return this.#highWatermark;
  }

  get logEndOffset(): Offset {
    return this.#end;
  }

  /** See `LogCheckpoint`. */
  get uncheckedBefore(): Offset {
    return this.#uncheckedBefore;
  }

  /** Everything before this offset was compacted. */
  get firstDirtyOffset(): Offset {
    return this.#firstDirty;
  }

  /** See `Log.compactingTo`. */
  get compactingTo(): Offset {
    return this.#compactingTo;
  }

  /** The log has every tombstone from this offset on. Earlier ones may be gone. */
  get tombstonesFrom(): Offset {
    return this.#tombstonesFrom;
  }

  /** How often tombstones were dropped since the log was opened. */
  get tombstoneDrops(): number {
    return this.#tombstoneDrops;
  }

  /** Counts truncations. A result from an earlier generation is void. */
  get generation(): number {
    return this.#generation;
  }

  /** The files do not match the segments yet. */
  get isTruncating(): boolean {
    return this.#isTruncating;
  }

  // The way of a record

  /** @param hasClaimedTimes the headers of the batches may have other times than their records */
  appended(end: Offset, hasClaimedTimes: boolean): void {
    assert(end > this.#end && !this.#isTruncating, 'an append continues the log');
    this.#end = end;
    if (hasClaimedTimes) this.#uncheckedBefore = end;
  }

  /** The commit journal has all records before `end`. */
  journaled(end: Offset): void {
    this.#journaled = end;
    this.#assertOrder();
  }

  /** The segment files are fsynced up to `point`. Returns whether that is news. */
  synced(point: DurablePoint): boolean {
    if (this.#durable !== null && !isBeyond(point, this.#durable)) return false;
    this.#durable = point;
    this.#assertOrder();
    return true;
  }

  /** Returns whether the flushed offset has risen. */
  flushed(end: Offset): boolean {
    if (end <= this.#flushed) return false;
    this.#flushed = end;
    this.#assertOrder();
    return true;
  }

  /** All records before `end` are on all in-sync replicas. An older value changes nothing. */
  committed(end: Offset): void {
    assert(end <= this.#end, 'only records of the log are committed');
    this.#highWatermark = max(this.#highWatermark, end);
  }

  // The start

  /** The next checkpoints get this start. `startRaised` follows when they are durable. */
  startChosen(start: Offset): void {
    assert(start >= this.#start && start <= this.#flushed, 'a log starts at a flushed record');
    this.#checkpointedStart = start;
  }

  /** Only committed records are deleted, even if this replica has not heard of their commit. */
  startRaised(): void {
    this.#start = this.#checkpointedStart;
    if (!this.#isTruncating) this.#highWatermark = max(this.#highWatermark, this.#start);
    this.#assertOrder();
  }

  /** Only the bucket has the records before `end` now. */
  evicted(end: Offset): void {
    this.#evictedTo = end;
    this.#highWatermark = max(this.#highWatermark, end);
    this.#assertOrder();
  }

  /** The segments before `first` are about to be deleted, so no checkpoint may refer to them. */
  segmentsRemoved(first: Offset): void {
    if (this.#durable !== null && this.#durable.segmentBase < first)
      this.#durable = startOfSegment(first);
    this.#assertOrder();
  }

  // Compaction

  compacting(end: Offset): void {
    this.#compactingTo = max(this.#compactingTo, end);
  }

  compacted(end: Offset): void {
    this.#firstDirty = end;
  }

  tombstonesDropped(before: Offset): void {
    this.#tombstoneDrops++;
    this.#tombstonesFrom = max(this.#tombstonesFrom, before);
  }

  /** The leader may have dropped tombstones before `end`, before this log got them. */
  copiedCompacted(end: Offset): void {
    this.#tombstonesFrom = max(this.#tombstonesFrom, end);
  }

  // Truncation: `truncating`, then `cutAt` or `restarted`, then `truncated`

  /** The records from `end` on no longer count, and neither does a flush that is running. */
  truncating(end: Offset): void {
    assert(!this.#isTruncating, 'one truncation runs at a time');
    this.#isTruncating = true;
    this.#generation++;
    this.#lowerEnd(end);
  }

  /** The files will end at `point`, the start of a batch. The checkpoints must say so first. */
  cutAt(point: DurablePoint): void {
    assert(this.#isTruncating, 'only a truncation cuts the log');
    const end = point.endOffset;
    this.#lowerEnd(end);
    if (this.#durable !== null && this.#durable.endOffset > end) this.#durable = point;
    // A log that started inside the removed batch starts at its new end, as in Kafka. The leader
    // sends the right start later.
    this.#start = min(this.#start, end);
    this.#checkpointedStart = this.#start;
    this.#firstDirty = min(this.#firstDirty, end);
    this.#compactingTo = min(this.#compactingTo, end);
    this.#tombstonesFrom = min(this.#tombstonesFrom, end);
  }

  /** The log is empty, and begins at `start`. */
  restarted(start: Offset): void {
    this.#emptyAt(start);
    this.#start = start;
    this.#checkpointedStart = start;
    this.#evictedTo = offset(0);
    this.#uncheckedBefore = offset(0);
    this.#firstDirty = start;
    this.#compactingTo = offset(0);
    this.#tombstonesFrom = start;
  }

  /** The empty log keeps its start, and goes on behind records that only the bucket has. */
  restartedBehind(evictedTo: Offset, uncheckedBefore: Offset): void {
    this.#emptyAt(evictedTo);
    this.#evictedTo = evictedTo;
    this.#uncheckedBefore = min(uncheckedBefore, evictedTo);
  }

  /** @param isSound false if damage has stopped the truncation halfway */
  truncated(isSound: boolean): void {
    this.#isTruncating = false;
    this.#isSound &&= isSound;
    this.#highWatermark = max(this.#highWatermark, min(this.localStartOffset, this.#end));
    this.#assertOrder();
  }

  #lowerEnd(end: Offset): void {
    this.#end = min(this.#end, end);
    this.#journaled = min(this.#journaled, end);
    this.#flushed = min(this.#flushed, end);
    this.#highWatermark = min(this.#highWatermark, end);
  }

  #emptyAt(end: Offset): void {
    assert(this.#isTruncating, 'only a truncation empties the log');
    this.#durable &&= startOfSegment(end);
    this.#journaled = end;
    this.#flushed = end;
    this.#highWatermark = end;
    this.#end = end;
  }

  #assertOrder(): void {
    if (this.#isTruncating || !this.#isSound) return;
    const [start, end] = [this.localStartOffset, this.#end];
    assert(start <= this.#flushed && this.#flushed <= end, 'the flushed offset is in the log');
    assert(
      start <= this.#highWatermark && this.#highWatermark <= end,
      'the high watermark is in the log',
    );
    assert(this.#journaled <= end, 'the journal has only records of the log');
    assert((this.#durable?.endOffset ?? end) <= end, 'only records of the log are durable');
  }
}
