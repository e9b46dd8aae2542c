import { CorruptError } from '../../base/codec/reader.ts';
import { FileError } from '../../base/env/ports.ts';
import { assert } from '../../base/model/assert.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type Offset,
  offset,
  type ProducerId,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../../base/model/ids.ts';
import type { Refused } from '../../base/model/refusal.ts';
import type { BatchView } from '../records/batch-view.ts';
import { type Arrivals, arrivalsBy } from './arrivals.ts';
import {
  type CleaningContext,
  CompactionPass,
  type CompactionResult,
  type RecordSearch,
} from './compaction/compaction-pass.ts';
import {
  type DirtyPart,
  findDirtyPart,
  isActiveSegmentDue,
  isReplaceable,
} from './compaction/dirty-part.ts';
import { DerivedKeys } from './derived/keys/derived-keys.ts';
import type { KeyIndex } from './derived/keys/key-index.ts';
import { DerivedProducers } from './derived/producers/derived-producers.ts';
import { MAY_BE_PARKED } from './derived/producers/producer-states.ts';
import type { KnownProducer, ProducerTable } from './derived/producers/producer-table.ts';
import type { OpenTransaction } from './derived/producers/transaction-index.ts';
import { BadSectorError } from './disk/bad-sectors.ts';
import { LogCorruptError, StorageError } from './disk/disk-health.ts';
import type { DiskUse } from './disk/disk-space.ts';
import type { LogCheckpoint } from './format/checkpoints.ts';
import type { HarmlessGap } from './format/harmless-gap.ts';
import type { EpochStart, LeaderEpochs } from './format/leader-epochs.ts';
import type { TimedOffset } from './format/time-lookup.ts';
import type { LogIdentity } from './log-identity.ts';
import { LogMemory } from './log-memory.ts';
import type { LogShared } from './log-shared.ts';
import { type LogContent, LogState } from './log-state.ts';
import type { AbortedBatches } from './read/aborted-batches.ts';
import { LogReader } from './read/log-reader.ts';
import type { LogReadOutcome, ReadPurpose } from './read/read-types.ts';
import type { RecoveredLog } from './recovery/log-recovery.ts';
import { type ScrubTarget, scrubTargets } from './recovery/scrub-target.ts';
import type { Segment } from './segment/segment.ts';
import { hasEvents, isCompacted, isErasable, type TopicLogConfig } from './topic-config.ts';
import { type AppendOrigin, type AppendOutcome, LogAppender } from './write/log-appender.ts';
import { LogTrimmer } from './write/log-trimmer.ts';
import { LogWriter } from './write/log-writer.ts';
import { type ReplicaSnapshot, ReplicaSnapshotFiles } from './write/replica-snapshot-files.ts';

export type { AppendOrigin, AppendOutcome } from './write/log-appender.ts';

/**
 * The log of one partition on this broker: segments of record batches. The last segment is active.
 *
 * Appends change the state in memory synchronously. The `LogWriter` takes the bytes to disk.
 * `LogOffsets` shows how far they have come.
 */
export class Log {
  readonly topicPartition: TopicPartition;
  readonly topicId: TopicId;
  /** Called after `flushedOffset` has risen, or an epoch marker has become durable. */
  onFlushed: (flushedOffset: Offset) => void = () => {};
  /** Called after `logStartOffset` has risen durably. */
  onStartRaised: () => void = () => {};
  /**
   * Asked before compaction drops the tombstones before an offset, as a follower may still need
   * them.
   */
  mayDropTombstones: (endOffset: Offset) => boolean = () => true;
  /** Asked only about batches for which the disk has no space beside its reserve. */
  diskUseOf: (records: Uint8Array) => DiskUse = () => 'records';
  readonly writer: LogWriter;
  readonly #folder: string;
  readonly #shared: LogShared;
  readonly #recovered: RecoveredLog;
  readonly #state: LogState;
  readonly #appender: LogAppender;
  readonly #reader: LogReader;
  readonly #trimmer: LogTrimmer;
  readonly #memory: LogMemory;
  /** The log refuses everything. */
  #isClosed = false;
  /** The log was closed cleanly, and everything is on disk. */
  #isClean = false;
  #isStray = false;
  #rewrites = 0;
  #gap: HarmlessGap | undefined;
  /** The epoch marker that is on its way to the disk. */
  #unsavedMarker: EpochStart | undefined;

