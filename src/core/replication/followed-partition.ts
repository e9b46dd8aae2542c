import { ApiError, Errors } from '../../base/model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type Offset,
  offset,
  partitionName,
} from '../../base/model/ids.ts';
import type { Refused } from '../../base/model/refusal.ts';
import type { SeedService } from '../../base/rpc/generated/varve/internal/v1/tier.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { AppendOutcome } from '../log/write/log-appender.ts';
import { BatchView } from '../records/batch-view.ts';
import { batchesFrom } from '../records/compacted-batches.ts';
import { endOf, markedEndOf, mayBeLastCopy, predates, truncationOffset } from './divergence.ts';
import type { Partition } from './partition.ts';
import { ReplicaSnapshotCopy } from './replica-snapshots.ts';
import type {
  Divergence,
  ReplicaPosition,
  ReplicaProgress,
  ReplicaPush,
} from './replicate-messages.ts';

/**
 * What the link does after a push: it continues the session, calls `beginWith` for that push and
 * starts a new session, or starts one later.
 */
export type AfterPush = 'goes on' | 'begin with it' | 'try later';

/** Records that were appended and may still be in memory only. */
interface Unflushed {
  readonly endOffset: Offset;
  readonly bytes: number;
}

/** A replica on this broker that follows the leader of one leader epoch. */
export class FollowedPartition {
  readonly partition: Partition;
  readonly leaderEpoch: LeaderEpoch;
  /** Number of the session with the leader; 0 for none. */
  session = 0;
  /** How often in a row the leader has refused a session, or a push could not be appended. */
  failures = 0;
  readonly #logger: Logger;
  #unflushed: Unflushed[] = [];
  #leaderLogStart: Offset = offset(0);
  #markerOffset: Offset = offset(0);
  #leaderHarmlessFrom = 0;
  #isRaisingStart = false;
  #isOver = false;
  #replicaSnapshotCopy: ReplicaSnapshotCopy | undefined;

