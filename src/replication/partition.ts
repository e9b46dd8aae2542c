import type { AppendOrigin, AppendOutcome, Log } from '../log/log.ts';
import type { LogReadOutcome } from '../log/read/log-reader.ts';
import { Errors, type ProtocolError } from '../model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type NodeId,
  type Offset,
  offset,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../model/ids.ts';
import type { LogEnd } from './divergence.ts';
import { type FollowerReport, InSyncReplicas, type ReplicaSets } from './in-sync-replicas.ts';
import { type OffsetWaiter, OffsetWaiters } from './offset-waiters.ts';

/** The right to append to a partition, as the controller granted it to this broker's incarnation. */
export interface Leadership extends ReplicaSets {
  readonly leaderEpoch: LeaderEpoch;
}

/** How safe an append must be: in the ISR (`all`) or on the leader. Both as durable as the topic is. */
export type RequiredAcks = 'all' | 'leader';

/** Offsets that go out with every answer. */
export interface PartitionMarks {
  readonly highWatermark: Offset;
  readonly lastStableOffset: Offset;
  readonly logStartOffset: Offset;
}

/** Somebody who passes on what the leader has. Never told of anything inside a call of its own. */
export interface Subscription {
  /** The first offset that was not passed on yet. */
  readonly nextOffset: Offset;
  /** There are records beyond those that it was told of. */
  appended(): void;
  /** The high watermark or the start of the log has moved. */
  marksMoved(): void;
  /** This broker leads in that epoch no more. */
  ended(error: ProtocolError): void;
}

/** The answer of a replica that may be out of date. Every client asks the metadata again after it. */
export const UNCONFIRMED: {
  readonly ok: false;
  readonly error: ProtocolError;
  readonly detail: string;
} = {
  ok: false,
  error: Errors.NOT_LEADER_OR_FOLLOWER,
  detail:
    'the offset is beyond the end of this replica, which cannot confirm that it is up to date',
};

/** The state of a leader, for one leader epoch. */
interface LeaderRole {
  readonly leaderEpoch: LeaderEpoch;
  /** Where the log ended when the leadership began. */
  readonly epochStartOffset: Offset;
  readonly inSync: InSyncReplicas;
  readonly subscriptions: Set<Subscription>;
  /** Followers that had nothing when they came, and how often tombstones had been dropped by then. */
  readonly refills: Map<NodeId, number>;
}

/**
 * One replica of a partition on this broker: its log, its high watermark, and who waits for either.
 *
 * While this broker does not lead the partition it neither appends for clients nor serves them.
 */
export class Partition {
  readonly topicPartition: TopicPartition;
  readonly topicId: TopicId;
  /** The 16 bytes of `topicId`, as requests carry it. */
  readonly topicIdBytes: Uint8Array;
  readonly log: Log;
  readonly #self: NodeId;
  readonly #confirm: (partition: Partition) => Promise<boolean>;
  #leader: LeaderRole | null = null;
  /** The answer while this broker does not lead. */
  #notLedError: ProtocolError = Errors.NOT_LEADER_OR_FOLLOWER;
  /** The leader epoch in which this replica follows and readers may come to it; null for none. */
  #followedEpoch: LeaderEpoch | null = null;
  /** The leader tells the high watermark as it moves. */
  #hearsLeader = false;
  /** A reader has come since this follower last began to serve. */
  #wasReadAsFollower = false;
  /** Changes of where the log ends that are under way; what is granted meanwhile waits for them. */
  #cuts = 0;
  #lastCut: Promise<void> = Promise.resolve();
  #granted: Leadership | null = null;
  /** The newest leader epoch in which this log was followed: its leader may count on what it has heard of it. */
  followedEpoch: LeaderEpoch = NO_LEADER_EPOCH;
  /** Told when more of the log is flushed or it starts later, while this broker follows. */
  onProgress: () => void = () => {};
  /** Wait for the leader's own flushed offset (acks=leader). */
  readonly #flushWaiters = new OffsetWaiters();
  /** Wait for the high watermark (acks=all, and readers at the end). */
  readonly #watermarkWaiters = new OffsetWaiters();
  /** Wait until the logs of all replicas in sync start later. */
  readonly #startWaiters = new OffsetWaiters();

