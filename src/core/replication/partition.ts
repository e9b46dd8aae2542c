import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import { isHiddenName } from '../../base/model/hidden-name.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type NodeId,
  type Offset,
  offsetAfter,
  type TopicId,
  type TopicPartition,
} from '../../base/model/ids.ts';
import type { Refused } from '../../base/model/refusal.ts';
import type { AppendOrigin, AppendOutcome, Log } from '../log/log.ts';
import type { LogReadOutcome, ReadPurpose } from '../log/read/read-types.ts';
import type { TierPointer } from '../metadata/tiers.ts';
import { reaches } from './divergence.ts';
import { FollowerRole } from './follower-role.ts';
import { HandedOverWrites } from './handed-over-writes.ts';
import type { InSyncReplicas } from './in-sync-replicas.ts';
import {
  LeaderRole,
  type Leadership,
  type RequiredAcks,
  type Subscription,
} from './leader-role.ts';
import { type OffsetWaiter, OffsetWaiters } from './offset-waiters.ts';
import type { PartitionWaiters } from './partition-waiters.ts';

export type { Leadership, RequiredAcks, Subscription } from './leader-role.ts';

/** Offsets that go out with every response. */
export interface PartitionOffsets {
  readonly highWatermark: Offset;
  readonly lastStableOffset: Offset;
  readonly logStartOffset: Offset;
}

/**
 * Which records a reader sees: those below the high watermark, or only those below the last stable
 * offset.
 */
export type Isolation = 'read_uncommitted' | 'read_committed';

export interface ReadOptions {
  readonly purpose: ReadPurpose;
  /** Most bytes of the read, unless its first batch is larger. */
  readonly maxBytes: number;
  readonly isolation: Isolation;
  /**
   * With `read_committed`, the reader leaves out aborted batches itself. Otherwise it gets empty
   * ones in their place.
   */
  readonly keepsAborted?: boolean;
}

/**
 * The response of a replica that may be out of date. Every client refreshes its metadata after it.
 */
export const UNCONFIRMED: Refused = {
  ok: false,
  error: Errors.NOT_LEADER_OR_FOLLOWER,
  detail:
    'the offset is beyond the end of this replica, which cannot confirm that it is up to date',
};

const ignore = (): void => {};

/**
 * One replica of a partition on this broker. It holds what both roles share: the log, reads, and
 * the requests that wait for an offset. It has a `LeaderRole` for each epoch in which this broker
 * leads. Otherwise its `FollowerRole` acts.
 */