  constructor(partition: Partition, leaderEpoch: LeaderEpoch, logger: Logger) {
    this.partition = partition;
    this.leaderEpoch = leaderEpoch;
    this.#logger = logger;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The position that this replica sends to the leader to begin a session. */
  position(session: number): ReplicaPosition {
    const { log, follower, topicIdBytes, topicPartition } = this.partition;
    return {
      session,
      topicId: topicIdBytes,
      partition: topicPartition.partition,
      leaderEpoch: this.leaderEpoch,
      ...endOf(log),
      ...this.#reached,
      predatesUnclean: predates(markedEndOf(log), follower.protectedFrom),
    };
  }

  progress(): ReplicaProgress {
    return { session: this.session, ...this.#reached, ended: false };
  }

  get #reached(): Omit<ReplicaProgress, 'session' | 'ended'> {
    const { log, follower } = this.partition;
    if (follower.isLeaving)
      return { flushedOffset: offset(0), logStartOffset: offset(0), hasMarker: false };
    const { flushedOffset, logStartOffset } = log;
    return { flushedOffset, logStartOffset, hasMarker: log.hasEpochMarker(this.leaderEpoch) };
  }

  /**
   * Prepares the log for the leader's records. It removes a last epoch in which this broker led and
   * wrote nothing, because the leader's log does not have that epoch. Its marker stays.
   */
  async prepare(): Promise<void> {
    await this.partition.follower.whenTruncated();
    // This broker may have become the leader meanwhile.
    if (this.#isOver) return;
    const { log } = this.partition;
    const { entries } = log.leaderEpochs;
    const end = log.logEndOffset;
    if (entries.length === 0 || entries.at(-1)!.startOffset < end) return;
    await this.partition.follower.truncate(() => log.truncateTo(end));
  }

  /** Applies a push of the current session. The caller handles a divergence. */
  // Hot path: called once for each partition and message. It reads no record.
  take(push: ReplicaPush): AfterPush {
    const { records, errorCode, logStartOffset } = push;
    const { partition } = this;
    if (errorCode !== Errors.NONE.code) return 'try later';
    // Before the records, so that no checkpoint has those alone.
    if (push.arrivals !== undefined) partition.log.arrivals = push.arrivals;
    for (const bytes of records) {
      const outcome = this.#append(bytes, push);
      if (!outcome.ok) {
        const isElsewhere = outcome.error === Errors.OFFSET_OUT_OF_RANGE;
        if (isElsewhere && this.#beginsWithin(bytes, logStartOffset)) return 'begin with it';
        this.#refused(outcome);
        // Retention and compaction make the space that these records need.
        if (outcome.error === Errors.DISK_FULL) this.#learnBounds(push);
        return 'try later';
      }
      this.#unflushed.push({ endOffset: partition.log.logEndOffset, bytes: bytes.length });
    }
    partition.log.learnRetryHorizon(push.retryHorizon);
    this.#learnBounds(push);
    this.failures = 0;
    return 'goes on';
  }

  #learnBounds({ highWatermark, logStartOffset, markerOffset, harmlessCount }: ReplicaPush): void {
    this.partition.follower.conflict = undefined;
    this.partition.follower.agreedEpoch = this.leaderEpoch;
    this.partition.follower.learnHighWatermark(highWatermark);
    this.#leaderLogStart = logStartOffset;
    this.#leaderHarmlessFrom = logStartOffset - harmlessCount;
    this.#markerOffset = markerOffset;
    this.followBounds();
  }

  /** Takes over the leader's marker and log start, as far as the log is flushed. */
  followBounds(): void {
    if (this.#markerOffset > 0) this.partition.log.markEpoch(this.leaderEpoch, this.#markerOffset);
    this.#raiseStart();
  }

  #append(bytes: Uint8Array, push: ReplicaPush): AppendOutcome {
    const { partition } = this;
    const outcome = partition.follower.append(bytes, push);
    if (outcome.ok || outcome.error !== Errors.OFFSET_OUT_OF_RANGE) return outcome;
    const missing = batchesFrom(bytes, partition.log.logEndOffset);
    return missing === undefined ? outcome : partition.follower.append(missing, push);
  }

  /**
   * Logs only the first refusal in a row: a full disk refuses every push of thousands of
   * partitions.
   */
  #refused({ error, detail }: Refused): void {
    if (this.failures > 0) return;
    const partition = partitionName(this.partition.topicPartition);
    const fields = { partition, error: error.name, reason: detail };
    this.#logger.warn(fields, 'a replica cannot take in what its leader sends');
  }

  /**
   * Restarts the log with a whole batch, when the leader's log starts inside that batch and this
   * log has no records from there on. The records before the leader's start are deleted as soon as
   * the batch is flushed.
   */
  async beginWith(push: ReplicaPush): Promise<void> {
    const { partition } = this;
    const { records } = push;
    const { baseOffset } = new BatchView(records[0]!, 0);
    await partition.follower.truncate(() => partition.log.truncateFullyAndStartAt(baseOffset));
    // If this broker has become the leader meanwhile, it refuses the batches and does not need
    // them.
    for (const bytes of records) partition.follower.append(bytes, push);
  }

  /** Tries to restart the log at the local start of the leader's. */
  async replicaSnapshot(leader: SeedService): Promise<void> {
    const { partition } = this;
    this.#replicaSnapshotCopy ??= new ReplicaSnapshotCopy(
      partition,
      this.leaderEpoch,
      () => this.#isOver,
    );
    const { log, topicPartition } = partition;
    const from = log.logEndOffset;
    try {
      await partition.follower.truncate(() => this.#replicaSnapshotCopy!.run(leader));
      if (log.localStartOffset > Math.max(from, log.logStartOffset))
        this.#logger.info(
          { partition: partitionName(topicPartition), from, to: log.localStartOffset },
          'a replica begins behind the records that its leader has evicted',
        );
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#refused({ ok: false, error: error.error, detail: error.message });
    }
  }