  /** @param confirm see `Confirmations` */
  constructor(log: Log, self: NodeId, confirm: (partition: Partition) => Promise<boolean>) {
    this.#confirm = confirm;
    this.topicPartition = log.topicPartition;
    this.topicId = log.topicId;
    this.topicIdBytes = Buffer.from(log.topicId, 'base64url');
    this.log = log;
    this.#self = self;
    this.#highWatermarkIs(log.highWatermark);
    log.onFlushed = () => {
      this.#advance();
      this.onProgress();
    };
    log.mayDropTombstones = (endOffset) => {
      for (const { nextOffset } of this.#leader?.subscriptions ?? []) {
        if (nextOffset < endOffset) return false;
      }
      return true;
    };
    log.onStartRaised = () => {
      this.#advance();
      this.onProgress();
      for (const subscription of this.#leader?.subscriptions ?? []) subscription.marksMoved();
    };
  }

  get isLed(): boolean {
    return this.#leader !== null;
  }

  /** The in-sync set and who is behind it; null while this broker does not lead. */
  get inSync(): InSyncReplicas | null {
    return this.#leader?.inSync ?? null;
  }

  /** Why the partition is not served; null while this broker leads it. */
  get refusal(): ProtocolError | null {
    return this.#leader === null ? this.#notLedError : null;
  }

  get leaderEpoch(): LeaderEpoch {
    return this.#leader?.leaderEpoch ?? NO_LEADER_EPOCH;
  }

  /** The leader epoch in which readers are served, by the leader or by a follower; null while they are not. */
  get readableEpoch(): LeaderEpoch | null {
    if (this.#leader !== null) return this.#leader.leaderEpoch;
    return this.#hearsLeader && !this.isCutting ? this.#followedEpoch : null;
  }

  /** Where the log ended when the leadership began; the end of the log while there is none. */
  get epochStartOffset(): Offset {
    return this.#leader?.epochStartOffset ?? this.log.logEndOffset;
  }

  /**
   * Whether the high watermark covers all that was safe when the leadership began: until then it may be lower than
   * what the leader before has told, and whoever reads to the end would miss records that were acknowledged.
   */
  get knowsSafeRecords(): boolean {
    return this.#leader !== null && this.highWatermark >= this.#leader.epochStartOffset;
  }

  get marks(): PartitionMarks {
    return {
      highWatermark: this.highWatermark,
      // No transaction is ever open yet, so every safe record is stable.
      lastStableOffset: this.highWatermark,
      logStartOffset: this.log.logStartOffset,
    };
  }

  /** Exclusive: every record below it is safe for good and may be read. Falls only when the log is cut below it. */
  get highWatermark(): Offset {
    return this.log.highWatermark;
  }

  /** Starts to lead in an epoch, or takes in a change of the replicas within it. */
  lead(leadership: Leadership): void {
    if (this.log.corruption !== null) {
      // The log looks empty. Followers would cut theirs to match, and groups would lose their offsets.
      this.resign(Errors.KAFKA_STORAGE_ERROR);
      return;
    }
    if (this.isCutting) {
      // Until the cut is done, nobody knows where the log ends.
      this.resign(Errors.LEADER_NOT_AVAILABLE);
      this.#granted = leadership;
      return;
    }
    const { leaderEpoch } = leadership;
    if (leaderEpoch < this.leaderEpoch) return; // a change that was overtaken
    if (leaderEpoch > this.leaderEpoch) this.#begin(leadership);
    else this.#changeReplicas(this.#leader!, leadership);
    this.#advance();
  }

  /**
   * Appends batches under the current leader epoch; they are not safe before `whenSafe` says so.
   * Takes `records` over: the base offset and epoch are written into them.
   */
  append(records: Uint8Array, origin: AppendOrigin, acks: RequiredAcks = 'all'): AppendOutcome {
    const leader = this.#leader;
    if (leader === null) return this.#refused();
    if (acks === 'all' && !leader.inSync.isEnough) return this.#tooFew(leader);
    const outcome = this.log.append(records, leader.leaderEpoch, origin);
    if (outcome.ok && !outcome.duplicate) {
      for (const subscription of leader.subscriptions) subscription.appended();
    }
    return outcome;
  }

  /**
   * Settles `waiter` when everything below its offset is as safe as `acks` says; at once if it is, or
   * if this broker does not lead: then nobody would ever settle it. Also a repeated batch waits here for its original.
   */
  whenSafe(acks: RequiredAcks, waiter: OffsetWaiter): void {
    if (this.#leader === null) {
      waiter.settle(this.#notLedError);
      return;
    }
    const mark = acks === 'all' ? this.highWatermark : this.log.flushedOffset;
    if (mark >= waiter.offset) waiter.settle(null);
    else if (acks === 'all') this.#watermarkWaiters.add(waiter);
    else this.#flushWaiters.add(waiter);
  }

  /** Settles `waiter` when the record before its offset can be read, or readers are not served any more. */
  whenReadable(waiter: OffsetWaiter): void {
    if (this.readableEpoch === null) waiter.settle(this.#notLedError);
    else if (this.highWatermark >= waiter.offset) waiter.settle(null);
    else this.#watermarkWaiters.add(waiter);
  }

  /**
   * Settles `waiter` when no replica that may lead next has records before its offset any more: they do not come
   * back.
   */
  whenStarted(waiter: OffsetWaiter): void {
    if (this.#leader === null) {
      waiter.settle(this.#notLedError);
      return;
    }
    this.#startWaiters.add(waiter);
    this.#advance();
  }

  /** Forgets a reader that no longer waits. */
  stopWaiting(waiter: OffsetWaiter): void {
    this.#watermarkWaiters.remove(waiter);
  }

  /**
   * Reads whole batches from `from` up to the high watermark; nothing if `from` is at or beyond it.
   * A `from` outside the log is OFFSET_OUT_OF_RANGE. Rejects only for what nobody expected.
   */
  read(from: Offset, maxBytes: number): LogReadOutcome | Promise<LogReadOutcome> {
    this.#wasReadAsFollower = this.#leader === null;
    const isBeyond = from > this.log.logEndOffset && this.readableEpoch !== null;
    const isCurrent = !isBeyond || this.isCurrent();
    if (isCurrent === true) return this.#read(from, maxBytes, this.highWatermark);
    return isCurrent.then((is) =>
      is ? this.#read(from, maxBytes, this.highWatermark) : UNCONFIRMED,
    );
  }

  /**
   * Whether this replica has every record that was safe before the call. Only then may it say that
   * something is not there: a reader that is told so gives up its position.
   */
  isCurrent(): true | Promise<boolean> {
    if (this.#leader === null) return this.#confirm(this);
    if (!this.knowsSafeRecords) return Promise.resolve(false);
    return this.#leader.inSync.sets.replicas.length === 1 || this.#confirm(this);
  }

  /** The same up to the end of the log, for a follower: it takes what is not safe yet, so that it becomes safe. */
  readForFollower(from: Offset, maxBytes: number): LogReadOutcome | Promise<LogReadOutcome> {
    return this.#read(from, maxBytes, this.log.logEndOffset);
  }

  /**
   * Whether a follower that lacks the records from `from` on may get them later. Nobody waits for one that lacks what is
   * below the high watermark: it is neither in sync nor about to be. While too few are in sync, each one is needed.
   */
  canWaitFor(from: Offset): boolean {
    return from < this.highWatermark && this.#leader?.inSync.isEnough === true;
  }

  /** Ends all waiting for which `nowMs` is too late. */
  expire(nowMs: number): void {
    this.#flushWaiters.expire(nowMs, Errors.REQUEST_TIMED_OUT);
    this.#watermarkWaiters.expire(nowMs, Errors.REQUEST_TIMED_OUT);
    this.#startWaiters.expire(nowMs, Errors.REQUEST_TIMED_OUT);
  }

  /** This broker is cut off, and another one probably leads. Producers that wait for followers try there. */
  releaseProducers(): void {
    // Readers have no deadline. They stay, as the last survivor still serves them.
    if (this.#leader?.inSync.hasOthers)
      this.#watermarkWaiters.expire(Number.MAX_VALUE, Errors.NOT_LEADER_OR_FOLLOWER);
  }

  /** Stops leading and tells everybody who waits why; the log stays as it is. */
  resign(error: ProtocolError): void {
    const leader = this.#leader;
    this.#leader = null;
    this.#followedEpoch = null;
    this.#granted = null;
    this.#notLedError = error;
    this.#flushWaiters.failAll(error);
    this.#watermarkWaiters.failAll(error);
    this.#startWaiters.failAll(error);
    if (leader !== null) for (const subscription of leader.subscriptions) subscription.ended(error);
  }

  /** Passes on to `subscription` what is new, until it unsubscribes or the leadership ends. */
  subscribe(subscription: Subscription): void {
    this.#leader?.subscriptions.add(subscription);
  }

  unsubscribe(subscription: Subscription): void {
    this.#leader?.subscriptions.delete(subscription);
  }

  /**
   * A follower whose log is a beginning of this one wants what comes after `end`. Returns false if it may have
   * records whose tombstones are gone from this log: it has to begin anew, or deleted keys would come back.
   */
  mayContinue(node: NodeId, { nextOffset, lastEpoch }: LogEnd): boolean {
    const { tombstonesFrom, tombstoneDrops } = this.log;
    const refills = this.#leader?.refills;
    // All that it has from now on was here after the tombstones had gone.
    if (lastEpoch === NO_LEADER_EPOCH) refills?.set(node, tombstoneDrops);
    return nextOffset >= tombstonesFrom || refills?.get(node) === tombstoneDrops;
  }

  /** A follower whose log agrees with this one has come so far. */
  followerIsAt(node: NodeId, report: FollowerReport): void {
    this.#leader?.inSync.report(node, report);
    this.#advance();
  }

  /**
   * Appends batches of the leader; their offsets and epochs stay.
   *
   * @param hasClaimedTimes their headers may say another time than their records
   */
  follow(records: Uint8Array, hasClaimedTimes: boolean): AppendOutcome {
    if (this.#leader !== null || this.isCutting) return this.#refused();
    // Batches that nobody reads would push others out of the cache, and cause full collections of the heap.
    this.log.keepWritten(this.#wasReadAsFollower);
    return this.log.append(records, NO_LEADER_EPOCH, hasClaimedTimes ? 'leader-of-old' : 'leader');
  }

  /** The leader says up to where records are safe. */
  learnHighWatermark(highWatermark: Offset): void {
    this.#hearsLeader = true;
    if (highWatermark <= this.highWatermark) return;
    this.#highWatermarkIs(highWatermark);
    this.#watermarkWaiters.release(this.highWatermark);
  }

  /** The leader tells nothing any more for now: readers would wait here for what others have long had. */
  leaderIsSilent(): void {
    this.#hearsLeader = false;
    this.#endReaders();
  }

  /** This replica follows. Readers may come to it in a leader epoch, or in none, as it is not in sync. */
  serveReaders(leaderEpoch: LeaderEpoch | null): void {
    this.#followedEpoch = leaderEpoch;
    if (leaderEpoch === null) this.#endReaders();
  }

  /**
   * Changes where the log ends, or begins, as the leader's log demands; one change at a time. A leadership that is
   * granted meanwhile begins after that.
   */
  cut(change: () => Promise<void>): Promise<void> {
    this.#cuts++;
    this.#lastCut = this.#lastCut
      .catch(() => {})
      .then(change)
      .finally(() => this.#wasCut());
    return this.#lastCut;
  }

  get isCutting(): boolean {
    return this.#cuts > 0;
  }

  /** Resolves when the changes of where the log ends are done that are under way now. */
  whenWhole(): Promise<void> {
    return this.#lastCut.catch(() => {});
  }

  #endReaders(): void {
    this.#wasReadAsFollower = false;
    if (this.#leader === null) this.#watermarkWaiters.failAll(this.#notLedError);
  }

  #wasCut(): void {
    this.#cuts--;
    this.#highWatermarkIs(this.highWatermark);
    const granted = this.#granted;
    if (granted === null || this.isCutting) return;
    this.#granted = null;
    this.lead(granted);
  }

  /** As far as there are records; retention moves the start, too. */
  #highWatermarkIs(wanted: Offset): void {
    const { log } = this;
    log.highWatermark = offset(Math.max(log.logStartOffset, Math.min(wanted, log.logEndOffset)));
  }

  #changeReplicas({ inSync, subscriptions }: LeaderRole, sets: ReplicaSets): void {
    inSync.committed(sets);
    // Who was to get old records later is needed now.
    if (!inSync.isEnough) for (const subscription of subscriptions) subscription.appended();
  }

  #begin(leadership: Leadership): void {
    const before = this.#leader;
    const { leaderEpoch } = leadership;
    // Also an epoch in which nothing is written has its place: a follower with records of another leader
    // finds out by it where the logs part.
    this.log.beginLeaderEpoch(leaderEpoch);
    this.log.keepWritten(true);
    this.#leader = {
      leaderEpoch,
      epochStartOffset: this.log.logEndOffset,
      inSync: new InSyncReplicas(this.#self, leadership),
      subscriptions: new Set(),
      refills: new Map(),
    };
    if (before === null) return;
    for (const subscription of before.subscriptions) {
      subscription.ended(Errors.FENCED_LEADER_EPOCH);
    }
  }

  #read(
    from: Offset,
    maxBytes: number,
    endOffset: Offset,
  ): LogReadOutcome | Promise<LogReadOutcome> {
    if (this.readableEpoch === null) return this.#refused();
    const outcome = this.log.read(from, maxBytes, endOffset);
    if (!(outcome instanceof Promise)) return this.#orElsewhere(outcome);
    const lastCut = this.#lastCut;
    // Meanwhile the leadership may have ended, and the log have been cut or have gone: what was read, or why it could
    // not be, counts no more.
    const isOver = (): boolean => this.readableEpoch === null || this.#lastCut !== lastCut;
    return outcome.then(
      (read) => {
        if (!isOver()) return this.#orElsewhere(read);
        if (read.ok) read.release?.();
        return this.#refused();
      },
      (error: unknown) => {
        if (isOver()) return this.#refused();
        throw error;
      },
    );
  }

  /** Another replica may have the records that this one lacks. */
  #orElsewhere(read: LogReadOutcome): LogReadOutcome {
    if (read.ok) return read;
    const leader = this.#leader;
    if (read.error === Errors.CORRUPT_MESSAGE && (leader === null || leader.inSync.hasOthers)) {
      // The other one will lead, as soon as the controller hears of this.
      return { ...read, error: Errors.NOT_LEADER_OR_FOLLOWER };
    }
    return read;
  }

  #refused(): { readonly ok: false; readonly error: ProtocolError; readonly detail: string } {
    return { ok: false, error: this.#notLedError, detail: this.#notLedError.message };
  }

  #tooFew({ inSync }: LeaderRole): AppendOutcome {
    const { isr, minInSync } = inSync.sets;
    const name = partitionName(this.topicPartition);
    const detail = `${isr.length} replicas of ${name} are in sync, acks=all needs ${minInSync} (min.insync.replicas); nothing was stored`;
    return { ok: false, error: Errors.NOT_ENOUGH_REPLICAS, detail };
  }

  /** Progress here or on a follower, or a change of the replicas: the marks may have moved. */
  #advance(): void {
    this.#flushWaiters.release(this.log.flushedOffset);
    const leader = this.#leader;
    if (leader === null) return;
    if (this.#startWaiters.size > 0) {
      this.#startWaiters.release(leader.inSync.lowestLogStart(this.log.logStartOffset));
    }
    const before = this.highWatermark;
    const highWatermark = leader.inSync.highWatermark(before, this.log.flushedOffset);
    if (highWatermark === before) return;
    this.log.highWatermark = highWatermark;
    this.#watermarkWaiters.release(highWatermark);
    for (const subscription of leader.subscriptions) subscription.marksMoved();
  }
}