export class Partition {
  readonly topicPartition: TopicPartition;
  readonly topicId: TopicId;
  /** The 16 bytes of `topicId`, as requests carry it. */
  readonly topicIdBytes: Uint8Array;
  /** The topic is deleted and not purged yet. The partition replicates, but serves no client. */
  readonly isDeleted: boolean;
  readonly log: Log;
  readonly follower: FollowerRole;
  /** Called when this broker begins to lead in a new epoch. */
  onLeaderEpoch: () => void = ignore;
  /** Called when `isIdle` may have become false. */
  onBusy: () => void = ignore;
  /** What the bucket has of the partition, as far as this broker knows. */
  tierPointer: () => TierPointer | undefined = () => undefined;
  /** The first leader epoch under the present name of the topic. */
  namedFrom = 0;
  readonly #self: NodeId;
  readonly #confirm: (partition: Partition) => Promise<boolean>;
  readonly #waiters: PartitionWaiters = {
    flushed: new OffsetWaiters(),
    highWatermark: new OffsetWaiters(),
    lastStable: new OffsetWaiters(),
    logStart: new OffsetWaiters(),
    handedOver: undefined,
  };
  /** Made on demand, as most partitions never have one. */
  #startWatchers: Set<OffsetWaiter> | undefined;
  #leader: LeaderRole | null = null;
  /** The response while this broker does not lead. */
  #notLedError: ProtocolError = Errors.NOT_LEADER_OR_FOLLOWER;
  /** A leadership that begins when the pending truncations are done. */
  #granted: Leadership | null = null;

  /** @param confirm see `Confirmations` */
  constructor(log: Log, self: NodeId, confirm: (partition: Partition) => Promise<boolean>) {
    this.#confirm = confirm;
    this.topicPartition = log.topicPartition;
    this.topicId = log.topicId;
    this.topicIdBytes = Buffer.from(log.topicId, 'base64url');
    this.isDeleted = isHiddenName(log.topicPartition.topic);
    this.log = log;
    this.#self = self;
    this.follower = new FollowerRole(this, this.#waiters, () => {
      const granted = this.#granted;
      this.#granted = null;
      if (granted !== null) this.lead(granted);
    });
    log.onFlushed = () => {
      this.#advance();
      this.follower.onProgress();
    };
    log.onStartRaised = () => {
      this.#advance();
      this.follower.onProgress();
      this.#leader?.offsetsMoved();
      for (const watcher of [...(this.#startWatchers ?? [])]) watcher.settle(null);
    };
    log.mayDropTombstones = (endOffset) => this.#leader?.mayDropTombstones(endOffset) ?? true;
  }

  /** Null while this broker does not lead. */
  get leader(): LeaderRole | null {
    return this.#leader;
  }

  get isLed(): boolean {
    return this.#leader !== null;
  }

  get remoteBytes(): number {
    return this.tierPointer()?.bytes ?? 0;
  }

  /** A lower bound for the size of all records, as some are both on the disk and in the bucket. */
  get totalBytes(): number {
    return Math.max(this.log.sizeInBytes, this.remoteBytes);
  }

  /** Whether the bucket has records that the log lacks, as it may after an unclean election. */
  get isBehindBucket(): boolean {
    const pointer = this.tierPointer();
    return pointer !== undefined && !reaches(this.log, pointer);
  }

  /** Whether it leads as soon as a truncation has restarted its log at the end of the bucket. */
  get mustResumeAtBucket(): boolean {
    return this.#granted !== null && !this.follower.isTruncating;
  }

  /** The in-sync set and the progress of the followers; null while this broker does not lead. */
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

  /** The leader epoch in which either role serves readers; null while neither does. */
  get readableEpoch(): LeaderEpoch | null {
    return this.#leader?.leaderEpoch ?? this.follower.readableEpoch;
  }

  /** See `LeaderRole.knowsSafeRecords`. False while this broker does not lead. */
  get knowsSafeRecords(): boolean {
    return this.#leader?.knowsSafeRecords ?? false;
  }

  /**
   * Exclusive: every record below it is safe for good. It falls only when the log is truncated
   * below it.
   */
  get highWatermark(): Offset {
    return this.log.highWatermark;
  }

  /** Exclusive: no record below it belongs to an open transaction. */
  get lastStableOffset(): Offset {
    return this.log.lastStableOffset;
  }

  get offsets(): PartitionOffsets {
    const { highWatermark, lastStableOffset, log } = this;
    return { highWatermark, lastStableOffset, logStartOffset: log.logStartOffset };
  }

  /** Whether no request can time out, and no follower can leave or join the ISR as time passes. */
  get isIdle(): boolean {
    const { flushed, highWatermark, lastStable, logStart } = this.#waiters;
    if (this.inSync?.isComplete(this.log.logEndOffset) === false || this.isHandingOver)
      return false;
    return ![flushed, highWatermark, lastStable, logStart].some(({ hasDeadline }) => hasDeadline);
  }

  /** Whether producers of an ended leadership still wait. See `handOver`. */
  get isHandingOver(): boolean {
    return (this.#waiters.handedOver?.size ?? 0) > 0;
  }

  /** Exclusive: where reads of that isolation level end. */
  readableEnd(isolation: Isolation): Offset {
    return isolation === 'read_committed' ? this.lastStableOffset : this.highWatermark;
  }

  /** Whether a record was appended before its topic was undeleted under another name. */
  predatesName(offset: Offset): boolean {
    if (this.namedFrom === 0) return false;
    const first = this.log.leaderEpochs.entries.find(({ epoch }) => epoch >= this.namedFrom);
    return first === undefined || offset < first.startOffset;
  }

  /** Starts to lead in an epoch, or takes in a change of the replicas within it. */
  lead(leadership: Leadership): void {
    if (this.log.corruption !== null) {
      // The log looks empty. Followers would truncate theirs to match, and groups would lose their
      // offsets.
      this.resign(Errors.KAFKA_STORAGE_ERROR);
      return;
    }
    if (this.follower.isTruncating || this.isBehindBucket) {
      // The end of the log is not known until the truncation is done. And a log that is behind
      // would give offsets of uploaded records to others.
      this.resign(Errors.LEADER_NOT_AVAILABLE);
      this.#granted = leadership;
      return;
    }
    const before = this.#leader;
    if (leadership.leaderEpoch < this.leaderEpoch) return; // a change that was overtaken
    if (leadership.leaderEpoch > this.leaderEpoch) {
      this.#leader = new LeaderRole(this.#self, leadership, this.log, this.#waiters);
      before?.end(Errors.FENCED_LEADER_EPOCH);
      this.onLeaderEpoch();
    } else {
      before!.changeReplicas(leadership);
    }
    this.onBusy();
    this.#advance();
  }

  /** Stops leading and serving, and fails all waiters with `error`. The log stays as it is. */
  resign(error: ProtocolError): void {
    this.#endRole(error);
    this.#waiters.handedOver?.failAll(error);
  }

  /** Like `resign`, but producers wait a moment for what the replica learns as a follower. */
  handOver(nowMs: number): void {
    const waiters = this.#waiters;
    for (const waiter of [
      ...waiters.flushed.takeLasting(),
      ...waiters.highWatermark.takeLasting(),
    ]) {
      waiters.handedOver ??= new HandedOverWrites(this.log);
      waiters.handedOver.add(waiter, nowMs);
    }
    this.#endRole(Errors.NOT_LEADER_OR_FOLLOWER);
    this.onBusy();
  }

  /** Resolves when `isHandingOver` has ended. */
  async whenHandedOver(): Promise<void> {
    await this.#waiters.handedOver?.whenSettled();
  }

  /**
   * Appends batches under the current leader epoch. They are not safe before `whenSafe` says so.
   * The log takes over `records` and writes the base offset and epoch into them.
   */
  append(
    records: Uint8Array,
    origin: AppendOrigin,
    acks: RequiredAcks = 'all',
    content?: Uint8Array,
  ): AppendOutcome {
    this.onBusy();
    return this.#leader?.append(records, origin, acks, content) ?? this.refused();
  }

  /**
   * Reads whole batches from `from` up to `readableEnd`. The next read begins at `nextOffset`,
   * which may lie beyond `from` even if no bytes came. A reader is at the end only if `nextOffset`
   * has not moved. A `from` outside the log is OFFSET_OUT_OF_RANGE. Rejects only for an unexpected
   * error.
   */
  read(from: Offset, options: ReadOptions): LogReadOutcome | Promise<LogReadOutcome> {
    this.follower.hasReaders = this.#leader === null;
    const isBeyond = from > this.log.logEndOffset && this.readableEpoch !== null;
    const isCurrent = !isBeyond || this.isCurrent();
    if (isCurrent === true) return this.#readIsolated(from, options);
    return isCurrent.then((is) => (is ? this.#readIsolated(from, options) : UNCONFIRMED));
  }

  /** Reads up to the end of the log: records become safe only after the followers have them. */
  readForFollower(from: Offset, maxBytes: number): LogReadOutcome | Promise<LogReadOutcome> {
    // The bucket lacks aborted batches, from which a follower derives the state of producers.
    return this.#read(from, maxBytes, this.log.logEndOffset, 'local');
  }

  /**
   * Whether this replica has every record that was safe before the call. Only then may it say that
   * an offset does not exist, because a reader gives up its position after that response.
   */
  isCurrent(): true | Promise<boolean> {
    if (this.#leader === null) return this.#confirm(this);
    if (!this.knowsSafeRecords) return Promise.resolve(false);
    return this.#leader.inSync.sets.replicas.length === 1 || this.#confirm(this);
  }

  /** Whether this broker leads, and no other has committed a record before the call. */
  async isConfirmedLeader(): Promise<boolean> {
    const leader = this.#leader;
    // A follower can be current, too, so the role must be the same afterwards.
    return leader !== null && (await this.isCurrent()) && this.#leader === leader;
  }

  /**
   * Settles `waiter` when all below its offset is as safe as `acks` asks. It fails at once if this
   * broker does not lead, as nothing would ever settle it. A duplicate batch waits here for its
   * original.
   */
  whenSafe(acks: RequiredAcks, waiter: OffsetWaiter): void {
    if (this.#leader === null) {
      waiter.settle(this.#notLedError);
      return;
    }
    this.onBusy();
    const reached = acks === 'all' ? this.highWatermark : this.log.flushedOffset;
    if (reached >= waiter.offset) waiter.settle(null);
    else if (acks === 'all') this.#waiters.highWatermark.add(waiter);
    else this.#waiters.flushed.add(waiter);
  }

  /** Settles `waiter` when `readableEnd` reaches its offset, or readers are no longer served. */
  whenReadable(waiter: OffsetWaiter, isolation: Isolation): void {
    if (waiter.deadlineMs < Number.POSITIVE_INFINITY) this.onBusy();
    if (this.readableEpoch === null) waiter.settle(this.#notLedError);
    else if (this.readableEnd(isolation) >= waiter.offset) waiter.settle(null);
    else if (isolation === 'read_committed') this.#waiters.lastStable.add(waiter);
    else this.#waiters.highWatermark.add(waiter);
  }

  /**
   * Settles `waiter` when every replica that may lead next has deleted the records before its
   * offset.
   */
  whenStarted(waiter: OffsetWaiter): void {
    if (this.#leader === null) {
      waiter.settle(this.#notLedError);
      return;
    }
    this.#waiters.logStart.add(waiter);
    this.onBusy();
    this.#advance();
  }

  /**
   * Calls `listener` once, when one of `offsets` moves or readers are no longer served. The
   * returned function cancels that.
   */
  whenChanged(listener: OffsetWaiter['settle']): () => void {
    const cancel = (): void => {
      this.stopWaiting(waiter);
      this.#startWatchers!.delete(waiter);
    };
    const waiter: OffsetWaiter = {
      // The last stable offset moves only with one of the other two.
      offset: offsetAfter(this.highWatermark, 1),
      deadlineMs: Number.POSITIVE_INFINITY,
      settle: (error) => {
        if (!this.#startWatchers!.has(waiter)) return;
        cancel();
        listener(error);
      },
    };
    this.#startWatchers ??= new Set();
    this.#startWatchers.add(waiter);
    this.whenReadable(waiter, 'read_uncommitted');
    return cancel;
  }

  /** Forgets a reader that no longer waits. */
  stopWaiting(waiter: OffsetWaiter): void {
    this.#waiters.highWatermark.remove(waiter);
    this.#waiters.lastStable.remove(waiter);
  }

  /** Fails the waiters whose deadline has passed. */
  expire(nowMs: number): void {
    this.#waiters.flushed.expire(nowMs, Errors.REQUEST_TIMED_OUT);
    this.#waiters.highWatermark.expire(nowMs, Errors.REQUEST_TIMED_OUT);
    this.#waiters.lastStable.expire(nowMs, Errors.REQUEST_TIMED_OUT);
    this.#waiters.logStart.expire(nowMs, Errors.REQUEST_TIMED_OUT);
    this.#waiters.handedOver?.expire(nowMs);
  }

  /** Tells `subscription` what is new, until it unsubscribes or the leadership ends. */
  subscribe(subscription: Subscription): void {
    this.#leader?.subscriptions.add(subscription);
  }

  unsubscribe(subscription: Subscription): void {
    this.#leader?.subscriptions.delete(subscription);
  }

  /** The response to a request that the current role cannot serve. */
  refused(): Refused {
    return { ok: false, error: this.#notLedError, detail: this.#notLedError.message };
  }

  #endRole(error: ProtocolError): void {
    const leader = this.#leader;
    this.#leader = null;
    this.follower.endEpoch();
    this.#granted = null;
    this.#notLedError = error;
    this.#waiters.flushed.failAll(error);
    this.#waiters.highWatermark.failAll(error);
    this.#waiters.lastStable.failAll(error);
    this.#waiters.logStart.failAll(error);
    leader?.end(error);
  }

  #readIsolated(
    from: Offset,
    { purpose, maxBytes, isolation, keepsAborted }: ReadOptions,
  ): LogReadOutcome | Promise<LogReadOutcome> {
    const filters = isolation === 'read_committed' && keepsAborted !== true;
    const aborted = filters ? this.log.abortedBatches : undefined;
    const outcome = this.#read(from, maxBytes, this.readableEnd(isolation), purpose);
    if (aborted === undefined) return outcome;
    const filter = (read: LogReadOutcome) => (read.ok ? aborted.leaveOut(read, from) : read);
    return outcome instanceof Promise ? outcome.then(filter) : filter(outcome);
  }

  #read(
    from: Offset,
    maxBytes: number,
    endOffset: Offset,
    purpose: ReadPurpose,
  ): LogReadOutcome | Promise<LogReadOutcome> {
    if (this.readableEpoch === null) return this.refused();
    const outcome = this.log.read(from, maxBytes, endOffset, purpose);
    if (!(outcome instanceof Promise)) return this.#redirectIfDamaged(outcome);
    const { lastTruncation } = this.follower;
    // Meanwhile the role may end, and the log may be truncated or deleted. Neither the batches nor
    // an error count then.
    const isStale = (): boolean =>
      this.readableEpoch === null || this.follower.lastTruncation !== lastTruncation;
    return outcome.then(
      (read) => {
        if (!isStale()) return this.#redirectIfDamaged(read);
        if (read.ok) read.release?.();
        return this.refused();
      },
      (error: unknown) => {
        if (isStale()) return this.refused();
        throw error;
      },
    );
  }

  /**
   * Another replica may have the damaged records. It will lead as soon as the controller hears of
   * the damage.
   */
  #redirectIfDamaged(read: LogReadOutcome): LogReadOutcome {
    if (read.ok || read.error !== Errors.CORRUPT_MESSAGE) return read;
    const hasOthers = this.#leader?.inSync.hasOthers ?? true;
    return hasOthers ? { ...read, error: Errors.NOT_LEADER_OR_FOLLOWER } : read;
  }

  #advance(): void {
    this.#waiters.flushed.release(this.log.flushedOffset);
    this.#leader?.advance();
  }
}
