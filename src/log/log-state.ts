import { assert } from '../model/assert.ts';
import { type Offset, offset } from '../model/ids.ts';
import { ProducerStates } from './derived/producers/producer-states.ts';
import type { DurablePoint, LogMark } from './format/durable-marks.ts';
import { LeaderEpochs } from './format/leader-epochs.ts';
import { LogTail, type TailCache } from './read/tail-cache.ts';
import type { RecoveredLog } from './recovery/log-recovery.ts';
import type { Segment } from './segment/segment.ts';

/**
 * The state of one log, shared by the classes that make it up.
 *
 *     log start <= durable end <= log end, and log start <= flushed offset <= log end
 */
export class LogState {
  /** In order of offsets; the last one is active. Empty before the first append. */
  readonly segments: Segment[];
  readonly epochs: LeaderEpochs;
  readonly tail: LogTail;
  producers: ProducerStates;
  /** The first offset for readers. It rises only after the marks have it durably. */
  logStartOffset: Offset;
  /** The log start for the next marks. `logStartOffset` follows when they are durable. */
  markedStartOffset: Offset;
  logEndOffset: Offset;
  flushedOffset: Offset;
  /** `null` while the log has no folder. */
  durable: DurablePoint | null;
  /** Exclusive. Everything below is durable, in the files or in the commit journal. */
  journaledOffset: Offset;
  /** See `LogMark`. */
  uncheckedBefore: Offset;
  highWatermark: Offset;
  /** Everything before this offset was compacted. */
  firstDirtyOffset: Offset;
  /** The log has every tombstone from this offset on. Earlier ones may be gone. */
  tombstonesFrom: Offset;
  /** How often tombstones were dropped since the log was opened. */
  tombstoneDrops = 0;
  /** Counts truncations of the end. A result from an earlier generation is void. */
  generation = 0;
  /** The files are closed. Another log may use their names by now. */
  isReleased = false;
  /** Something that was durable is missing. */
  isDamaged = false;

  constructor(recovered: RecoveredLog, cache: TailCache) {
    const endOffset = recovered.durable?.endOffset ?? recovered.logStartOffset;
    this.segments = recovered.segments;
    this.epochs = recovered.epochs;
    this.producers = recovered.producers;
    this.tail = new LogTail(cache, endOffset);
    this.logStartOffset = recovered.logStartOffset;
    this.markedStartOffset = recovered.logStartOffset;
    this.logEndOffset = endOffset;
    this.flushedOffset = endOffset;
    this.durable = recovered.durable;
    this.journaledOffset = endOffset;
    this.uncheckedBefore = recovered.uncheckedBefore;
    this.highWatermark = recovered.highWatermark;
    this.firstDirtyOffset = recovered.firstDirtyOffset;
    this.tombstonesFrom = recovered.tombstonesFrom;
  }

  get active(): Segment | undefined {
    return this.segments.at(-1);
  }

  /** Bytes of all segments. */
  get sizeInBytes(): number {
    let bytes = 0;
    for (const segment of this.segments) bytes += segment.sizeInBytes;
    return bytes;
  }

  /**
   * Whether the active segment has times that an earlier version took from headers. They can only
   * be rebuilt once the segment is closed.
   */
  get hasOpenClaims(): boolean {
    return this.segments.some((segment) => segment.hasClaimedTimes && !segment.isFinished);
  }

  /**
   * Whether the records are still those that recovery found. Leader epochs without records are
   * ignored, as only the marks contain them.
   */
  isStill({ logStartOffset, durable }: RecoveredLog): boolean {
    return (
      this.generation === 0 &&
      this.logStartOffset === logStartOffset &&
      this.logEndOffset === durable?.endOffset &&
      this.active?.baseOffset === durable.segmentBase
    );
  }

  /** The mark of the log; `null` while it has no folder. */
  mark(): Omit<LogMark, 'topicPartition' | 'topicId' | 'isClean'> | null {
    const { durable, segments, epochs } = this;
    if (durable === null) return null;
    // A flush that was overtaken by a truncation may finish segments beyond the durable end.
    // Recovery trusts no snapshot there, so those segments do not count as finished.
    const unfinished =
      segments.find(({ isFinished, endOffset }) => !isFinished || endOffset > durable.endOffset) ??
      segments.at(-1)!;
    return {
      ...durable,
      logStartOffset: this.markedStartOffset,
      finishedBefore: unfinished.baseOffset,
      index: this.segmentOf(durable.segmentBase).indexMark,
      uncheckedBefore: this.uncheckedBefore,
      highWatermark: this.highWatermark,
      firstDirtyOffset: this.firstDirtyOffset,
      tombstonesFrom: this.tombstonesFrom,
      claimedTimes: segments.filter((s) => s.hasClaimedTimes).map((s) => s.baseOffset),
      segmentCount: segments.length,
      totalBytes: this.sizeInBytes,
      epochs: epochs.entries.filter((entry) => entry.startOffset <= durable.endOffset),
    };
  }

  /** The segment that holds `target`, or would hold it. */
  segmentOf(target: Offset): Segment {
    const segment = this.segments.findLast((candidate) => candidate.baseOffset <= target);
    assert(segment !== undefined, 'an offset of the log is in one of its segments');
    return segment;
  }
}

/** A log without any records. */
export const emptyLog = (producerIdsMax: number): RecoveredLog => ({
  segments: [],
  logStartOffset: offset(0),
  epochs: new LeaderEpochs(),
  producers: new ProducerStates(producerIdsMax),
  durable: null,
  ...{ uncheckedBefore: offset(0), highWatermark: offset(0), isSaved: false },
  ...{ firstDirtyOffset: offset(0), tombstonesFrom: offset(0) },
});
