import { CorruptError } from '../../../base/codec/reader.ts';
import { Errors } from '../../../base/model/errors.ts';
import { mayBeginEpoch } from '../../../base/model/fingerprints.ts';
import { type LeaderEpoch, type Offset, offset } from '../../../base/model/ids.ts';
import { ownBytes } from '../../../base/model/own-bytes.ts';
import type { Refusal, Refused } from '../../../base/model/refusal.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { refusalOfCorrupt, splitBatches } from '../../records/validate-batch.ts';
import { arrivalBefore, precisionOf } from '../arrivals.ts';
import { DerivedProducers } from '../derived/producers/derived-producers.ts';
import {
  admitBatches,
  admitCoordinated,
  producersOf,
  type Repetition,
} from '../derived/producers/producer-admission.ts';
import { refuseNewProducer, refuseNewTransaction } from '../derived/producers/producer-memory.ts';
import { MAY_BE_PARKED } from '../derived/producers/producer-states.ts';
import { latestTimestampOf } from '../format/latest-timestamp.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import { Segment } from '../segment/segment.ts';
import type { TopicLogConfig } from '../topic-config.ts';
import { checkWriter } from './allowed-writes.ts';
import {
  checkFollowedBatches,
  checkLedBatches,
  getsAppendTime,
  type LedOrigin,
} from './append-check.ts';

/**
 * Where appended batches come from.
 *
 * - `client`, `transaction`, `coordinator`: this broker is the leader and assigns the offsets. With
 * `transaction` the caller vouches that a coordinator knows the transaction of the first batch.
 * Only a coordinator may write control batches.
 * - `delivery`: like `client`, for scheduled records that are due.
 * - `append`, `copy`: like `client`, for an append to keys, and for the batches of another event
 * store, which keep their timestamps.
 * - `shared`: like `append`, for a batch of several appends. Each keeps the time that the leader gave it.
 * - `leader`: this broker is a follower and keeps the offsets and epochs of the batches.
 * - `leader-of-old`: the same, for batches that were stored before leaders checked headers. The
 * times in those headers are only claims of clients.
 */
export type AppendOrigin = LedOrigin | 'leader' | 'leader-of-old';

export interface Appended {
  readonly ok: true;
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
  /** -1 unless the topic uses LogAppendTime. */
  readonly logAppendTimeMs: number;
  /** The batches were already stored at these offsets, and nothing was appended. */
  readonly duplicate: boolean;
}

export type AppendOutcome = Appended | Refused;

/** Indexes store relative offsets and positions in 32 bits. */
const MAX_INT32 = 2 ** 31 - 1;
/** A snapshot is due after so many batches, however small: recovery pays for each one. */
const BATCHES_PER_SNAPSHOT = 65_536;

/** Appends batches to the log in memory: checks them and assigns offsets, all synchronously. */
export class LogAppender {
  readonly #folder: string;
  readonly #shared: LogShared;
  readonly #state: LogState;

  constructor(folder: string, shared: LogShared, state: LogState) {
    this.#folder = folder;
    this.#shared = shared;
    this.#state = state;
  }

  append(
    records: Uint8Array,
    epoch: LeaderEpoch,
    origin: AppendOrigin,
    config: TopicLogConfig,
    content?: Uint8Array,
    tombstonesFrom: number = Number.POSITIVE_INFINITY,
  ): AppendOutcome {
    let batches: BatchView[];
    try {
      batches = splitBatches(records);
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      return { ok: false, ...refusalOfCorrupt(error) };
    }
    if (batches.length === 0) {
      const detail = 'the append has no batch, give at least one';
      return { ok: false, error: Errors.INVALID_RECORD, detail };
    }
    batches[0]!.content = content;
    const appending = { records, batches, config, hasClaimedTimes: origin === 'leader-of-old' };
    return origin === 'leader' || origin === 'leader-of-old'
      ? this.#follow(appending, tombstonesFrom)
      : this.#lead(appending, epoch, origin);
  }

