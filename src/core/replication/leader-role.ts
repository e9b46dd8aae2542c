import { assert } from '../../base/model/assert.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type NodeId,
  type Offset,
  offset,
  partitionName,
} from '../../base/model/ids.ts';
import type { AppendOrigin, AppendOutcome, Log } from '../log/log.ts';
import { skipsRecords } from './divergence.ts';
import { type FollowerReport, InSyncReplicas, type ReplicaSets } from './in-sync-replicas.ts';
import { type PartitionWaiters, releaseReadable } from './partition-waiters.ts';
import type { ReplicaPosition } from './replicate-messages.ts';

/**
 * The right to append to a partition, as the controller granted it to this broker's incarnation.
 */
export interface Leadership extends ReplicaSets {
  readonly leaderEpoch: LeaderEpoch;
  /** The replicas outside the ISR that have every safe record. */
  readonly eligible?: readonly NodeId[];
}

/**
 * An epoch marker is not a record: it notes in a log's checkpoint that the log has reached the
 * start of a leader epoch.
 */
const needsMarker = ({ replicas }: Leadership): boolean => replicas.length > 1;

/**
 * How safe an append must be: in the ISR (`all`) or on the leader. Both as durable as the topic is.
 */
export type RequiredAcks = 'all' | 'leader';

/**
 * Follows the leader's log, as the feed of a follower does. It is never called inside one of its
 * own calls.
 */
export interface Subscription {
  /** The first offset that the subscriber has not passed on yet. */
  readonly nextOffset: Offset;
  /** The log has new records. */
  appended(): void;
  /** The high watermark or the log start offset has moved. */
  offsetsMoved(): void;
  /** This broker no longer leads in that epoch. */
  ended(error: ProtocolError): void;
}

/**
 * What a replica does in one leader epoch in which it leads: it appends, and raises the high
 * watermark.
 */
export class LeaderRole {
  readonly leaderEpoch: LeaderEpoch;
  /** Where the log ended when the leadership began. */
  readonly epochStartOffset: Offset;
  readonly inSync: InSyncReplicas;
  readonly subscriptions: Set<Subscription> = new Set();
  /** When a follower last asked for a part of a replica snapshot, in monotonic ms. */
  snapshotReadAtMs: number = Number.NEGATIVE_INFINITY;
  readonly #log: Log;
  #needsMarker: boolean;
  /** The replicas that were in sync or eligible when the leadership began. */
  readonly #safeAtStart: readonly NodeId[];
  readonly #waiters: PartitionWaiters;
  /** For each follower that began with an empty log, the log's `tombstoneDrops` at that time. */
  readonly #refills = new Map<NodeId, number>();
  #isHeld = false;

  constructor(self: NodeId, leadership: Leadership, log: Log, waiters: PartitionWaiters) {
    assert(log.corruption === null, 'a log whose end is not known is never led');
    this.leaderEpoch = leadership.leaderEpoch;
    this.epochStartOffset = log.logEndOffset;
    this.#needsMarker = needsMarker(leadership);
    this.inSync = new InSyncReplicas(self, leadership);
    this.#safeAtStart = [...leadership.isr, ...(leadership.eligible ?? [])];
    this.#log = log;
    this.#waiters = waiters;
    // The log records even an epoch without records. A follower that has records of another leader
    // finds by it where the logs diverge.
    log.beginLeaderEpoch(this.leaderEpoch);
    log.keepWritten(true);
  }

  /**
   * Whether the high watermark covers all that was safe when the leadership began. Until then it
   * may be lower than the previous leader's, and a reader that reads to the end would miss
   * acknowledged records.
   */
  get knowsSafeRecords(): boolean {
    return this.#log.highWatermark >= this.epochStartOffset;
  }

  /**
   * A replica that ends here has no record of this epoch, and stores its marker; 0 if it needs none.
   * Without it, records of an earlier epoch could become safe, and still lose an election against
   * an older disk that ends in an epoch in between (figure 8 of the Raft paper).
   */
  get markerOffset(): Offset {
    return offset(
      this.#needsMarker ? Math.max(this.epochStartOffset, this.#log.logStartOffset) : 0,
    );
  }

  append(
    records: Uint8Array,
    origin: AppendOrigin,
    acks: RequiredAcks,
    content?: Uint8Array,
  ): AppendOutcome {
    if (acks === 'all' && !this.inSync.hasMinInSync) return this.#tooFewInSync();
    const outcome = this.#log.append(records, this.leaderEpoch, origin, content);
    if (outcome.ok && !outcome.duplicate) {
      for (const subscription of this.subscriptions) subscription.appended();
    }
    return outcome;
  }

  /** Takes in a change of the replicas within the epoch. */
  changeReplicas(sets: Leadership): void {
    // A second replica begins no new epoch.
    if (!this.#needsMarker && needsMarker(sets)) {
      this.#needsMarker = true;
      this.offsetsMoved();
    }
    this.inSync.committed(sets);
    // With too few replicas in sync, the feeds must send at once what they have held back
    // (`mayThrottle`).
    if (!this.inSync.hasMinInSync)
      for (const subscription of this.subscriptions) subscription.appended();
  }

