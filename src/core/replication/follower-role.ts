import type { ProtocolError } from '../../base/model/errors.ts';
import { type LeaderEpoch, NO_LEADER_EPOCH, type Offset, offset } from '../../base/model/ids.ts';
import type { Refused } from '../../base/model/refusal.ts';
import type { AppendOutcome, Log } from '../log/log.ts';
import { type MarkedEnd, predates } from './divergence.ts';
import { type PartitionWaiters, releaseReadable } from './partition-waiters.ts';
import type { ReplicaPush } from './replicate-messages.ts';

/** What the follower role needs of its partition. */
export interface FollowerHost {
  readonly log: Log;
  /** Null while this broker leads. */
  readonly refusal: ProtocolError | null;
  refused(): Refused;
}

/**
 * What a replica does while it does not lead: it appends the leader's batches, truncates where the
 * logs diverge, and may serve readers. Unlike the leader role it lasts as long as the partition,
 * because a truncation outlasts epochs.
 */
export class FollowerRole {
  /**
   * The newest leader epoch in which this log was followed. That leader may rely on what the log
   * reported.
   */
  newestEpoch: LeaderEpoch = NO_LEADER_EPOCH;
  /**
   * A durable log that has reached this leader epoch never gives up safe records. It is that of the
   * last unclean election.
   */
  protectedFrom: LeaderEpoch = 0 as LeaderEpoch;
  /**
   * Whether records above the high watermark count as safe, too. They may have been acknowledged, as
   * a follower hears of that last, and the leader has gone on without comparing logs with this one.
   */
  keepsTail = false;
  /** The newest leader epoch whose leader has found this log to be a prefix of its own. */
  agreedEpoch: LeaderEpoch = NO_LEADER_EPOCH;
  /** The safe records that the leader lacks. The replica keeps them, and does not follow. */
  conflict: { readonly from: Offset; readonly to: Offset } | undefined;
  /** Called when more of the log is flushed, or its start has risen. */
  onProgress: () => void = () => {};
  /**
   * The replica has moved away, and follows only to answer its producers. It reports no progress:
   * its log is about to go, and a leader that gets the replica back must not rely on it.
   */
  isLeaving = false;
  /** A reader has come since this follower last began to serve. */
  hasReaders = false;
  /** Settles when the newest truncation is done. Each truncation replaces it. */
  lastTruncation: Promise<void> = Promise.resolve();
  readonly #host: FollowerHost;
  readonly #waiters: PartitionWaiters;
  readonly #onTruncated: () => void;
  /** The leader epoch in which this replica is in sync and may serve readers; null for none. */
  #servedEpoch: LeaderEpoch | null = null;
  /** The leader sends the high watermark as it moves. */
  #isConnected = false;
  #pendingTruncations = 0;

  /**
   * @param onTruncated called when no truncation is pending any more
   */
  constructor(host: FollowerHost, waiters: PartitionWaiters, onTruncated: () => void) {
    this.#host = host;
    this.#waiters = waiters;
    this.#onTruncated = onTruncated;
    // Recovery has found transactions that ended below the stored high watermark.
    this.#commitTo(host.log.highWatermark);
  }

  /** The leader epoch in which readers are served; null while they are not. */
  get readableEpoch(): LeaderEpoch | null {
    return this.#isConnected && !this.isTruncating ? this.#servedEpoch : null;
  }

  get isTruncating(): boolean {
    return this.#pendingTruncations > 0;
  }

  /** Where the safe records of a log with these offsets end. */
  safeEnd(highWatermark: Offset, logEndOffset: Offset): Offset {
    return this.keepsTail ? logEndOffset : offset(Math.min(highWatermark, logEndOffset));
  }

  /** Whether the log, with this end, must keep its safe records even if its leader lacks them. */
  protects(end: MarkedEnd): boolean {
    const isDurable = this.#host.log.config.durability === 'durable';
    return isDurable && !predates(end, this.protectedFrom);
  }

  /**
   * Appends batches of the leader. They keep their offsets and epochs.
   *
   * @param hasClaimedTimes their headers may have other timestamps than their records
   */
  append(
    records: Uint8Array,
    { hasClaimedTimes, tombstonesFrom }: Pick<ReplicaPush, 'hasClaimedTimes' | 'tombstonesFrom'>,
  ): AppendOutcome {
    const host = this.#host;
    if (host.refusal === null || this.isTruncating) return host.refused();
    // Batches that no client reads would push others out of the cache, and cause full collections
    // of the heap.
    host.log.keepWritten(this.hasReaders);
    const origin = hasClaimedTimes ? 'leader-of-old' : 'leader';
    return host.log.append(records, NO_LEADER_EPOCH, origin, undefined, tombstonesFrom);
  }

  /** Takes in the leader's high watermark. */
  learnHighWatermark(highWatermark: Offset): void {
    const { log } = this.#host;
    this.#isConnected = true;
    if (highWatermark <= log.highWatermark) return;
    this.#commitTo(highWatermark);
    releaseReadable(this.#waiters, log);
  }

  /**
   * The session with the leader has ended. Readers must leave, or they would wait for records that
   * the leader has.
   */
  disconnected(): void {
    this.#isConnected = false;
    this.#endReaders();
  }

  /** Sets the leader epoch in which readers are served; null while this replica is not in sync. */
  serveReaders(leaderEpoch: LeaderEpoch | null): void {
    this.#servedEpoch = leaderEpoch;
    if (leaderEpoch === null) this.#endReaders();
  }

  /** The partition has resigned. It serves no reader before the next `serveReaders`. */
  endEpoch(): void {
    this.#servedEpoch = null;
  }

  /** Runs a truncation of the log, after those that are pending. */
  truncate(truncation: () => Promise<void>): Promise<void> {
    this.#pendingTruncations++;
    this.lastTruncation = this.whenTruncated()
      .then(truncation)
      .finally(() => {
        this.#pendingTruncations--;
        this.#commitTo(this.#host.log.highWatermark);
        this.#waiters.handedOver?.check();
        if (!this.isTruncating) this.#onTruncated();
      });
    return this.lastTruncation;
  }

  /** Resolves when the truncations that are pending now are done, or have failed. */
  whenTruncated(): Promise<void> {
    return this.lastTruncation.catch(() => {});
  }

  #endReaders(): void {
    this.hasReaders = false;
    const { refusal } = this.#host;
    if (refusal === null) return;
    this.#waiters.highWatermark.failAll(refusal);
    this.#waiters.lastStable.failAll(refusal);
  }

  /** The leader's high watermark may lie beyond the end of this log. */
  #commitTo(highWatermark: Offset): void {
    const { log } = this.#host;
    log.commitTo(offset(Math.min(highWatermark, log.logEndOffset)));
  }
}