  /** Starts a new segment. The closed one keeps a snapshot of the derived state at its end. */
  closeActive(): void {
    const state = this.#state;
    state.active!.snapshotAtEnd = state.derived.snapshot();
    state.derived.rolled();
    state.segments.push(new Segment(this.#folder, state.logEndOffset));
    state.bytesSinceSnapshot = 0;
  }

  #lead(appending: Appending, epoch: LeaderEpoch, origin: LedOrigin): AppendOutcome {
    const { batches, config } = appending;
    const state = this.#state;
    const nowMs = this.#shared.clock.wallMs();
    const { decompressedMaxBytes } = this.#shared.config;
    const refusal = checkLedBatches(batches, config, origin, nowMs, decompressedMaxBytes);
    if (refusal !== null) return { ok: false, ...refusal };
    if (epoch < state.epochs.latestEpoch) {
      const detail = `leader epoch ${epoch} is older than ${state.epochs.latestEpoch}, which the log has`;
      return { ok: false, error: Errors.FENCED_LEADER_EPOCH, detail };
    }
    const isAppendTime = getsAppendTime(config, origin);
    if (isAppendTime) for (const batch of batches) batch.setLogAppendTime(nowMs);
    const verdict =
      origin === 'coordinator'
        ? admitCoordinated(state.producers, batches)
        : admitBatches(state.producers, batches, state.logEndOffset, nowMs);
    if (verdict === MAY_BE_PARKED) state.derived.get(DerivedProducers).recall(producersOf(batches));
    if (verdict !== null) {
      return 'error' in verdict ? { ok: false, ...verdict } : repeated(verdict, isAppendTime);
    }
    // A repeat comes first: its producer must not hear that a stored batch was refused.
    const closed = checkWriter(batches, config, origin) ?? this.#checkMemory(batches, origin);
    if (closed !== null) return { ok: false, ...closed };
    const baseOffset = state.logEndOffset;
    const arrivalMs = this.#shared.latestMs();
    const lateBeforeMs = arrivalMs - precisionOf(config.retentionMs);
    if (batches.some(({ maxTimestamp }) => maxTimestamp < lateBeforeMs))
      state.arrive(baseOffset, arrivalMs);
    if (this.#mustRoll(appending)) this.closeActive();
    let at = baseOffset;
    for (const batch of batches) {
      batch.assignOffset(at, epoch);
      at = batch.nextOffset;
    }
    state.epochs.learn(epoch, baseOffset);
    this.#add(appending, nowMs);
    const logAppendTimeMs = isAppendTime ? nowMs : -1;
    return { ok: true, baseOffset, lastOffset: offset(at - 1), logAppendTimeMs, duplicate: false };
  }

  /**
   * Refuses only the first batch of a producer or of a transaction. One that was forgotten goes on, or its next batch
   * might overtake the refused one. Markers and deliveries go on, too, as they free memory.
   */
  #checkMemory(batches: readonly BatchView[], origin: LedOrigin): Refusal | null {
    if (origin === 'coordinator' || origin === 'delivery') return null;
    const { producers, transactions } = this.#state;
    const { table } = producers;
    if (origin === 'transaction' && transactions.openOf(batches[0]!.producerId, 0) === undefined) {
      const refusal = refuseNewTransaction(this.#shared.budget.heap);
      if (refusal !== null) return refusal;
    }
    for (const { hasProducer, baseSequence, producerId } of batches)
      if (hasProducer && mayBeginEpoch(baseSequence) && table.entry(producerId) === undefined)
        return refuseNewProducer(this.#shared.budget.heap, 'refuseProducers');
    return null;
  }

  #follow(appending: Appending, tombstonesFrom: number): AppendOutcome {
    const { batches } = appending;
    const state = this.#state;
    const baseOffset = state.logEndOffset;
    const refusal = checkFollowedBatches(batches, baseOffset, state.epochs.latestEpoch);
    if (refusal !== null) return { ok: false, ...refusal };
    // Empty batches may cover more offsets than one segment can count.
    const isTooWide = batches.at(-1)!.nextOffset - baseOffset > MAX_INT32;
    if (!isTooWide) this.#addFollowed(appending, tombstonesFrom);
    else
      for (const batch of batches)
        this.#addFollowed({ ...appending, records: batch.bytes, batches: [batch] }, tombstonesFrom);
    const lastOffset = offset(state.logEndOffset - 1);
    return { ok: true, baseOffset, lastOffset, logAppendTimeMs: -1, duplicate: false };
  }

  #addFollowed(appending: Appending, tombstonesFrom: number): void {
    const state = this.#state;
    if (this.#mustRoll(appending)) this.closeActive();
    for (const batch of appending.batches) {
      // Compaction on the leader has removed records of this batch, and one may have been a
      // tombstone if it is before the leader's `tombstonesFrom`.
      if (batch.recordCount <= batch.lastOffsetDelta)
        state.copiedCompacted(offset(Math.min(batch.nextOffset, tombstonesFrom)));
      state.epochs.learn(batch.leaderEpoch, batch.baseOffset);
    }
    this.#add(appending, this.#shared.clock.wallMs());
  }

  /** Adds batches with assigned offsets to the active segment and the derived state. */
  #add(appending: Appending, nowMs: number): void {
    const { records, batches, config, hasClaimedTimes } = appending;
    const state = this.#state;
    if (state.active === undefined)
      state.segments.push(new Segment(this.#folder, state.logEndOffset));
    const segment = state.active!;
    const indexes = segment.indexes!;
    // Compaction and restores leave batches without a record, and so without a time.
    if (segment.firstTimestampMs < 0)
      segment.firstTimestampMs =
        batches.find(({ recordCount }) => recordCount > 0)?.maxTimestamp ?? -1;
    const baseOffset = state.logEndOffset;
    for (const batch of batches) {
      const { lastOffset, sizeInBytes } = batch;
      const latestMs = hasClaimedTimes ? latestTimestampOf(batch) : batch.maxTimestamp;
      indexes.add(segment.sizeInBytes, lastOffset, latestMs, config.indexIntervalBytes);
      segment.sizeInBytes += sizeInBytes;
      segment.endOffset = batch.nextOffset;
      state.derived.apply(batch, nowMs);
    }
    const kept = ownBytes(records);
    segment.queue.push(kept);
    state.appended(segment.endOffset, hasClaimedTimes);
    state.tail.append(kept, baseOffset, segment.endOffset);
    const leastBytes = this.#shared.config.producerSnapshotBytes / BATCHES_PER_SNAPSHOT;
    state.bytesSinceSnapshot += Math.max(records.length, batches.length * leastBytes);
    this.#shared.flusher.queued(records.length);
  }

  #mustRoll({ records, batches, config }: Appending): boolean {
    const segment = this.#state.active;
    if (segment === undefined || segment.isEmpty) return false;
    const size = segment.sizeInBytes + records.length;
    const last = batches.at(-1)!;
    let count = 0;
    for (const batch of batches) count += batch.lastOffsetDelta + 1;
    // Like Kafka, this compares the timestamps of records instead of the clock, so that all
    // replicas roll at the same offset.
    const hasAge = segment.firstTimestampMs >= 0 && last.maxTimestamp >= 0;
    // Late records may all have one timestamp, and their segment must end, too.
    const { arrivals, logEndOffset } = this.#state;
    const begunMs = Math.max(
      segment.firstTimestampMs,
      arrivalBefore(arrivals, segment.baseOffset + 1),
    );
    return (
      size > Math.min(config.segmentBytes, MAX_INT32) ||
      (hasAge && last.maxTimestamp - segment.firstTimestampMs > config.segmentMs) ||
      arrivalBefore(arrivals, logEndOffset + count) - begunMs > config.segmentMs ||
      segment.indexes!.isFull(config.segmentIndexBytes) ||
      logEndOffset + count - segment.baseOffset > MAX_INT32
    );
  }
}

interface Appending {
  readonly records: Uint8Array;
  readonly batches: readonly BatchView[];
  readonly config: TopicLogConfig;
  /** The timestamps in the headers may differ from those of the records. */
  readonly hasClaimedTimes: boolean;
}

function repeated({ first, last }: Repetition, isAppendTime: boolean): Appended {
  return {
    ok: true,
    baseOffset: first.firstOffset,
    lastOffset: last.lastOffset,
    logAppendTimeMs: isAppendTime ? first.timestampMs : -1,
    duplicate: true,
  };
}
