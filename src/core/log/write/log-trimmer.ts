import { CorruptError } from '../../../base/codec/reader.ts';
import { FileError } from '../../../base/env/ports.ts';
import { replaceFile } from '../../../base/env/replace-file.ts';
import {
  type Offset,
  offset,
  partitionName,
  type TopicPartition,
} from '../../../base/model/ids.ts';
import { arrivalBefore } from '../arrivals.ts';
import type { DerivedState } from '../derived/derived-state.ts';
import { LogCorruptError } from '../disk/disk-health.ts';
import { BatchScanner } from '../format/batch-scanner.ts';
import { NO_INDEX } from '../format/checkpoints.ts';
import { EVICTED_FILE, type EvictedPart, encodeEvictedPart } from '../format/evicted-part.ts';
import { encodeGap, GAP_FILE, type HarmlessGap } from '../format/harmless-gap.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import { addBatches } from '../segment/index-files.ts';
import { Segment } from '../segment/segment.ts';
import { findBatch } from '../segment/segment-read.ts';
import type { OpenSegment } from '../segment/segment-readers.ts';
import { maxTimestampOf } from '../segment/time-proof.ts';
import type { TopicLogConfig } from '../topic-config.ts';
import { hasEvents } from '../topic-config.ts';
import type { LogDisk } from './log-disk.ts';
import type { ReplicaSnapshot } from './replica-snapshot-files.ts';
import { type Expiry, expiryOf } from './retention.ts';

/** More markers in a row than this count as records. */
const MAX_MARKERS = 64;

/**
 * Removes records from a log: at its start (retention, DeleteRecords, eviction) and at its end (a
 * follower that has diverged from its leader). It runs in the serial queue of the log, so nothing
 * else changes the files meanwhile.
 */
export class LogTrimmer {
  readonly #topicPartition: TopicPartition;
  readonly #folder: string;
  readonly #shared: LogShared;
  readonly #state: LogState;
  readonly #disk: LogDisk;

  constructor(
    place: { readonly topicPartition: TopicPartition; readonly folder: string },
    shared: LogShared,
    state: LogState,
    disk: LogDisk,
  ) {
    this.#topicPartition = place.topicPartition;
    this.#folder = place.folder;
    this.#shared = shared;
    this.#state = state;
    this.#disk = disk;
  }

  /**
   * Makes `startOffset` the first offset, then deletes the segments wholly before it. The new start
   * must be durable first: without it a missing segment counts as damage.
   */
  async raiseStart(wanted: Offset): Promise<void> {
    const state = this.#state;
    // The log may have been truncated since the caller chose the offset.
    const startOffset = offset(Math.min(wanted, state.flushedOffset));
    if (startOffset > state.logStartOffset) {
      // The last record may have stood in for its epoch marker.
      if (startOffset === state.flushedOffset && state.epochMarker?.startOffset !== startOffset)
        state.epochMarker = { epoch: state.epochs.epochAt(offset(startOffset - 1)), startOffset };
      state.startChosen(startOffset);
      await this.#shared.checkpoints.save();
      state.startRaised();
      state.epochs.truncateFromStart(startOffset);
      state.tail.dropBefore(startOffset);
    }
    await this.#removeBeforeStart();
  }

  /** Where the markers begin that lie just before `end`, as far as the disk tells it. */
  async markersFrom(end: Offset): Promise<number> {
    const state = this.#state;
    let from: number = end;
    try {
      while (from > Math.max(state.localStartOffset, end - MAX_MARKERS)) {
        const last = offset(from - 1);
        const segment = state.segmentOf(last);
        const batch = await this.#shared.readers.use(
          segment,
          state.config.indexIntervalBytes,
          (open) => findBatch(open, segment, last),
        );
        if (!batch.isControl) break;
        from--;
      }
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
    return from;
  }

