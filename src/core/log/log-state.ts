import { assert } from '../../base/model/assert.ts';
import { type LeaderEpoch, type Offset, offset } from '../../base/model/ids.ts';
import {
  type Arrivals,
  arrivalBefore,
  arrivalsFrom,
  NO_ARRIVALS,
  precisionOf,
  withArrival,
} from './arrivals.ts';
import { DerivedStates } from './derived/derived-states.ts';
import { DerivedProducers } from './derived/producers/derived-producers.ts';
import type { ProducerStates } from './derived/producers/producer-states.ts';
import type { TransactionIndex } from './derived/producers/transaction-index.ts';
import type { LogCheckpoint } from './format/checkpoints.ts';
import type { EvictedPart } from './format/evicted-part.ts';
import { type EpochStart, LeaderEpochs } from './format/leader-epochs.ts';
import type { LogIdentity } from './log-identity.ts';
import { LogOffsets } from './log-offsets.ts';
import type { LogShared } from './log-shared.ts';
import { AbortedBatches } from './read/aborted-batches.ts';
import { LogTail, type TailCache } from './read/tail-cache.ts';
import type { RecoveredLog } from './recovery/log-recovery.ts';
import type { Segment } from './segment/segment.ts';
import type { TopicLogConfig } from './topic-config.ts';

/** A damaged log, which refuses all requests. */
export interface CorruptLog {
  /** What is damaged, with file and position. */
  readonly problem: string;
  /** Kept unchanged, so that the next start finds the same damage. */
  readonly checkpoint: LogCheckpoint | null;
}

/** What a log begins with. */
export interface LogContent {
  readonly recovered: RecoveredLog;
  readonly corrupt?: CorruptLog;
  /** Resolves when the folder may be made. Until then an older log may still occupy its name. */
  readonly folderIsFree?: Promise<void>;
}

/** The state of one log, shared by the classes that make it up: its offsets, and all the rest. */
export class LogState extends LogOffsets {
  /** In order of offsets; the last one is active. Empty before the first append. */
  readonly segments: Segment[];
  readonly epochs: LeaderEpochs;
  /** See `Log.markEpoch`. */
  epochMarker: EpochStart | undefined;
  arrivals: Arrivals;
  readonly tail: LogTail;
  derived: DerivedStates;
  config: TopicLogConfig;
  corrupt: CorruptLog | null;
  /** See `Log.transactionsFrom`. Until the metadata say otherwise, every transaction counts. */
  transactionsFrom: LeaderEpoch = 0 as LeaderEpoch;
  /** Bytes appended since the last snapshot of the derived state; infinite to force one. */
  bytesSinceSnapshot = 0;
  /** The files are closed. Another log may use their names by now. */
  isReleased = false;
  /** Records that were durable are missing or damaged. */
  isDamaged = false;

  constructor({ recovered, corrupt }: LogContent, config: TopicLogConfig, cache: TailCache) {
    super(recovered);
    this.segments = recovered.segments;
    this.epochs = recovered.epochs;
    this.epochMarker = recovered.marker;
    this.arrivals = recovered.arrivals ?? NO_ARRIVALS;
    this.derived = recovered.derived;
    this.config = config;
    this.corrupt = corrupt ?? null;
    this.tail = new LogTail(cache, this.logEndOffset);
  }

  get active(): Segment | undefined {
    return this.segments.at(-1);
  }

  /** Whether the log has this record only in the bucket. */
  isEvicted(at: number): boolean {
    return at < this.evictedTo && at >= this.logStartOffset;
  }

  /** Notes that the records from this offset on arrive now. */
  arrive(fromOffset: number, nowMs: number): void {
    if (arrivalBefore(this.arrivals, fromOffset + 1) >= nowMs) return;
    const timeMs = nowMs + precisionOf(this.config.retentionMs);
    const current = arrivalsFrom(this.arrivals, this.logStartOffset);
    this.arrivals = withArrival(current, { fromOffset, timeMs });
  }

  partBefore(evictedTo: Offset): EvictedPart {
    return {
      logStartOffset: this.logStartOffset,
      evictedTo,
      epochs: this.epochs.before(evictedTo),
    };
  }

  get producers(): ProducerStates {
    return this.derived.get(DerivedProducers).states;
  }

  get transactions(): TransactionIndex {
    return this.derived.get(DerivedProducers).transactions;
  }