  constructor(
    identity: LogIdentity,
    config: TopicLogConfig,
    shared: LogShared,
    content: LogContent,
  ) {
    const { topicPartition, topicId, folder } = identity;
    this.topicPartition = topicPartition;
    this.topicId = topicId;
    this.#folder = folder;
    this.#shared = shared;
    this.#recovered = content.recovered;
    this.#gap = content.recovered.gap;
    this.#state = new LogState(content, config, shared.cache);
    this.writer = new LogWriter(identity, shared, this.#state, {
      folderIsFree: content.folderIsFree ?? Promise.resolve(),
      onFlushed: (flushedOffset) => this.onFlushed(flushedOffset),
    });
    this.#memory = new LogMemory(topicPartition.topic, shared, this.#state, this.writer);
    this.#appender = new LogAppender(folder, shared, this.#state);
    this.#reader = new LogReader(this, shared, this.#state);
    this.#trimmer = new LogTrimmer(
      { topicPartition, folder },
      shared,
      this.#state,
      this.writer.disk,
    );
    if (this.#state.corrupt === null) this.#state.derived.start(this);
  }

  get config(): TopicLogConfig {
    return this.#state.config;
  }

  /** The node's limit for the records of a produced batch. */
  get decompressedMaxBytes(): number {
    return this.#shared.config.decompressedMaxBytes;
  }

  /**
   * The offsets from here to the log's start were deleted on purpose, or held only markers. Before
   * it, retention has deleted records, or the cause is unknown.
   */
  get harmlessFrom(): number {
    const start = this.#state.logStartOffset;
    return this.#gap !== undefined && this.#gap.to >= start
      ? Math.min(this.#gap.from, start)
      : start;
  }

  /** The latest timestamp of the deleted records; -1 for none, and undefined if it is not known. */
  get latestDeletedMs(): number | undefined {
    const start = this.#state.logStartOffset;
    if (start === 0) return -1;
    return this.#gap !== undefined && this.#gap.to >= start ? this.#gap.latestMs : undefined;
  }

  /** The leader notes them as it appends. A follower, or a standby, sets those of its leader. */
  get arrivals(): Arrivals {
    return this.#state.arrivals;
  }

  set arrivals(arrivals: Arrivals) {
    const known = this.#state.arrivals;
    if (arrivals === known || arrivals.length + known.length === 0) return;
    this.#state.arrivals = arrivals;
    if (this.#state.durable !== null) this.#shared.checkpoints.changed(this.writer);
  }

  /** Lets retention count from now for all records, as they have come back. */
  arriveAnew(): void {
    this.#state.arrive(0, this.#shared.latestMs());
    if (this.#state.durable !== null) this.#shared.checkpoints.changed(this.writer);
  }

  /** The first offset of the log. */
  get logStartOffset(): Offset {
    return this.#state.logStartOffset;
  }

  /** The first offset on the disk. Only the bucket has the records before it. */
  get localStartOffset(): Offset {
    return this.#state.localStartOffset;
  }

  /** Whether a read of this offset needs the bucket. */
  isEvicted(at: number): boolean {
    return this.#state.isEvicted(at);
  }

  /** Whether a read of this record needs a segment file. */
  isOnlyOnDisk(at: Offset): boolean {
    return at >= this.localStartOffset && !this.#state.tail.holds(at);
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

  /** Undefined unless the topic has `key.index`. */
  get keyIndex(): KeyIndex | undefined {
    return this.#state.derived.get(DerivedKeys).index;
  }

  /** The idempotent producers that the log has in memory. */
  get producers(): Pick<ProducerTable, typeof Symbol.iterator | 'size' | 'note' | 'retryHorizon'> {
    return this.#state.producers.table;
  }

  /** With those that are parked on the disk. */
  get producerCount(): number {
    return this.#state.derived.get(DerivedProducers).count;
  }

  producer(id: ProducerId): KnownProducer | undefined {
    return this.#state.producers.table.get(id);
  }

  /** Whether an append that begins with this batch would be a repeat, or fail for its sequence. */
  skips(batch: BatchView): boolean {
    return this.#state.producers.check(batch) !== null;
  }

  /**
   * Whether the log has this batch or one of a later epoch of its producer, or cannot tell that yet.
   * An append of it then adds nothing.
   */
  mayHavePassed(batch: BatchView): boolean {
    const verdict = batch.hasProducer ? this.#state.producers.check(batch) : null;
    if (verdict === null) return false;
    return (
      verdict === MAY_BE_PARKED ||
      !('error' in verdict) ||
      verdict.error === Errors.INVALID_PRODUCER_EPOCH
    );
  }

  hasProducer(id: ProducerId): boolean {
    return this.#state.producers.table.entry(id) !== undefined;
  }

  /** Takes in the `retryHorizon` of the leader, whose log this one agrees with. */
  learnRetryHorizon(horizon: number): void {
    const { derived, logEndOffset, isTruncating } = this.#state;
    if (!isTruncating) derived.get(DerivedProducers).learnHorizon(horizon, logEndOffset);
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

  /** Raises the high watermark to an offset of the log. Only a truncation lowers it. */
  commitTo(highWatermark: Offset): void {
    this.#state.committed(highWatermark);
    this.#state.transactions.passed(this.#state.highWatermark);
  }

  /**
   * Exclusive. All below is below the high watermark, and belongs to no transaction whose marker is
   * not.
   */
  get lastStableOffset(): Offset {
    return this.#state.lastStableOffset;
  }

  /**
   * The first leader epoch in which a coordinator knew every transactional batch. A log from below
   * `metadata.version` 5 may have such batches from anybody. Nothing will ever end those, so they
   * count as plain records.
   */
  set transactionsFrom(epoch: LeaderEpoch) {
    this.#state.transactionsFrom = epoch;
  }

  /**
   * False if no transactional producer is known. One that had expired before the log was opened is
   * not.
   */
  get hasTransactions(): boolean {
    const { isUsed, aborts } = this.#state.transactions;
    return isUsed || aborts.size > 0;
  }

  /** The oldest first. */
  get openTransactions(): Generator<OpenTransaction, undefined> {
    return this.#state.transactions.open(this.#state.plainBefore);
  }

  openTransaction(id: ProducerId): OpenTransaction | undefined {
    return this.#state.transactions.openOf(id, this.#state.plainBefore);
  }

  /** Undefined if the log has no aborted transaction. */
  get abortedBatches(): AbortedBatches | undefined {
    return this.#state.transactions.aborts.size === 0 ? undefined : this.#state.abortedBatches;
  }

  /**
   * The log has every tombstone from this offset on. A replica or reader that has stopped before
   * this offset may miss that keys were deleted.
   */
  get tombstonesFrom(): Offset {
    return isCompacted(this.#state.config) ? this.#state.tombstonesFrom : offset(0);
  }

  /** Compaction has left at most one record for each key before this offset. */
  get compactedTo(): Offset {
    return isCompacted(this.#state.config) ? this.#state.firstDirtyOffset : offset(0);
  }

  /**
   * Since the log was opened, compaction may have removed records in favour of any record before
   * this offset.
   */
  get compactingTo(): number {
    return isCompacted(this.#state.config) ? this.#state.compactingTo : 0;
  }

  /** How far compaction had come when it was switched off. The records stay lost. */
  get formerlyCompactedTo(): number {
    const { config, firstDirtyOffset, compactingTo } = this.#state;
    // In an event store those offsets tell how far erasure has come.
    if (isCompacted(config) || hasEvents(config)) return 0;
    return Math.max(firstDirtyOffset, compactingTo);
  }

  /** How often compaction has dropped tombstones since the log was opened. */
  get tombstoneDrops(): number {
    return this.#state.tombstoneDrops;
  }

  /** Rises when compaction, an erasure or a truncation may have removed records. */
  get revision(): number {
    return this.#state.generation + this.#rewrites;
  }

  /** Bytes of all segments. */
  get sizeInBytes(): number {
    return this.#state.sizeInBytes;
  }

  /** In order; the last one is active. */
  get segments(): readonly Pick<
    Segment,
    'baseOffset' | 'endOffset' | 'sizeInBytes' | 'isFinished'
  >[] {
    return this.#state.segments;
  }

  get segmentCount(): number {
    return this.#state.segments.length;
  }

  /** What is damaged, with file and position; `null` for a sound log. */
  get corruption(): string | null {
    return this.#state.corrupt?.problem ?? null;
  }

  /** Whether durable records are known to be lost, in the whole log or in a part of a segment. */
  get isDamaged(): boolean {
    return this.#state.corrupt !== null || this.#state.isDamaged;
  }

  /**
   * Marks a log that conflicts with its leader. It counts as damaged from now on, and deleting it
   * only renames its folder to `-stray`.
   */
  markAsStray(): void {
    this.#state.isDamaged = true;
    this.#isStray = true;
  }

  get isStray(): boolean {
    return this.#isStray;
  }

  updateConfig(config: TopicLogConfig): void {
    const isStricter =
      config.durability === 'durable' && this.#state.config.durability !== 'durable';
    this.#state.config = config;
    if (this.#state.corrupt === null) this.#state.derived.start(this);
    // The flusher now also fsyncs what was only written before. `durableOffset` shows when that is
    // done.
    if (isStricter && this.#state.segments.length > 0) this.#shared.flusher.schedule(this.writer);
  }

  /** Starts a new leader epoch at the end of the log, even if no record follows in it. */
  beginLeaderEpoch(epoch: LeaderEpoch): void {
    this.#state.epochs.assign(epoch, this.#state.logEndOffset);
    if (this.#state.durable !== null) this.#shared.checkpoints.changed(this.writer);
  }

  /**
   * Stores an epoch marker: it says that this log has all records with which a leader began its epoch.
   * It takes no offset, and ranks the log in an election as a record of that epoch would. Does
   * nothing unless the log is flushed exactly to `startOffset`: beyond it, it has such a record.
   */
  markEpoch(epoch: LeaderEpoch, startOffset: Offset): void {
    const state = this.#state;
    if (state.flushedOffset !== startOffset || this.#isMarked(epoch)) return;
    if (state.isTruncating || this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null) return;
    const marker = { epoch, startOffset };
    state.epochMarker = marker;
    this.#unsavedMarker = marker;
    this.#shared.checkpoints.save().then(
      () => {
        if (this.#unsavedMarker !== marker) return;
        this.#unsavedMarker = undefined;
        this.onFlushed(state.flushedOffset);
      },
      // The data directory is out of service, which was reported.
      () => {},
    );
  }

  /** Whether the flushed part of the log ends with a durable epoch marker of this leader epoch. */
  hasEpochMarker(epoch: LeaderEpoch): boolean {
    return this.#isMarked(epoch) && this.#state.epochMarker !== this.#unsavedMarker;
  }

  #isMarked(epoch: LeaderEpoch): boolean {
    const { epochMarker, flushedOffset } = this.#state;
    return epochMarker?.epoch === epoch && epochMarker.startOffset === flushedOffset;
  }

  /** The leader epoch of an epoch marker that no record follows. */
  get markerEpoch(): LeaderEpoch | undefined {
    const { epochMarker, logEndOffset } = this.#state;
    return epochMarker?.startOffset === logEndOffset ? epochMarker.epoch : undefined;
  }

  /**
   * Appends all batches or none, and returns before they are on disk; `flushedOffset` tells when
   * they are. The log takes over `records`, which the caller must not change any more. It writes
   * offsets, epoch and append time into these bytes, stores them and serves them. `epoch` is that
   * of the current leader. Batches from a leader may carry older epochs.
   *
   * @param content the decompressed payload of the first batch, if the caller has it
   * @param tombstonesFrom that of the log from which the batches are copied, if it is known
   */
  // Hot path: nothing is awaited.
  append(
    records: Uint8Array,
    epoch: LeaderEpoch,
    origin: AppendOrigin,
    content?: Uint8Array,
    tombstonesFrom?: number,
  ): AppendOutcome {
    const unavailable = this.#refusal(Errors.KAFKA_STORAGE_ERROR);
    if (unavailable !== null) return unavailable;
    assert(!this.#state.isTruncating, 'nothing is appended while a log is truncated');
    if (this.#shared.flusher.isFull) {
      const bytes = this.#shared.flusher.queuedBytes;
      const detail = `${bytes} bytes wait to be written to the disk; retry later`;
      return { ok: false, error: Errors.BROKER_OVERLOADED, detail };
    }
    const shortage = this.#shared.space.take(records.length);
    if (shortage !== null) {
      const isFull = this.#shared.space.refused(records.length);
      if (isFull) this.#shared.removeDamagedCopy(this.topicId, this.topicPartition.partition);
      const isFollower = epoch === NO_LEADER_EPOCH;
      if (!this.#shared.space.takeFromReserve(records.length, this.diskUseOf(records), isFollower))
        return { ok: false, error: Errors.DISK_FULL, detail: shortage };
    }
    const outcome = this.#appender.append(
      records,
      epoch,
      origin,
      this.#state.config,
      content,
      tombstonesFrom,
    );
    if (outcome.ok && !outcome.duplicate) this.#shared.flusher.schedule(this.writer);
    this.#memory.charge();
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
    purpose: ReadPurpose,
  ): LogReadOutcome | Promise<LogReadOutcome> {
    const refusal = this.#refusal(Errors.CORRUPT_MESSAGE);
    if (refusal !== null) return refusal;
    const { indexIntervalBytes } = this.#state.config;
    return this.#reader.read({ from, maxBytes, endOffset }, indexIntervalBytes, purpose);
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
      await this.writer.run(() => this.writer.flushDurably());
    }
    return await this.#reader.offsetForTime(time, end, this.#state.config.indexIntervalBytes);
  }

  /**
   * Closes the active segment and starts a new one. Does nothing if the segment is empty, or during
   * a truncation, when the segment still reaches beyond the end of the log.
   */
  roll(): void {
    if (this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null || this.#state.isTruncating) return;
    if (this.#state.active === undefined || this.#state.active.isEmpty) return;
    this.#appender.closeActive();
    this.#memory.charge();
    this.#shared.flusher.schedule(this.writer);
  }

  /**
   * Deletes the records before `startOffset`, durably when this resolves. `startOffset` is at most
   * the flushed offset. Throws `StorageError` if the log is out of service.
   *
   * @param harmlessFrom what that property is to be afterwards
   */
  async advanceLogStart(startOffset: Offset, harmlessFrom: number = startOffset): Promise<void> {
    const refusal = this.#refusal(Errors.KAFKA_STORAGE_ERROR);
    if (refusal !== null) throw new StorageError(refusal.detail);
    assert(startOffset <= this.#state.flushedOffset, 'a log starts no later than it is flushed');
    await this.writer.run(async () => {
      // Fsyncs first, whatever the topic asks. Otherwise a power cut could leave a log that ends
      // before its start.
      await this.writer.flushDurably();
      await this.#raiseStart(startOffset, harmlessFrom);
    });
  }

  /**
   * Deletes the oldest segments by age and size, but none with records at or above the high
   * watermark. Closes the active segment if it has deleted records. Also expires derived state.
   *
   * @param nowMs wall clock time; `null` if the clock cannot be trusted, so that nothing is deleted
   * by time
   */
  async applyRetention(nowMs: number | null, highWatermark: Offset): Promise<void> {
    if (this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null) return;
    if (nowMs !== null) {
      this.#state.derived.expire(nowMs);
      this.arrivals = arrivalsBy(this.arrivals, this.#shared.latestMs());
    }
    if (this.#state.derived.wantsSnapshot) this.writer.snapshotSoon();
    if (this.isEvicted(this.logStartOffset)) this.#shared.remote.checkRetention(this, nowMs);
    await this.writer.run(async () => {
      const before = await this.#trimmer.expiredBefore(this.#state.config, nowMs, highWatermark);
      const { active, logStartOffset } = this.#state;
      // Only a closed segment can go, and its successor must be durable first. The start may also
      // have come from the leader or from DeleteRecords.
      const hasDeleted = active !== undefined && before > active.baseOffset;
      if (hasDeleted) this.roll();
      if (hasDeleted || before > logStartOffset) await this.writer.flushDurably();
      const from = before > logStartOffset ? await this.#trimmer.markersFrom(before) : before;
      const isAllMarkers = from < before && from === logStartOffset;
      await this.#raiseStart(before, isAllMarkers ? this.harmlessFrom : from);
      // The active segment is next, but its times came from headers. They can be rebuilt only once
      // it is closed.
      if (this.#state.hasOpenClaims && before >= active!.baseOffset) this.roll();
      this.#memory.charge();
    });
  }

  /**
   * Where the segments end that may leave the disk: those beyond the local retention, and as many
   * more as free `neededBytes`.
   *
   * @param uploadedTo the bucket has the records of this log before it
   */
  async evictableEnd(uploadedTo: number, nowMs: number, neededBytes: number): Promise<Offset> {
    const stable = Math.min(uploadedTo, this.lastStableOffset);
    const limit = this.keyIndex?.savedBefore(stable) ?? stable;
    let endOffset = this.localStartOffset;
    await this.writer.run(async () => {
      if (this.#state.isIdle) return;
      try {
        endOffset = await this.#trimmer.evictableEnd(limit, nowMs, neededBytes);
      } catch (err) {
        if (!(err instanceof LogCorruptError || err instanceof FileError)) throw err;
        const partition = partitionName(this.topicPartition);
        this.#shared.reporter.error({ partition, err }, 'retention cannot read a log');
      }
    });
    return endOffset;
  }

  /** Removes the segments before an `evictableEnd`, unless the `revision` has changed since. */
  evict(endOffset: Offset, revision: number): Promise<void> {
    return this.writer.run(async () => {
      await this.writer.flushDurably();
      if (!this.#state.isIdle && revision === this.revision) await this.#trimmer.evict(endOffset);
    });
  }

  replicaSnapshotFiles(): ReplicaSnapshotFiles {
    return new ReplicaSnapshotFiles(this.#folder, this.#shared, this.#state, this.writer);
  }

  /**
   * Lets the log go on after records that only the bucket has. First empty it at the replica
   * snapshot's log start, and write the `replicaSnapshotFiles`. Otherwise it is like
   * `truncateFullyAndStartAt`.
   */
  async installReplicaSnapshot(replicaSnapshot: ReplicaSnapshot): Promise<void> {
    assert(
      this.logEndOffset === replicaSnapshot.logStartOffset,
      'a log is emptied before it takes a seed',
    );
    if (replicaSnapshot.evictedTo === replicaSnapshot.logStartOffset) return;
    await this.#restart(async () => {
      await this.replicaSnapshotFiles().adopt(replicaSnapshot);
      await this.#trimmer.installReplicaSnapshot(replicaSnapshot);
    });
  }

  /**
   * What may be compacted, below the last stable offset; `null` if there is nothing, or the topic
   * is not compacted. Closes the active segment if its records must not wait any longer.
   *
   * @param heldFrom the records from here on must stay
   */
  async dirtyPart(
    nowMs: number,
    heldFrom: number = Number.POSITIVE_INFINITY,
  ): Promise<DirtyPart | null> {
    const isOut = this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null || this.isDamaged;
    const { config } = this.#state;
    if (isOut || !(isCompacted(config) || hasEvents(config))) return null;
    // Behind a hold, small segments would pile up.
    if (
      heldFrom >= (this.#state.active?.baseOffset ?? 0) &&
      isActiveSegmentDue(this.#state, this.#state.config, nowMs)
    ) {
      this.roll();
      // A segment is compacted only once it is flushed, and a test's skip gives only one pass.
      if (this.#shared.clock.test) await this.writer.run(() => this.writer.flushDurably());
    }
    return await findDirtyPart(
      this.#state,
      this.#state.config,
      nowMs,
      this.#shared.readers,
      heldFrom,
    );
  }

  /**
   * Removes records that are superseded by newer ones with the same key. Offsets stay, and so does
   * everything that is not in the dirty part or before it. Throws `CorruptError` or `FileError` if
   * the log cannot be read.
   */
  async compact(dirty: DirtyPart, context: CleaningContext): Promise<CompactionResult> {
    const result = await this.#newPass(context)
      .run(dirty)
      .finally(() => this.#rewrites++);
    await this.leaveJournal();
    return result;
  }

  /**
   * Removes the records at the offsets that `find` gives from all files, and those before the log
   * start. Returns false if some may be left, and throws as `compact` does.
   */
  async removeRecords(find: RecordSearch, context: CleaningContext): Promise<boolean> {
    // The pass is made first, so that a truncation during the search ends it.
    const pass = this.#newPass(context);
    const offsets = await find(context.pace);
    const state = this.#state;
    const { logStartOffset } = state;
    let end: number = logStartOffset;
    for (const at of offsets) end = Math.max(end, at + 1);
    if (this.#refusal(Errors.KAFKA_STORAGE_ERROR) !== null || this.isDamaged) return false;
    if (end === 0) return true;
    if (state.active !== undefined && state.active.baseOffset < end) {
      this.roll();
      await this.writer.run(() => this.writer.flushDurably());
    }
    if (state.segments.some((each) => each.baseOffset < end && !isReplaceable(each, state)))
      return false;
    const isDone = await pass
      .remove((at) => at < logStartOffset || offsets.has(at), offset(end))
      .finally(() => {
        if (offsets.size > 0) this.#rewrites++;
      });
    await this.#shared.journal.release(this.writer);
    return isDone;
  }

  #newPass(context: CleaningContext): CompactionPass {
    const queue = {
      run: (work: () => Promise<void>) => this.writer.run(work),
      settle: async () => {
        await this.writer.flushDurably();
        await this.writer.voidJournal();
      },
      checkpointed: () => this.#shared.checkpoints.changed(this.writer),
      mayDropTombstones: (endOffset: Offset) => this.mayDropTombstones(endOffset),
    };
    const log = { folder: this.#folder, shared: this.#shared, state: this.#state, queue };
    return new CompactionPass(log, this.#state.config, context);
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
    assert(target >= state.localStartOffset, 'a log is not truncated before its start');
    state.truncating(target);
    state.tail.truncateTo(target);
    await this.writer.run(async () => {
      // Even the batches that go next are written first, so that files and memory agree.
      await this.writer.drain();
      await this.#truncateEnd(target);
      state.truncated(state.corrupt === null);
    });
  }

  /**
   * Deletes all records and restarts the log at `startOffset`, durably when this resolves. A
   * follower does this when none of its records match its leader's log any more. It works for an
   * empty log too. Nothing may be appended until this resolves. Throws `StorageError` if the log is
   * out of service.
   */
  truncateFullyAndStartAt(startOffset: Offset): Promise<void> {
    return this.#restart(() => this.#trimmer.truncateFullyAndStartAt(startOffset));
  }

  async #restart(change: () => Promise<void>): Promise<void> {
    const refusal = this.#refusal(Errors.KAFKA_STORAGE_ERROR);
    if (refusal !== null) throw new StorageError(refusal.detail);
    const state = this.#state;
    state.truncating(state.logEndOffset);
    await this.writer.run(async () => {
      // None of the queued batches stays, but the flusher and the journal must forget them.
      await this.writer.drain();
      await state.derived.stop();
      await change();
      if (this.#isClosed) await state.derived.stop();
      else state.derived.start(this);
      await this.writer.flushDurably();
      state.truncated(true);
    });
  }

  /** The checkpoint of this log; `null` while it has no folder. */
  checkpoint(): LogCheckpoint | null {
    if (this.#state.corrupt !== null) return this.#state.corrupt.checkpoint;
    const { topicPartition, topicId } = this;
    const known = this.#state.checkpoint();
    return known === null ? null : { ...known, topicPartition, topicId, isClean: this.#isClean };
  }

  /** The durable part of each segment. Valid until the log is closed or changed. */
  scrubTargets(): ScrubTarget[] {
    // During a truncation the files do not match the segments.
    if (this.#state.isIdle || this.#state.isTruncating) return [];
    return scrubTargets(this.#state).map((target) => ({
      ...target,
      isCurrent: () => !this.#state.isIdle && target.isCurrent(),
    }));
  }

  /**
   * Makes all records durable; the log cannot be used any more. In a hurry it does not save indexes
   * and snapshots, and the next start rebuilds them.
   */
  async close({ isInHurry = false }: { readonly isInHurry?: boolean } = {}): Promise<void> {
    this.#isClosed = true;
    this.#memory.release();
    const stopped = this.#state.derived.stop();
    await this.writer.run(async () => {
      if (this.#state.isReleased) return;
      await this.writer.flushDurably();
      const { active, epochs, derived } = this.#state;
      if (this.#recovered.isSaved && this.#state.isStill(this.#recovered)) {
        this.#isClean = true;
      } else if (!isInHurry && this.#state.corrupt === null && active !== undefined) {
        // The next start ignores segments before the log start, so the checkpoint must not count
        // them.
        await this.#trimmer.raiseStart(this.#state.logStartOffset);
        const snapshot = derived.snapshot();
        this.#state.synced(await this.writer.disk.closeCleanly(active, epochs.format(), snapshot));
        this.#isClean = true;
      }
      await this.writer.release();
    });
    await stopped;
  }

  /** Waits for running work and closes the files without writing. */
  async abandon(): Promise<void> {
    this.#isClosed = true;
    this.#memory.release();
    await Promise.all([this.writer.abandon(), this.#state.derived.stop()]);
  }

  /**
   * Closes a log that is deleted, and cancels its journal entries. A new log of the partition must
   * not get them.
   */
  async discard(): Promise<void> {
    await this.abandon();
    await this.writer.voidJournal();
  }

  /** If records of this log can be erased, resolves when the journal has none of those so far. */
  async leaveJournal(): Promise<void> {
    if (isErasable(this.config)) await this.#shared.journal.release(this.writer);
  }

  async #raiseStart(startOffset: Offset, harmlessFrom: number): Promise<void> {
    const before = this.#state.logStartOffset;
    const known = startOffset === before ? this.harmlessFrom : startOffset;
    const latestMs = await this.#latestBefore(startOffset);
    const hasTime = startOffset > before && latestMs !== undefined;
    if (hasTime || (startOffset >= before && harmlessFrom < known)) {
      this.#gap = { from: Math.min(harmlessFrom, known), to: startOffset, latestMs };
      await this.#trimmer.saveGap(this.#gap);
    }
    await this.#trimmer.raiseStart(startOffset);
    if (this.#state.logStartOffset > before) this.onStartRaised();
  }

  /** What `latestDeletedMs` is once the log starts there. No deletion waits for the bucket. */
  async #latestBefore(startOffset: Offset): Promise<number | undefined> {
    const { logStartOffset, latestDeletedMs } = this;
    if (startOffset <= logStartOffset) return latestDeletedMs;
    if (this.isEvicted(logStartOffset)) return undefined;
    const latestMs = await this.#trimmer.latestBefore(startOffset);
    return latestMs === undefined ? undefined : Math.max(latestMs, latestDeletedMs ?? -1);
  }

  /** Removes leader epochs without records from the end of the log. */
  async #dropUnwrittenEpochs(): Promise<void> {
    const { epochs, logEndOffset, durable } = this.#state;
    const last = epochs.entries.at(-1);
    if (last === undefined || last.startOffset < logEndOffset) return;
    epochs.truncateFromEnd(logEndOffset);
    // Must be durable before the next append. After a crash the checkpoints would otherwise assign
    // the new records to that epoch.
    if (durable !== null) await this.writer.run(() => this.#shared.checkpoints.save());
  }

  async #truncateEnd(target: Offset): Promise<void> {
    try {
      const endOffset = await this.#trimmer.truncateEnd(
        target,
        this.#state.config.indexIntervalBytes,
      );
      const { baseOffset: segmentBase, syncedBytes: position } = this.#state.active!;
      this.writer.flushed(endOffset, { endOffset, segmentBase, position });
    } catch (error) {
      const isCorrupt = error instanceof CorruptError || error instanceof LogCorruptError;
      if (!isCorrupt && !(error instanceof BadSectorError)) throw error;
      // The log now ends somewhere between its old and its new end.
      this.#state.corrupt = { problem: error.message, checkpoint: this.checkpoint() };
    }
  }

  /** @param error the error of a damaged log */
  #refusal(error: ProtocolError): Refused | null {
    // Clients may see these texts, so they name no path. The broker's own log has the details.
    if (this.#shared.health.failure !== null) {
      const detail = 'the data directory is out of service; the log of the broker says why';
      return { ok: false, error: Errors.KAFKA_STORAGE_ERROR, detail };
    }
    if (this.#state.corrupt === null && !this.#isClosed) return null;
    const name = partitionName(this.topicPartition);
    if (this.#state.corrupt !== null) {
      return { ok: false, error, detail: `${name} is damaged; the log of the broker says where` };
    }
    return { ok: false, error: Errors.KAFKA_STORAGE_ERROR, detail: `the log of ${name} is closed` };
  }
}