  /** Truncates the log so that it can be a prefix of the leader's, unless that loses safe records. */
  async mend(divergence: Divergence): Promise<void> {
    const { partition } = this;
    const { log, highWatermark } = partition;
    const target = truncationOffset(log, divergence);
    const fields = {
      partition: partitionName(partition.topicPartition),
      leaderEpoch: this.leaderEpoch,
      from: target ?? log.logStartOffset,
      to: log.logEndOffset,
      highWatermark,
    };
    const safeTo = partition.follower.safeEnd(highWatermark, log.logEndOffset);
    // Without a common epoch, retention or compaction has made the records obsolete.
    if (
      divergence.epoch !== NO_LEADER_EPOCH &&
      fields.from < safeTo &&
      partition.follower.protects(markedEndOf(log))
    ) {
      this.#isOver = true;
      partition.follower.conflict = { from: fields.from, to: safeTo };
      this.#logger.error(
        fields,
        'a replica stops and keeps its files, as its leader may lack acknowledged records; see varve cluster health',
      );
      return;
    }
    // Whatever ends the protection later, this may still be the only copy of those records.
    const { conflict } = partition.follower;
    const isConflict = conflict !== undefined && fields.from < Math.max(conflict.to, highWatermark);
    // Without a common epoch, it loses only what the leader has not deleted as well.
    const lostFrom =
      target ?? (divergence.epoch === NO_LEADER_EPOCH ? divergence.endOffset : fields.from);
    if (
      isConflict ||
      (lostFrom < log.logEndOffset &&
        mayBeLastCopy(log, partition.follower.protectedFrom, partition.follower.agreedEpoch))
    ) {
      this.#isOver = true;
      log.markAsStray();
      return;
    }
    if (target === undefined) {
      this.#logger.warn(
        { ...fields, startOffset: divergence.endOffset },
        'a replica begins anew: its records do not go with those of its leader',
      );
      await partition.follower.truncate(() => log.truncateFullyAndStartAt(divergence.endOffset));
      return;
    }
    const keepsSafeRecords = target >= safeTo;
    if (keepsSafeRecords)
      this.#logger.info(fields, 'a replica cuts off records that were never safe');
    else this.#logger.warn(fields, 'a replica cuts off records that its leader does not have');
    await partition.follower.truncate(() =>
      log.isEvicted(target)
        ? log.truncateFullyAndStartAt(log.logStartOffset)
        : log.truncateTo(target),
    );
  }

  /** The bytes of records that were flushed since the last call. */
  takeFlushedBytes(): number {
    const { flushedOffset } = this.partition.log;
    let count = 0;
    let bytes = 0;
    while (count < this.#unflushed.length && this.#unflushed[count]!.endOffset <= flushedOffset) {
      bytes += this.#unflushed[count++]!.bytes;
    }
    this.#unflushed.splice(0, count);
    return bytes;
  }

  /** Stops following. Returns the bytes of records that were not flushed. */
  end(): number {
    this.#isOver = true;
    return this.forgetUnflushed();
  }

  forgetUnflushed(): number {
    const bytes = this.#unflushed.reduce((sum, each) => sum + each.bytes, 0);
    this.#unflushed = [];
    return bytes;
  }

  #beginsWithin(batches: Uint8Array, leaderLogStart: Offset): boolean {
    const { logStartOffset, logEndOffset } = this.partition.log;
    // The leader has no epochs below its log start, so it cannot find a divergence there.
    const hasRecords = logEndOffset > Math.max(logStartOffset, leaderLogStart);
    if (hasRecords || this.partition.follower.isTruncating) return false;
    const first = new BatchView(batches, 0);
    return first.baseOffset < logEndOffset && first.nextOffset > logEndOffset;
  }

  /**
   * Raises the log start to the leader's, but not beyond the flushed offset. Only the leader
   * decides where a log starts.
   */
  #raiseStart(): void {
    const { log } = this.partition;
    const start = offset(Math.min(this.#leaderLogStart, log.flushedOffset));
    if (this.#isRaisingStart || this.#isOver || start < log.logStartOffset) return;
    // A new replica has the leader's start already, but not its cause.
    const knowsMore = this.#leaderHarmlessFrom < log.harmlessFrom;
    if (start === log.logStartOffset && !knowsMore) return;
    this.#isRaisingStart = true;
    log.advanceLogStart(start, this.#leaderHarmlessFrom).then(
      () => {
        this.#isRaisingStart = false;
        // Meanwhile the leader may have raised it again.
        this.#raiseStart();
      },
      (err: unknown) => {
        this.#isRaisingStart = false;
        // The data directory is out of service, which was reported, or the log was deleted
        // meanwhile.
        this.#logger.warn(
          { err, partition: partitionName(this.partition.topicPartition) },
          'the start of a replica was not raised',
        );
      },
    );
  }
}
