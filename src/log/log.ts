import { CorruptError } from '../codec/reader.ts';
import { SerialLane } from '../env/serial-lane.ts';
import { assert } from '../model/assert.ts';
import { Errors, type ProtocolError } from '../model/errors.ts';
import {
  type LeaderEpoch,
  type Offset,
  offset,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../model/ids.ts';
import {
  type CleaningMeans,
  CompactionPass,
  type CompactionResult,
} from './compaction/compaction-pass.ts';
import { type DirtyPart, findDirtyPart, isActiveSegmentDue } from './compaction/dirty-part.ts';
import { encodeProducers } from './derived/producers/producer-snapshot.ts';
import type { ProducerState } from './derived/producers/producer-states.ts';
import { LogCorruptError, StorageError } from './disk/disk-health.ts';
import { type DurablePoint, isBeyond, type LogMark } from './format/durable-marks.ts';
import type { LeaderEpochs } from './format/leader-epochs.ts';
import type { TimedOffset } from './format/time-lookup.ts';
import type { LogShared, Markable } from './log-shared.ts';
import { LogState } from './log-state.ts';
import { LogReader, type LogReadOutcome } from './read/log-reader.ts';
import type { RecoveredLog } from './recovery/log-recovery.ts';
import { type ScrubTarget, scrubTargets } from './recovery/scrub-target.ts';
import { isCompacted, type TopicLogConfig } from './topic-config.ts';
import type { JournalUser } from './write/commit-journal.ts';
import type { Flushable } from './write/flusher.ts';
import {
  type AppendOrigin,
  type AppendOutcome,
  type AppendRefused,
  LogAppender,
} from './write/log-appender.ts';
import { LogDisk } from './write/log-disk.ts';
import { LogJournal } from './write/log-journal.ts';
import { LogTrimmer } from './write/log-trimmer.ts';
import type { HandleHolder } from './write/write-handles.ts';

export type { AppendOrigin, AppendOutcome } from './write/log-appender.ts';

/** A damaged log, which refuses all requests. */
export interface CorruptLog {
  /** What is damaged, with file and position. */
  readonly problem: string;
  /** Kept unchanged, so that the next start finds the same damage. */
  readonly mark: LogMark | null;
}

export interface LogIdentity {
  readonly topicPartition: TopicPartition;
  readonly topicId: TopicId;
  /** The data directory, and the folder of the log in it. */
  readonly root: string;
  readonly folder: string;
}

/**
 * The log of one partition on this broker: segments of record batches. The last segment is active.
 *
 * Appends change the state in memory synchronously. The flusher writes the bytes to disk in cycles.
 * Work on the files runs one step at a time, in the lane of the log.
 *
 *     logStartOffset <= flushedOffset <= logEndOffset
 */
export class Log implements Flushable, Markable, HandleHolder, JournalUser {
  readonly topicPartition: TopicPartition;
  readonly topicId: TopicId;
  /** Called after `flushedOffset` has risen. */
  onFlushed: (flushedOffset: Offset) => void = () => {};
  /** Called after `logStartOffset` has risen durably. */
  onStartRaised: () => void = () => {};
  /** Asked before compaction drops tombstones before an offset: somebody may still need them. */
  mayDropTombstones: (endOffset: Offset) => boolean = () => true;
  readonly #folder: string;
  readonly #shared: LogShared;
  #corrupt: CorruptLog | null;
  readonly #recovered: RecoveredLog;
  readonly #state: LogState;
  readonly #disk: LogDisk;
  readonly #appender: LogAppender;
  readonly #reader: LogReader;
  readonly #trimmer: LogTrimmer;
  readonly #journal: LogJournal;
  readonly #lane = new SerialLane();
  /**
   * Resolves when the folder may be made. Until then an older log may still occupy the folder name.
   */
  readonly #folderIsFree: Promise<void>;
  #config: TopicLogConfig;
  #isTruncating = false;
  /** The log refuses everything. */
  #isClosed = false;
  /** The log was closed cleanly, and everything is on disk. */
  #isClean = false;
  /** Some acknowledged records may not be fsynced. */
  #isUnsynced = false;

  constructor(
    identity: LogIdentity,
    config: TopicLogConfig,
    shared: LogShared,
    content: {
      readonly recovered: RecoveredLog;
      readonly corrupt?: CorruptLog;
      readonly folderIsFree?: Promise<void>;
    },
  ) {
    const { topicPartition, topicId, root, folder } = identity;
    this.topicPartition = topicPartition;
    this.topicId = topicId;
    this.#folder = folder;
    this.#config = config;
    this.#shared = shared;
    this.#corrupt = content.corrupt ?? null;
    this.#folderIsFree = content.folderIsFree ?? Promise.resolve();
    this.#recovered = content.recovered;
    this.#state = new LogState(content.recovered, shared.cache);
    const hasFolder = content.recovered.segments.length > 0;
    this.#disk = new LogDisk({ root, folder, topicId }, shared, this, hasFolder);
    this.#appender = new LogAppender(folder, shared, this.#state);
    this.#reader = new LogReader(topicPartition, shared, this.#state);
    this.#trimmer = new LogTrimmer({ topicPartition, folder }, shared, this.#state, this.#disk);
    this.#journal = new LogJournal(this, shared, this.#state);
    this.#state.tail.onHeldUp = () => this.#journal.settle();
  }

  get config(): TopicLogConfig {
    return this.#config;
  }

  /** The first offset of the log. */
  get logStartOffset(): Offset {
    return this.#state.logStartOffset;
  }

  /** Exclusive. */
  get logEndOffset(): Offset {
    return this.#state.logEndOffset;
  }

  /** Exclusive. All below is as safe here as the topic asks: fsynced, or only written. */
  get flushedOffset(): Offset {
    return this.#state.flushedOffset;
  }

  /** Exclusive. All below is fsynced, in the files or the journal, whatever the topic asks. */
  get durableOffset(): Offset {
    const { durable, journaledOffset, logStartOffset } = this.#state;
    const endOffset = durable?.endOffset ?? logStartOffset;
    return offset(Math.max(endOffset, journaledOffset));
  }

  get leaderEpochs(): LeaderEpochs {
    return this.#state.epochs;
  }

  /** The idempotent producers that the log remembers. */
  get producers(): Iterable<ProducerState> {
    return this.#state.producers.all();
  }

  /** Batches before this offset were stored without a check of the times in their headers. */
  get uncheckedBefore(): Offset {
    return this.#state.uncheckedBefore;
  }

  /**
   * Exclusive. As far as this log knows, all records below are on all in-sync replicas. The value
   * survives restarts, and the real one may be higher by then.
   */
  get highWatermark(): Offset {
    return this.#state.highWatermark;
  }

  set highWatermark(highWatermark: Offset) {
    this.#state.highWatermark = highWatermark;
  }

  /**
   * Every tombstone from this offset on is there. Whoever has records before it, and not all that
   * follow, may miss that their keys were deleted.
   */
  get tombstonesFrom(): Offset {
    return isCompacted(this.#config) ? this.#state.tombstonesFrom : offset(0);
  }

  /** Compaction has left at most one record for each key before this offset. */
  get compactedTo(): Offset {
    return isCompacted(this.#config) ? this.#state.firstDirtyOffset : offset(0);
  }

  /** How often compaction has dropped tombstones since the log was opened. */
  get tombstoneDrops(): number {
    return this.#state.tombstoneDrops;
  }

  /** Bytes of all segments. */
  get sizeInBytes(): number {
    return this.#state.sizeInBytes;
  }

  get segmentCount(): number {
    return this.#state.segments.length;
  }

  /** What is damaged, with file and position; `null` for a sound log. */
  get corruption(): string | null {
    return this.#corrupt?.problem ?? null;
  }

  /** Whether durable records are known to be lost, in the whole log or in a part of a segment. */
  get isDamaged(): boolean {
    return this.#corrupt !== null || this.#state.isDamaged;
  }

  updateConfig(config: TopicLogConfig): void {
    const isStricter = config.durability === 'durable' && this.#config.durability !== 'durable';
    this.#config = config;
    // The flusher now also fsyncs what was only written before. `durableOffset` shows when that is
    // done.
    if (isStricter && this.#state.segments.length > 0) this.#shared.flusher.schedule(this);
  }

  /** Starts a new leader epoch at the end of the log, even if no record follows in it. */
  beginLeaderEpoch(epoch: LeaderEpoch): void {
    this.#state.epochs.assign(epoch, this.#state.logEndOffset);
    if (this.#state.durable !== null) this.#shared.marks.changed(this);
  }

  /**
   * Appends all batches or none, and returns before they are on disk; `flushedOffset` tells when
   * they are. The log takes over `records`, which the caller must not change any more. It writes
   * offsets, epoch and append time into these bytes, stores them and serves them. `epoch` is that
   * of the current leader. Batches from a leader may carry older epochs.
   */
  // Hot path: nothing is awaited.
  append(records: Uint8Array, epoch: LeaderEpoch, origin: AppendOrigin): AppendOutcome {
    const unavailable = this.#refusal(Errors.KAFKA_STORAGE_ERROR);
    if (unavailable !== null) return unavailable;
    assert(!this.#isTruncating, 'nothing is appended while a log is truncated');
    if (this.#shared.flusher.isFull) {
      const bytes = this.#shared.flusher.queuedBytes;
      const detail = `${bytes} bytes wait to be written to the disk; retry later`;
      return { ok: false, error: Errors.BROKER_OVERLOADED, detail };
    }
    const shortage = this.#shared.space.take(records.length);
    if (shortage !== null) {
      const isFull = this.#shared.space.refused(records.length);
      if (isFull) this.#shared.makeRoom(this.topicId, this.topicPartition.partition);
      return { ok: false, error: Errors.DISK_FULL, detail: shortage };
    }
    const outcome = this.#appender.append(records, epoch, origin, this.#config);
    if (outcome.ok && !outcome.duplicate) this.#shared.flusher.schedule(this);
    return outcome;
  }

  /**
   * Returns whole batches, beginning with the one that holds `from`, which may start earlier. It
   * returns at least one batch and more up to `maxBytes`, but none that reaches `endOffset` or the
   * end of the log. Recent batches come from memory, without a promise.
   */
  read(
    from: Offset,
    maxBytes: number,
    endOffset: Offset,
  ): LogReadOutcome | Promise<LogReadOutcome> {
    const refusal = this.#refusal(Errors.CORRUPT_MESSAGE);
    if (refusal !== null) return refusal;
    return this.#reader.read({ from, maxBytes, endOffset }, this.#config.indexIntervalBytes);
  }

  /** Whether batches stay in memory for readers once the files have them. At first they do. */
  keepWritten(keep: boolean): void {
    this.#state.tail.keepsWritten = keep;
  }

  /**
   * Finds the first record before `end` whose timestamp is `time` (ms) or later, or the first one
   * with the `largest` timestamp, as Kafka's ListOffsets does. Throws `StorageError` if the log
   * cannot be read.
   */
  async offsetForTime(time: number | 'largest', end: Offset): Promise<TimedOffset | undefined> {
    const refusal = this.#refusal(Errors.CORRUPT_MESSAGE);
    if (refusal !== null) throw new StorageError(refusal.detail);
    if (this.#state.hasOpenClaims) {
      this.roll();
      await this.settleJournal();
    }
    return await this.#reader.offsetForTime(time, end, this.#config.indexIntervalBytes);
  }

  /**
   * Closes the active segment and starts a new one. Does nothing if the segment is empty, or during
   * a truncation, when the segment still reaches beyond the end of the log.
   */
  roll(): void {
    if (this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null || this.#isTruncating) return;
    if (this.#state.active === undefined || this.#state.active.isEmpty) return;
    this.#appender.closeActive(encodeProducers(this.#state.producers.all()));
    this.#shared.flusher.schedule(this);
  }

  /**
   * Deletes the records before `startOffset`, durably when this resolves. `startOffset` is at most
   * the flushed offset. Throws `StorageError` if the log is out of service.
   */
  async advanceLogStart(startOffset: Offset): Promise<void> {
    const refusal = this.#refusal(Errors.KAFKA_STORAGE_ERROR);
    if (refusal !== null) throw new StorageError(refusal.detail);
    assert(startOffset <= this.#state.flushedOffset, 'a log starts no later than it is flushed');
    await this.#onDisk(async () => {
      // Fsyncs first, whatever the topic asks. Otherwise a power cut could leave a log that ends
      // before its start.
      await this.#writeCycle({ isDurable: true });
      await this.#raiseStart(startOffset);
    });
  }

  /**
   * Deletes the oldest segments by age and size, but none with records at or above the high
   * watermark. If all records of the active segment are too old, it is closed first. Also removes
   * expired producers.
   *
   * @param nowMs wall clock time; `null` if the clock cannot be trusted, so that nothing is deleted
   * by time
   */
  async applyRetention(nowMs: number | null, highWatermark: Offset): Promise<void> {
    if (this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null) return;
    if (nowMs !== null) this.#trimmer.forgetProducers(nowMs);
    await this.#onDisk(async () => {
      const before = await this.#trimmer.expiredBefore(this.#config, nowMs, highWatermark);
      const { active, logStartOffset } = this.#state;
      if (before > logStartOffset) {
        // If every segment goes, a new empty one must be durable first. It keeps the end offset of
        // the log.
        if (active !== undefined && before === active.endOffset) this.roll();
        await this.#writeCycle({ isDurable: true });
      }
      await this.#raiseStart(before);
      // The active segment is next, but its times came from headers. They can be rebuilt only once
      // it is closed.
      if (this.#state.hasOpenClaims && before >= active!.baseOffset) this.roll();
    });
  }

  /**
   * What may be compacted, below the high watermark; `null` if there is nothing, or the topic is not
   * compacted. Closes the active segment if its records must not wait any longer.
   */
  async dirtyPart(nowMs: number): Promise<DirtyPart | null> {
    const isOut = this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null || this.isDamaged;
    if (isOut || !isCompacted(this.#config)) return null;
    if (isActiveSegmentDue(this.#state, this.#config, nowMs)) this.roll();
    return await findDirtyPart(this.#state, this.#config, nowMs, this.#shared.readers);
  }

  /**
   * Removes records that are superseded by newer ones with the same key. Offsets stay, and so does
   * everything that is not in the dirty part or before it. Throws `CorruptError` or `FileError` if
   * the log cannot be read.
   */
  async compact(dirty: DirtyPart, means: CleaningMeans): Promise<CompactionResult> {
    const lane = {
      run: (work: () => Promise<void>) => this.#onDisk(work),
      settle: async () => {
        await this.#writeCycle({ isDurable: true });
        await this.#journal.void();
      },
      marked: () => this.#shared.marks.changed(this),
      mayDropTombstones: (endOffset: Offset) => this.mayDropTombstones(endOffset),
    };
    const log = { folder: this.#folder, shared: this.#shared, state: this.#state, lane };
    return await new CompactionPass(log, this.#config, means).run(dirty);
  }

  /**
   * Removes the batch that holds `target` and all records after it, and the leader epochs that
   * begin there. A flush that is running no longer counts. Nothing may be appended until this
   * resolves. Throws `StorageError` if the log is out of service.
   */
  async truncateTo(target: Offset): Promise<void> {
    const refusal = this.#refusal(Errors.KAFKA_STORAGE_ERROR);
    if (refusal !== null) throw new StorageError(refusal.detail);
    const state = this.#state;
    if (target >= state.logEndOffset) {
      await this.#dropUnwrittenEpochs();
      return;
    }
    assert(target >= state.logStartOffset, 'a log is not truncated before its start');
    this.#isTruncating = true;
    state.generation++;
    this.#endAt(target);
    await this.#onDisk(async () => {
      // If nothing was written yet, an older log may still occupy the folder.
      await this.#folderIsFree;
      // Everything is written first, even what is cut next, so that files and memory agree. It must
      // be durable before the journal forgets it.
      const { bytes } = await this.#disk.writeQueued(state.segments, true);
      this.#shared.flusher.settled(bytes);
      await this.#journal.void();
      await this.#cutEnd(target);
      this.#isTruncating = false;
    });
  }

  /**
   * Deletes all records and restarts the log at `startOffset`, durably when this resolves. A
   * follower does this when none of its records match its leader's log any more. It works for an
   * empty log too. Nothing may be appended until this resolves. Throws `StorageError` if the log is
   * out of service.
   */
  async beginAt(startOffset: Offset): Promise<void> {
    const refusal = this.#refusal(Errors.KAFKA_STORAGE_ERROR);
    if (refusal !== null) throw new StorageError(refusal.detail);
    const state = this.#state;
    this.#isTruncating = true;
    state.generation++;
    await this.#onDisk(async () => {
      await this.#folderIsFree;
      // None of this stays. But the queued bytes must leave the accounting, and the journal must
      // forget the log.
      const { bytes } = await this.#disk.writeQueued(state.segments, true);
      this.#shared.flusher.settled(bytes);
      await this.#journal.void();
      await this.#trimmer.beginAt(startOffset);
      await this.#writeCycle({ isDurable: true });
      this.#isTruncating = false;
    });
  }

  flushCycle(to: 'files' | 'journal'): Promise<void> {
    return this.#onDisk(() => (to === 'journal' ? this.#journalCycle() : this.#writeCycle()));
  }

  get isForJournal(): boolean {
    return this.#config.durability === 'durable' && !this.#lane.isBusy && this.#journal.mayCommit;
  }

  async settleJournal(): Promise<void> {
    await this.#onDisk(() => this.#writeCycle({ isDurable: true }));
  }

  get isBusy(): boolean {
    return this.#lane.isBusy;
  }

  /** Closes the file that is open for writing. The next write opens it again. */
  async letGo(): Promise<void> {
    try {
      await this.#onDisk(() => this.#disk.letGo());
    } catch {
      // The data directory is out of service, which was reported.
    }
  }

  /** Saves producers and indexes before the marks are written. */
  async prepareMark(): Promise<void> {
    await this.#onDisk(async () => {
      const { active, producers, logEndOffset } = this.#state;
      if (active === undefined || !active.isNamed || this.#isIdle) return;
      const { producerSnapshotBytes } = this.#shared.config;
      // Indexes are saved only together with the producers, as an unclean start reads everything
      // after their snapshot.
      if (this.#appender.bytesSinceSnapshot < producerSnapshotBytes) return;
      // During a truncation the producers still include batches beyond the end.
      if (this.#isTruncating) return;
      this.#appender.bytesSinceSnapshot = 0;
      await this.#disk.saveProducers(logEndOffset, encodeProducers(producers.all()));
      await this.#disk.saveIndexes(active);
    });
  }

  /** The mark of this log; `null` while it has no folder. */
  mark(): LogMark | null {
    if (this.#corrupt !== null) return this.#corrupt.mark;
    const { topicPartition, topicId } = this;
    const known = this.#state.mark();
    return known === null ? null : { ...known, topicPartition, topicId, isClean: this.#isClean };
  }

  /** The durable part of each segment. Valid until the log is closed or changed. */
  scrubTargets(): ScrubTarget[] {
    // During a truncation the files do not match the segments.
    if (this.#isIdle || this.#isTruncating) return [];
    return scrubTargets(this.#state).map((target) => ({
      ...target,
      isCurrent: () => !this.#isIdle && target.isCurrent(),
    }));
  }

  /**
   * Makes all records durable; the log cannot be used any more. In a hurry it does not save indexes
   * and producers, and the next start rebuilds them.
   */
  async close({ isInHurry = false }: { readonly isInHurry?: boolean } = {}): Promise<void> {
    this.#isClosed = true;
    await this.#onDisk(async () => {
      if (this.#state.isReleased) return;
      await this.#writeCycle({ isDurable: true });
      const { active, epochs, producers } = this.#state;
      if (this.#recovered.isSaved && this.#state.isStill(this.#recovered)) {
        this.#isClean = true;
      } else if (!isInHurry && this.#corrupt === null && active !== undefined) {
        // The next start ignores segments before the log start, so the mark must not count them.
        await this.#trimmer.raiseStart(this.#state.logStartOffset);
        const snapshot = encodeProducers(producers.all());
        this.#state.durable = await this.#disk.closeCleanly(active, epochs.format(), snapshot);
        this.#isClean = true;
      }
      await this.#release();
    });
  }

  /** Waits for running work and closes the files without writing. */
  async abandon(): Promise<void> {
    this.#isClosed = true;
    await this.#lane.run(() => this.#release());
  }

  /**
   * Closes a log that is deleted, and cancels its journal entries. A new log of the partition must
   * not get them.
   */
  async discard(): Promise<void> {
    await this.abandon();
    await this.#journal.void();
  }

  get #isIdle(): boolean {
    return this.#state.isReleased || this.#corrupt !== null;
  }

  /** Works on the files, one piece at a time. An error takes the directory out of service. */
  #onDisk(work: () => Promise<void>): Promise<void> {
    return this.#lane.run(() => this.#shared.health.guard(work));
  }

  async #journalCycle(): Promise<void> {
    const state = this.#state;
    const { generation, logEndOffset } = state;
    if (this.#isIdle) return;
    const bytes = await this.#journal.commit();
    // The segment was closed after the flusher chose the journal.
    if (bytes === null) return await this.#writeCycle();
    this.#shared.flusher.settled(bytes);
    // As with files, a commit that a truncation has overtaken does not count.
    if (generation !== state.generation) return;
    state.journaledOffset = logEndOffset;
    this.#raiseFlushed(logEndOffset);
  }

  async #writeCycle(options = { isDurable: this.#config.durability === 'durable' }): Promise<void> {
    const state = this.#state;
    if (this.#isIdle || state.active === undefined) return;
    await this.#folderIsFree;
    if (!options.isDurable && !this.#isUnsynced) {
      this.#isUnsynced = true;
      await this.#shared.unsynced.add(this);
    }
    const { generation, logEndOffset } = state;
    const { point, bytes } = await this.#disk.writeQueued(state.segments, options.isDurable);
    this.#shared.flusher.settled(bytes);
    if (options.isDurable && this.#config.durability === 'durable') this.#isSynced();
    // What was appended meanwhile is for the next cycle. If a truncation has begun, this cycle does
    // not count, as it may have flushed what is being cut.
    if (generation === state.generation) this.#flushed(logEndOffset, point);
    for (const segment of [...state.segments]) {
      const isComplete = segment.queue.length === 0 && segment.syncedBytes === segment.sizeInBytes;
      if (segment === state.active || segment.isFinished || !isComplete) continue;
      await this.#disk.finish(segment, state.epochs.format());
      this.#shared.marks.changed(this);
    }
  }

  #isSynced(): void {
    if (!this.#isUnsynced) return;
    this.#isUnsynced = false;
    this.#shared.unsynced.delete(this);
    this.#shared.marks.changed(this);
  }

  #flushed(endOffset: Offset, point: DurablePoint | null): void {
    const state = this.#state;
    if (state.durable === null) {
      const { baseOffset } = state.segments[0]!;
      state.durable = { endOffset: baseOffset, segmentBase: baseOffset, position: 0 };
      this.#shared.marks.changed(this);
    }
    if (point !== null && isBeyond(point, state.durable)) {
      state.durable = point;
      this.#shared.marks.changed(this);
    }
    state.tail.written(endOffset);
    this.#raiseFlushed(endOffset);
  }

  async #raiseStart(startOffset: Offset): Promise<void> {
    const before = this.#state.logStartOffset;
    await this.#trimmer.raiseStart(startOffset);
    if (this.#state.logStartOffset > before) this.onStartRaised();
  }

  #raiseFlushed(endOffset: Offset): void {
    if (endOffset <= this.#state.flushedOffset) return;
    this.#state.flushedOffset = endOffset;
    this.onFlushed(endOffset);
  }

  /** Removes leader epochs without records from the end of the log. */
  async #dropUnwrittenEpochs(): Promise<void> {
    const { epochs, logEndOffset, durable } = this.#state;
    const last = epochs.entries.at(-1);
    if (last === undefined || last.startOffset < logEndOffset) return;
    epochs.truncateFromEnd(logEndOffset);
    // Must be durable before the next append. After a crash the marks would otherwise assign the
    // new records to that epoch.
    if (durable !== null) await this.#onDisk(() => this.#shared.marks.save());
  }

  async #cutEnd(target: Offset): Promise<void> {
    try {
      const endOffset = await this.#trimmer.cutEnd(target, this.#config.indexIntervalBytes);
      this.#endAt(endOffset);
      const { baseOffset: segmentBase, syncedBytes: position } = this.#state.active!;
      this.#flushed(endOffset, { endOffset, segmentBase, position });
    } catch (error) {
      if (!(error instanceof CorruptError || error instanceof LogCorruptError)) throw error;
      // The log now ends somewhere between its old and its new end.
      this.#corrupt = { problem: error.message, mark: this.mark() };
    }
  }

  #endAt(endOffset: Offset): void {
    const state = this.#state;
    state.logEndOffset = endOffset;
    if (state.flushedOffset > endOffset) state.flushedOffset = endOffset;
    if (state.journaledOffset > endOffset) state.journaledOffset = endOffset;
    state.tail.truncateTo(endOffset);
  }

  async #release(): Promise<void> {
    this.#state.isReleased = true;
    this.#isSynced();
    const { segments, tail } = this.#state;
    tail.clear();
    this.#shared.readAhead.forget(this.#state);
    for (const segment of segments) {
      for (const chunk of segment.queue.slice(segment.journaledChunks)) {
        this.#shared.flusher.settled(chunk.length);
      }
      segment.queue = [];
      await this.#shared.readers.forget(segment);
    }
    await this.#disk.close();
  }

  /** @param error the error of a damaged log */
  #refusal(error: ProtocolError): AppendRefused | null {
    // Clients may see these texts, so they name no path. The broker's own log has the details.
    if (this.#shared.health.failure !== null) {
      const detail = 'the data directory is out of service; the log of the broker says why';
      return { ok: false, error: Errors.KAFKA_STORAGE_ERROR, detail };
    }
    if (this.#corrupt === null && !this.#isClosed) return null;
    const name = partitionName(this.topicPartition);
    if (this.#corrupt !== null) {
      return { ok: false, error, detail: `${name} is damaged; the log of the broker says where` };
    }
    return { ok: false, error: Errors.KAFKA_STORAGE_ERROR, detail: `the log of ${name} is closed` };
  }
}