  /** See `TransactionIndex`. */
  get plainBefore(): number {
    const first = this.transactionsFrom;
    if (first === 0) return 0;
    const begun = this.epochs.entries.find(({ epoch }) => epoch >= first);
    return begun?.startOffset ?? Number.POSITIVE_INFINITY;
  }

  get lastStableOffset(): Offset {
    const { transactions, highWatermark } = this;
    if (transactions.isSettled) return highWatermark;
    const stable = transactions.lastStableOffset(highWatermark, this.plainBefore);
    return offset(Math.min(highWatermark, Math.max(stable, this.logStartOffset)));
  }

  get abortedBatches(): AbortedBatches {
    return new AbortedBatches(this.transactions.aborts, this.plainBefore);
  }

  /** See `DerivedProducers.forgetAborts`. */
  forgetAborts(end: Offset, kept?: ReadonlySet<number>): void {
    this.derived.get(DerivedProducers).forgetAborts(end, kept);
  }

  /** The files must not be touched any more. */
  get isIdle(): boolean {
    return this.isReleased || this.corrupt !== null;
  }

  /** Bytes of all segments. */
  get sizeInBytes(): number {
    let bytes = 0;
    for (const segment of this.segments) bytes += segment.sizeInBytes;
    return bytes;
  }

  /**
   * Whether the active segment has times that an old release took from headers. They can only
   * be rebuilt once the segment is closed.
   */
  get hasOpenClaims(): boolean {
    return this.segments.some((segment) => segment.hasClaimedTimes && !segment.isFinished);
  }

  /**
   * Whether the records are still those that recovery found. Leader epochs without records are
   * ignored, as only the checkpoints contain them.
   */
  isStill({ logStartOffset, durable }: RecoveredLog): boolean {
    return (
      this.generation === 0 &&
      this.logStartOffset === logStartOffset &&
      this.logEndOffset === durable?.endOffset &&
      this.active?.baseOffset === durable.segmentBase
    );
  }

  /** The checkpoint of the log; `null` while it has no folder. */
  checkpoint(): Omit<LogCheckpoint, 'topicPartition' | 'topicId' | 'isClean'> | null {
    const { durable, segments, epochs } = this;
    if (durable === null) return null;
    // A flush that was overtaken by a truncation may finish segments beyond the durable end.
    // Recovery trusts no snapshot there, so those segments do not count as finished.
    const unfinished =
      segments.find(({ isFinished, endOffset }) => !isFinished || endOffset > durable.endOffset) ??
      segments.at(-1)!;
    return {
      ...durable,
      logStartOffset: this.checkpointedStartOffset,
      ...(this.evictedTo > 0 && { evictedTo: this.evictedTo }),
      finishedBefore: unfinished.baseOffset,
      index: this.segmentOf(durable.segmentBase).indexCheckpoint,
      uncheckedBefore: this.uncheckedBefore,
      highWatermark: this.highWatermark,
      firstDirtyOffset: this.firstDirtyOffset,
      tombstonesFrom: this.tombstonesFrom,
      claimedTimes: segments.filter((s) => s.hasClaimedTimes).map((s) => s.baseOffset),
      segmentCount: segments.length,
      totalBytes: this.sizeInBytes,
      epochs: epochs.entries.filter((entry) => entry.startOffset <= durable.endOffset),
      marker: this.epochMarker,
      arrivals: this.arrivals,
    };
  }

  /** The segment that holds `target`, or would hold it. */
  segmentOf(target: Offset): Segment {
    const segment = this.segments.findLast((candidate) => candidate.baseOffset <= target);
    assert(segment !== undefined, 'an offset of the log is in one of its segments');
    return segment;
  }
}

/** The derived states of a log before its first batch. */
export const newDerived = (
  identity: LogIdentity,
  topicConfig: TopicLogConfig,
  { config, budget, keyWork, scratch, clock, files, timers, random, reporter }: LogShared,
): DerivedStates =>
  new DerivedStates({
    ...identity,
    topicConfig,
    config,
    budget,
    keyWork,
    scratch,
    clock,
    files,
    timers,
    random,
    reporter,
  });

/** A log without any records. */
export const emptyLog = (derived: DerivedStates): RecoveredLog => ({
  segments: [],
  logStartOffset: offset(0),
  evictedTo: offset(0),
  epochs: new LeaderEpochs(),
  derived,
  durable: null,
  uncheckedBefore: offset(0),
  highWatermark: offset(0),
  isSaved: false,
  firstDirtyOffset: offset(0),
  tombstonesFrom: offset(0),
});