  /** The latest timestamp of the batches before `end`; undefined if the disk does not tell it. */
  async latestBefore(end: Offset): Promise<number | undefined> {
    const { segments, config } = this.#state;
    let latestMs = -1;
    try {
      for (const segment of segments.filter((each) => each.baseOffset < end && !each.isEmpty)) {
        const ms = await (segment.endOffset <= end
          ? this.#maxTimestamp(segment, config.indexIntervalBytes, -1)
          : this.#shared.readers.use(segment, config.indexIntervalBytes, (open) =>
              latestWithin(open, segment, end),
            ));
        latestMs = Math.max(latestMs, ms);
      }
      return latestMs;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      return undefined;
    }
  }

  /** A full disk must not prevent a deletion, so then only the memory has the gap. */
  async saveGap(gap: HarmlessGap): Promise<void> {
    if (this.#state.durable === null) return;
    await replaceFile(this.#shared.files, this.#folder, GAP_FILE, encodeGap(gap)).catch((error) => {
      if (!(error instanceof FileError && error.code === 'ENOSPC')) throw error;
    });
  }

  /** See `Log.evictableEnd`. Throws `LogCorruptError` or `FileError`. */
  async evictableEnd(limit: number, nowMs: number, neededBytes: number): Promise<Offset> {
    const state = this.#state;
    const { localRetentionMs = -1, localRetentionBytes = -1, indexIntervalBytes } = state.config;
    const limits = { retentionMs: localRetentionMs, retentionBytes: localRetentionBytes };
    const totalBytes = state.sizeInBytes;
    let endOffset = state.localStartOffset;
    let freedBytes = 0;
    for (const segment of [...state.segments]) {
      if (!segment.isFinished || segment.endOffset > limit) break;
      const maxTimestampMs =
        localRetentionMs < 0
          ? -1
          : await this.#maxTimestamp(segment, indexIntervalBytes, nowMs - localRetentionMs);
      const candidate = { sizeInBytes: segment.sizeInBytes, maxTimestampMs };
      const isExpired = expiryOf(candidate, totalBytes - freedBytes, limits, nowMs) !== null;
      if (!isExpired && freedBytes >= neededBytes) break;
      freedBytes += segment.sizeInBytes;
      endOffset = segment.endOffset;
    }
    return endOffset;
  }

  /** Removes the segments before `endOffset` from the disk. Their records stay in the log. */
  async evict(endOffset: Offset): Promise<void> {
    const state = this.#state;
    // An erasure may have joined segments since the caller chose the offset.
    const isBoundary = state.segments.some((each) => each.baseOffset === endOffset && each.isNamed);
    if (!isBoundary || endOffset <= state.localStartOffset) return;
    await this.#saveEvicted(state.partBefore(endOffset));
    // A truncation may have begun, and needs the segments.
    if (state.isTruncating) return;
    state.evicted(endOffset);
    this.#skipErasure();
    state.tail.dropBefore(endOffset);
    await this.#removeBeforeStart();
  }

  /**
   * Moves the end of an empty log past evicted records. The derived state is durable before the
   * checkpoints change, so a crash leaves either the empty log or the whole replica snapshot.
   */
  async installReplicaSnapshot(replicaSnapshot: ReplicaSnapshot): Promise<void> {
    const state = this.#state;
    const { evictedTo } = replicaSnapshot;
    // This also makes the names of the replica snapshot's files durable.
    await this.#saveEvicted(replicaSnapshot);
    const derived = state.derived.empty();
    await derived.load({ from: evictedTo, to: evictedTo });
    state.restartedBehind(evictedTo, replicaSnapshot.uncheckedBefore);
    const removed = this.#emptyAt(evictedTo);
    state.derived = derived;
    for (const { epoch, startOffset } of replicaSnapshot.epochs)
      state.epochs.learn(epoch, startOffset);
    this.#skipErasure();
    await this.#removeAll(removed);
    await this.#makeActive();
  }

  /**
   * Returns the log start that the retention settings demand. Never throws for an unreadable log.
   */
  async expiredBefore(
    config: TopicLogConfig,
    nowMs: number | null,
    highWatermark: Offset,
  ): Promise<Offset> {
    const state = this.#state;
    // Compaction alone deletes nothing by age or size.
    const { retentionMs, retentionBytes } = config.cleanupPolicy.includes('delete')
      ? config
      : { retentionMs: -1, retentionBytes: -1 };
    // An old segment says nothing about the age of the evicted records before it.
    const knowsAge = nowMs !== null && !state.isEvicted(state.logStartOffset);
    const limits = { retentionMs: knowsAge ? retentionMs : -1, retentionBytes };
    const oldestMs = (nowMs ?? 0) - limits.retentionMs;
    let totalBytes = state.sizeInBytes;
    let startOffset = state.logStartOffset;
    try {
      for (const segment of [...state.segments]) {
        if (segment.isEmpty || segment.endOffset > highWatermark) break;
        const mayExpire =
          limits.retentionMs >= 0 && arrivalBefore(state.arrivals, segment.endOffset) < oldestMs;
        const maxTimestampMs = mayExpire
          ? await this.#maxTimestamp(segment, config.indexIntervalBytes, oldestMs)
          : -1;
        // Asked again, as late records may have arrived meanwhile.
        const arrivalMs = arrivalBefore(state.arrivals, segment.endOffset);
        const candidate = { sizeInBytes: segment.sizeInBytes, maxTimestampMs, arrivalMs };
        const reason = expiryOf(candidate, totalBytes, limits, nowMs ?? 0);
        // The active segment is never deleted because of its size.
        if (reason === null || (reason === 'size' && segment === state.active)) break;
        if (segment.endOffset > startOffset) this.#reportExpiry(segment, reason, maxTimestampMs);
        totalBytes -= segment.sizeInBytes;
        startOffset = offset(Math.max(startOffset, segment.endOffset));
      }
    } catch (error) {
      if (!(error instanceof LogCorruptError || error instanceof FileError)) throw error;
      const partition = partitionName(this.#topicPartition);
      this.#shared.reporter.error({ partition, err: error }, 'retention cannot read a log');
    }
    return startOffset;
  }

  /**
   * Truncates the log before the batch that holds `target`, and returns its new end. Each step is
   * durable before the next, so that a crash always leaves a sound log. First the checkpoint is
   * lowered, then segments are deleted from the last one back, and then the file is truncated.
   */
  async truncateEnd(target: Offset, intervalBytes: number): Promise<Offset> {
    const { checkpoints, readers, rebuilds } = this.#shared;
    const state = this.#state;
    const segment = state.segmentOf(target);
    const { batch, indexes } = await readers.use(segment, intervalBytes, async (open) => {
      const found = await findBatch(open, segment, target);
      // Removes the entries from the new end on. Adding the batches before it again finds the
      // largest timestamp.
      open.indexes.truncateTo(found.position, found.baseOffset);
      const end = { position: found.position, offset: found.baseOffset };
      const { damages } = await addBatches(open.indexes, open.file, end, intervalBytes);
      const [damage] = damages;
      if (damage !== undefined) {
        const { position, problem } = damage;
        throw new LogCorruptError(`${segment.path('.log')} at byte ${position}: ${problem}`);
      }
      return { batch: found, indexes: open.indexes };
    });
    segment.isFinished = false;
    segment.indexes = indexes;
    segment.retainedTimestampMs = -1;
    // The files are written anew: after thinning they may have other entries, also before the end.
    segment.savedOffsetEntries = 0;
    segment.savedTimeEntries = 0;
    segment.indexCheckpoint = NO_INDEX;
    const { position, baseOffset: endOffset } = batch;
    // The first removed record may have stood in for its epoch marker.
    state.epochMarker = { epoch: state.epochs.epochAt(endOffset), startOffset: endOffset };
    // Changed together with the durable end, as the checkpoints contain the epochs below it.
    state.epochs.truncateFromEnd(endOffset);
    state.cutAt({ endOffset, segmentBase: segment.baseOffset, position });
    state.tail.truncateTo(endOffset);
    // Needed even if the checkpoint lies below the new end: it may name segments beyond that as
    // finished.
    if (state.durable !== null) await checkpoints.save();
    while (state.active !== segment) {
      const last = state.segments.pop()!;
      await readers.forget(last);
      await this.#disk.remove(last, { sync: true });
    }
    await readers.forget(segment);
    await this.#disk.truncate(segment, position, endOffset);
    if (position === 0) segment.firstTimestampMs = -1;
    await rebuilds.run(() =>
      state.derived.truncate({
        from: state.segments[0]!.baseOffset,
        to: endOffset,
        replay: (from, derived) => this.#replay(from, derived, intervalBytes),
      }),
    );
    return endOffset;
  }

  /**
   * Deletes all records and restarts the log at `startOffset`. The checkpoints change first. A
   * crash after that leaves either the old log or an empty one at the new offset.
   */
  async truncateFullyAndStartAt(startOffset: Offset): Promise<void> {
    const state = this.#state;
    const hadEvicted = state.evictedTo > 0;
    state.restarted(startOffset);
    const removed = this.#emptyAt(startOffset);
    state.epochs.truncateFromEnd(offset(0));
    state.derived = state.derived.empty();
    if (state.durable === null) return;
    await this.#removeAll(removed);
    if (hadEvicted) await this.#saveEvicted(state.partBefore(startOffset));
    // Removes any other files that are named after the offset. All are gone durably before the new
    // file is made.
    await this.#disk.remove(state.active!, { sync: true });
    await this.#makeActive();
  }

  /** In memory, replaces all segments by an empty one. Returns the old ones. */
  #emptyAt(endOffset: Offset): Segment[] {
    const state = this.#state;
    state.epochMarker = undefined;
    state.tail.clear();
    state.tail.written(endOffset);
    return state.segments.splice(0, state.segments.length, new Segment(this.#folder, endOffset));
  }

  async #removeAll(removed: readonly Segment[]): Promise<void> {
    const { checkpoints, readers } = this.#shared;
    await checkpoints.save();
    for (const segment of removed) {
      await readers.forget(segment);
      await this.#disk.remove(segment, { sync: false });
    }
  }

  async #makeActive(): Promise<void> {
    const fresh = this.#state.active!;
    await this.#disk.truncate(fresh, 0, fresh.baseOffset);
    fresh.isNamed = true;
  }

  #saveEvicted(part: EvictedPart): Promise<void> {
    return replaceFile(this.#shared.files, this.#folder, EVICTED_FILE, encodeEvictedPart(part));
  }

  /**
   * The disk has nothing to erase in evicted records, and the cleaner's `OffsetMap` stores offsets
   * as 32-bit distances from `firstDirtyOffset`.
   */
  #skipErasure(): void {
    const state = this.#state;
    if (hasEvents(state.config) && state.firstDirtyOffset < state.evictedTo)
      state.compacted(state.evictedTo);
  }

  #reportExpiry({ baseOffset, endOffset }: Segment, reason: Expiry, latestMs: number): void {
    const partition = partitionName(this.#topicPartition);
    const where = { partition, baseOffset, endOffset };
    if (reason === 'size') {
      this.#shared.reporter.info(where, 'retention.bytes: the oldest segment is deleted');
      return;
    }
    const latest = new Date(latestMs).toISOString();
    this.#shared.reporter.info(
      { ...where, latest },
      'retention.ms: a segment is deleted, the timestamps of all its records are older',
    );
  }

  async #removeBeforeStart(): Promise<void> {
    const { checkpoints, readers, reporter } = this.#shared;
    const state = this.#state;
    // A truncation may have begun since the start was chosen, and needs the segments.
    if (state.isTruncating) return;
    const removed = this.#takeBeforeStart();
    if (removed.length === 0) return;
    const first = state.segments[0]!.baseOffset;
    state.forgetAborts(first);
    state.segmentsRemoved(first);
    // The checkpoints on disk may still refer to a segment that is about to be deleted.
    await checkpoints.save();
    for (const segment of removed) {
      await readers.forget(segment);
      await this.#disk.remove(segment, { sync: false });
      const { baseOffset, endOffset, sizeInBytes: bytes } = segment;
      const partition = partitionName(this.#topicPartition);
      const message = endOffset > state.logStartOffset ? 'evicted a segment' : 'deleted a segment';
      reporter.info({ partition, baseOffset, endOffset, bytes }, message);
    }
  }

  /** Takes the segments that end before the local start off the list, oldest first. */
  #takeBeforeStart(): Segment[] {
    const { segments, localStartOffset } = this.#state;
    let count = 0;
    // Segments that are not finished, or whose successor has no durable name, are deleted next
    // time.
    while (
      count + 1 < segments.length &&
      segments[count + 1]!.baseOffset <= localStartOffset &&
      segments[count]!.isFinished &&
      segments[count + 1]!.isNamed
    ) {
      count++;
    }
    return segments.splice(0, count);
  }

  /** @param oldestMs segments whose records are all older than this are deleted */
  async #maxTimestamp(segment: Segment, intervalBytes: number, oldestMs: number): Promise<number> {
    const { readers, files } = this.#shared;
    if (segment.hasClaimedTimes) {
      const claimedMs = await readers.use(segment, intervalBytes, ({ indexes }) =>
        Promise.resolve(indexes.maxTimestampMs),
      );
      // Timestamps of batch headers may keep a segment longer, but must not delete it. Before a
      // deletion the records are read, which needs a closed segment.
      if (claimedMs >= oldestMs || segment.indexes !== null) return Math.max(claimedMs, oldestMs);
    }
    // Reading it at each check would keep the segment open. A deletion always reads it again.
    if (segment.indexes === null && segment.retainedTimestampMs < Math.max(0, oldestMs)) {
      segment.retainedTimestampMs = await readers.use(segment, intervalBytes, (open) =>
        maxTimestampOf(open, segment),
      );
    }
    const known = segment.indexes?.maxTimestampMs ?? segment.retainedTimestampMs;
    if (known >= 0) return known;
    const stat = await files.stat(segment.path('.log'));
    // While the file lacks the newest records, its time is not theirs. The segment counts as new.
    const isWritten = stat !== undefined && segment.writtenBytes === segment.sizeInBytes;
    return isWritten ? stat.modifiedMs : Number.MAX_SAFE_INTEGER;
  }

  async #replay(
    from: Offset,
    derived: Pick<DerivedState, 'apply'>,
    intervalBytes: number,
  ): Promise<void> {
    const state = this.#state;
    const { readers, clock } = this.#shared;
    const nowMs = clock.wallMs();
    for (const segment of state.segments) {
      if (segment.endOffset <= from) continue;
      await readers.use(segment, intervalBytes, async (open) => {
        const { position } = await findBatch(open, segment, from);
        const scanner = new BatchScanner(open.file, { from: position, to: segment.sizeInBytes });
        while (await scanner.fill()) {
          for (let batch = scanner.next(); batch !== null; batch = scanner.next()) {
            if (batch.baseOffset >= from) derived.apply(batch, nowMs);
          }
        }
        if (scanner.problem !== null) {
          throw new LogCorruptError(
            `${segment.path('.log')} at byte ${scanner.position}: ${scanner.problem}`,
          );
        }
      });
    }
  }
}

const isUnreadable = (error: unknown): boolean =>
  [CorruptError, LogCorruptError, FileError].some((kind) => error instanceof kind);

/** The latest timestamp of the segment's batches that begin before `end`. */
async function latestWithin(open: OpenSegment, segment: Segment, end: Offset): Promise<number> {
  const { indexes, file } = open;
  const peak = indexes.searchFrom(indexes.peakBefore(end)) ?? segment.baseOffset;
  const { position } = await findBatch(open, segment, offset(Math.min(peak, end - 1)));
  const scanner = new BatchScanner(file, { from: position, to: segment.writtenBytes });
  let latestMs = -1;
  while (await scanner.fill())
    for (let batch = scanner.next(); batch !== null; batch = scanner.next()) {
      if (batch.baseOffset >= end) return latestMs;
      latestMs = Math.max(latestMs, batch.maxTimestamp);
    }
  return latestMs;
}