  /**
   * Whether a follower whose log is a prefix of this one may go on from its end. It may not if it
   * can have records whose tombstones are gone from this log. It must then empty its log, or
   * deleted keys would come back.
   */
  mayContinue(node: NodeId, end: ReplicaPosition): boolean {
    // If a current replica is empty and ends after this log's start, it has only learned of a
    // deletion sooner than this leader. It must keep its end offset.
    const isCurrent = this.#safeAtStart.includes(node) && !end.predatesUnclean;
    if (skipsRecords(this.#log, end) && !isCurrent) return false;
    const { nextOffset, lastEpoch } = end;
    const { tombstonesFrom, tombstoneDrops, logStartOffset, leaderEpochs } = this.#log;
    // This log has forgotten the epochs before its start, so it cannot tell whether those records
    // were the same. They are deleted anyway, but the follower has derived its producers and open
    // transactions from them.
    const isUnknown =
      lastEpoch !== NO_LEADER_EPOCH && lastEpoch < leaderEpochs.epochAt(logStartOffset);
    if (isUnknown && nextOffset === logStartOffset) return false;
    // An empty follower gets only records that are still here after the tombstones went.
    if (lastEpoch === NO_LEADER_EPOCH) this.#refills.set(node, tombstoneDrops);
    return nextOffset >= tombstonesFrom || this.#refills.get(node) === tombstoneDrops;
  }

  /** Takes in the progress of a follower whose log agrees with this one. */
  onFollowerProgress(node: NodeId, report: FollowerReport): void {
    this.inSync.report(node, report);
    this.advance();
  }

  /**
   * Whether the records from `from` on may be sent slowly. A follower that lacks records below the
   * high watermark is neither in sync nor about to be, so no producer waits for it. While too few
   * are in sync, every follower is needed.
   */
  mayThrottle(from: Offset): boolean {
    return from < this.#log.highWatermark && this.inSync.hasMinInSync;
  }

  /** Whether every subscriber has passed on the tombstones before `endOffset`. */
  mayDropTombstones(endOffset: Offset): boolean {
    for (const { nextOffset } of this.subscriptions) if (nextOffset < endOffset) return false;
    return true;
  }

  /**
   * This broker is cut off, and another one probably leads. Fails the writes that wait for
   * followers, so that their producers look for the new leader.
   */
  releaseProducers(): void {
    if (!this.inSync.hasOthers) return;
    // Readers have no deadline. They stay, as the last survivor still serves them.
    this.#waiters.highWatermark.expire(Number.MAX_VALUE, Errors.NOT_LEADER_OR_FOLLOWER);
  }

  /** Raises the high watermark as far as the in-sync replicas allow, and settles the waiters. */
  advance(): void {
    const log = this.#log;
    const waiters = this.#waiters;
    if (waiters.logStart.size > 0) {
      waiters.logStart.release(this.inSync.lowestLogStart(log.logStartOffset));
    }
    if (this.markerOffset > 0) log.markEpoch(this.leaderEpoch, this.markerOffset);
    if (this.#isHeld) return;
    const flushedOffset = this.countedOffset(
      log.flushedOffset,
      log.hasEpochMarker(this.leaderEpoch),
    );
    const before = log.highWatermark;
    const highWatermark = this.inSync.highWatermark(before, flushedOffset);
    if (highWatermark === before || highWatermark < this.markerOffset) return;
    assert(highWatermark > before, 'the high watermark of a leader never moves back');
    assert(highWatermark <= log.flushedOffset, 'a leader commits only what it has flushed');
    assert(this.inSync.hasMinInSync, 'a leader commits only with enough replicas in sync');
    log.commitTo(highWatermark);
    releaseReadable(waiters, log);
    this.offsetsMoved();
  }

  /**
   * For backups: no further record becomes readable until the release. Appends and replication go
   * on.
   */
  holdHighWatermark(): void {
    this.#isHeld = true;
  }

  releaseHighWatermark(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    if (this.#log.flushedOffset > this.#log.highWatermark) this.advance();
  }

  offsetsMoved(): void {
    for (const subscription of this.subscriptions) subscription.offsetsMoved();
  }

  end(error: ProtocolError): void {
    // A later release must not move the high watermark of a log that has another role by then.
    this.#isHeld = false;
    for (const subscription of this.subscriptions) subscription.ended(error);
  }

  /** A replica that lacks only the marker is behind: it holds up commits, and cannot join the ISR. */
  countedOffset(flushedOffset: Offset, hasMarker: boolean): Offset {
    const lacksMarker = flushedOffset === this.markerOffset && flushedOffset > 0 && !hasMarker;
    return lacksMarker ? offset(flushedOffset - 1) : flushedOffset;
  }

  #tooFewInSync(): AppendOutcome {
    const { isr, minInSync } = this.inSync.sets;
    const name = partitionName(this.#log.topicPartition);
    const detail = `${isr.length} replicas of ${name} are in sync, acks=all needs ${minInSync} (min.insync.replicas); nothing was stored`;
    return { ok: false, error: Errors.NOT_ENOUGH_REPLICAS, detail };
  }
}
