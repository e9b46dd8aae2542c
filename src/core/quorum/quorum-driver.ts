import { nextTurn } from '../../base/env/abortable.ts';
import type { PauseStats } from '../../base/env/pause-watch.ts';
import type { Clock, Random, Timers } from '../../base/env/ports.ts';
import { assert } from '../../base/model/assert.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { LeaderEpoch } from '../../base/model/ids.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Member, MembershipChange } from '../raft/configuration.ts';
import type { Outcome, RaftEffect, RefusalReason, RoleName } from '../raft/effects.ts';
import type { Entry, NextChecksum, Position, SnapshotMeta } from '../raft/entry.ts';
import type { RaftMessage } from '../raft/messages.ts';
import type { RaftConfig } from '../raft/raft-config.ts';
import { RaftNode, type RaftStatus } from '../raft/raft-node.ts';
import { ApplyQueue } from './apply-queue.ts';
import { IndexWaiters } from './index-waiters.ts';
import { collectInSlices } from './peers/collect-in-slices.ts';
import { snapshotChunks } from './peers/snapshot-chunks.ts';
import { IncomingSnapshot } from './peers/snapshot-stream.ts';
import { cannotStore, outcomeUnknownError, refusal } from './quorum-errors.ts';
import type { RaftStorage, StartState } from './storage/raft-storage.ts';
import { groupWrites, type WaitingWrite } from './storage/write-groups.ts';
import { Ticker } from './ticker.ts';

/**
 * A snapshot also replaces the new entries when they have this many bytes, as in Kafka. An entry
 * may change thousands of partitions, and each node holds the entries in memory.
 */
const SNAPSHOT_INTERVAL_BYTES = 20 * 1024 * 1024;

/**
 * Carries messages to the other members. It may lose, delay, repeat and reorder them, and never
 * calls back before `send` returns.
 */
export interface PeerNetwork {
  send(to: Member, message: RaftMessage): void;
  /** The process of this member has contradicted what is committed here, and must not be heard. */
  expel?(member: Member): void;
}

/** The running checksum of the log. A snapshot keeps it as its last record. */
export interface LogChecksums {
  readonly after: NextChecksum;
  toRecord(checksum: number): Uint8Array;
  /** Undefined for any other record. */
  fromRecord(record: Uint8Array): number | undefined;
}

/**
 * The state machine that the log is replayed into. All calls are synchronous, and an exception is
 * final.
 */
export interface StateMachine {
  readonly checksums?: LogChecksums;
  /** Applies committed entries, in order and each once in the life of the process. */
  apply(entries: readonly Entry[]): void;
  /** Replaces the whole state with this one. */
  restore(snapshot: SnapshotMeta, records: readonly Uint8Array[]): void;
  /** Whether a snapshot from a leader cannot have come from the present state. */
  hasDiverged?(snapshot: SnapshotMeta, records: readonly Uint8Array[]): boolean;
  /** The role, epoch or leader has changed. A leader may append from here on. */
  onRoleChange(role: RoleName, epoch: LeaderEpoch, leader: Member | null): void;
}

/** A state that can be stored as records. */
export interface SnapshotSource {
  /** The state has applied every entry below this position. */
  readonly position: number;
  /** The records do not depend on when they are taken. */
  records(): Iterable<Uint8Array>;
}

export interface DriverOptions {
  readonly self: Member;
  readonly raft: RaftConfig;
  readonly tickMs: number;
  readonly pauseStats?: PauseStats | undefined;
  /** After this many new entries, a snapshot replaces them. */
  readonly snapshotIntervalEntries: number;
  /** Storing or applying failed, and the process has to end. Called once. */
  onFatal(error: unknown): void;
}

export interface DriverDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly storage: RaftStorage;
  readonly network: PeerNetwork;
  readonly machine: StateMachine;
}

interface DueSnapshot {
  readonly meta: SnapshotMeta;
  readonly chunks: readonly Uint8Array[];
}

interface Read {
  resolve(index: number): void;
  reject(error: Error): void;
}

/**
 * Runs a `RaftNode`: passes it time and messages, and carries out its effects in order. Writes are
 * collected and go to the disk as one batch; all other effects are carried out at once.
 */
export class QuorumDriver {
  readonly #options: DriverOptions;
  readonly #deps: DriverDeps;
  readonly #node: RaftNode;
  readonly #start: StartState;
  readonly #applying: ApplyQueue;
  readonly #ticker: Ticker;
  readonly #incoming = new IncomingSnapshot();
  /** Snapshots from a leader that the state machine has not loaded yet, by their last index. */
  readonly #arrived = new Map<number, readonly Uint8Array[]>();
  readonly #waiters = new IndexWaiters();
  readonly #reads = new Map<number, Read>();
  #readCount = 0;
  #transfer: ((outcome: TransferOutcome) => void) | null = null;
  #effects: RaftEffect[] = [];
  #isPerforming = false;
  #writes: WaitingWrite[] = [];
  /** Not null while a write is on its way to the disk. */
  #storing: Promise<void> | null = null;
  #snapshotSource: (() => SnapshotSource) | undefined;
  #dueSnapshot: DueSnapshot | null = null;
  #isMakingSnapshot = false;
  /** Last index of the newest snapshot, whether made here or received, stored or not. */
  #snapshotIndex: number;
  /** The applied bytes when this node last began a snapshot. */
  #snapshotBytes = 0;
  /** The error for every request after the driver has stopped. */
  #stoppedBy: ApiError | null = null;
  /** Copies of fields in `status`, which is rebuilt on each call. */
  #role: RoleName = 'follower';
  #leader: Member | null = null;
  /** The disk has failed or was released, so the driver does nothing any more. */
  #isOver = false;

  constructor(options: DriverOptions, start: StartState, deps: DriverDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#start = start;
    const { random, timers, machine } = deps;
    this.#node = new RaftNode(
      options.self,
      { ...options.raft, nextChecksum: machine.checksums?.after },
      withChecksum(start, machine.checksums),
      () => random.uint32() / 2 ** 32,
    );
    this.#snapshotIndex = start.snapshot?.last.index ?? 0;
    this.#applying = new ApplyQueue(this.#snapshotIndex, timers, machine, {
      onApplied: (index) => this.#applied(index),
      onError: (error) => this.#fail(error),
    });
    this.#ticker = new Ticker(options.tickMs, deps, {
      ticksAtOnce: () => (this.#stoppedBy === null ? this.#node.ticksAtOnce : 0),
      tick: (isLate) => {
        if (this.#stoppedBy === null)
          this.#perform(this.#node.tick(isLate, options.pauseStats?.factor));
      },
    });
  }

  get status(): RaftStatus {
    return this.#node.status;
  }

  /** See `RaftNode.isFollowed`. */
  get isFollowed(): boolean {
    return this.#stoppedBy === null && this.#node.isFollowed;
  }

  get lastIndex(): number {
    return this.#node.lastIndex;
  }

  entryAt(index: number): Entry | undefined {
    return this.#node.entryAt(index);
  }

  /** The state machine has applied everything up to here. */
  get appliedIndex(): number {
    return this.#applying.appliedIndex;
  }

  /** Must be called once, before everything else. */
  start(): void {
    const { snapshot, records } = this.#start;
    if (snapshot !== null && snapshot.last.index > 0) {
      this.#deps.machine.restore(snapshot, records);
    }
    this.#run((node) => node.start());
  }

  /** See `RaftNode.hurry`. */
  hurry(): void {
    this.#run((node) => node.hurry());
  }

  /** From now on the driver makes snapshots from `source`. */
  provideSnapshots(source: () => SnapshotSource): void {
    this.#snapshotSource = source;
  }

  /** A message has arrived. The network guarantees its sender and its addressee. */
  received(from: Member, to: Member, message: RaftMessage): void {
    if (this.#stoppedBy !== null) return;
    if (message.kind === 'snapshot-chunk' && !this.#incoming.accepts(message)) {
      this.#deps.logger.warn({ from: from.id }, 'a snapshot of the metadata came damaged');
      return;
    }
    const whole = message.kind === 'snapshot-chunk' ? this.#incoming.whole : null;
    if (whole !== null && this.#deps.machine.hasDiverged?.(whole.meta, whole.records)) {
      this.#deps.network.expel?.(from);
      return;
    }
    this.#run((node) => node.step(from, to, message));
  }

  /** The network reports that messages to this peer may be lost. */
  unreachable(peer: Member): void {
    this.#run((node) => node.unreachable(peer));
  }

  /** The network reports that messages reach this peer again. */
  reachable(peer: Member): void {
    this.#run((node) => node.reachable(peer));
  }

  /** The process of this peer has ended. */
  gone(peer: Member): void {
    this.#run((node) => node.gone(peer));
  }

  /**
   * Appends a command. It is committed when `committed` resolves for its index.
   *
   * @throws ApiError NOT_CONTROLLER or BROKER_OVERLOADED; nothing was appended
   */
  propose(command: Uint8Array): Position {
    const outcome = this.#ask((node) => node.propose([command]));
    if (outcome.refused !== null) throw refusal(outcome.refused, outcome.leader);
    return outcome.last;
  }

  /**
   * Resolves when everything up to this index is committed and applied; the index must be one that
   * this leader has appended. Rejects with REQUEST_TIMED_OUT when this node will not learn the
   * outcome.
   */
  committed(index: number): Promise<void> {
    if (index <= this.appliedIndex) return Promise.resolve();
    if (this.#stoppedBy !== null) return Promise.reject(outcomeUnknownError(this.#stoppedBy));
    if (this.#role !== 'leader') return Promise.reject(outcomeUnknownError());
    return this.#waiters.wait(index);
  }

  /**
   * Resolves with an index when the state machine has applied it. The state may then answer any
   * request that came before this call.
   */
  read(): Promise<number> {
    return new Promise((resolve, reject) => {
      const requestId = ++this.#readCount;
      this.#reads.set(requestId, { resolve, reject });
      const outcome = this.#ask((node) => node.read(requestId));
      if (outcome.refused === null) return;
      this.#reads.delete(requestId);
      reject(refusal(outcome.refused, outcome.leader));
    });
  }

  /**
   * Resolves with `null` when the change is committed, or with the reason why nothing was changed.
   * Rejects like `committed`.
   */
  async changeMembership(change: MembershipChange): Promise<RefusalReason | null> {
    const outcome = this.#ask((node) => node.changeMembership(change));
    if (outcome.refused !== null) return outcome.refused;
    await this.committed(outcome.last.index);
    return null;
  }

  /** Resolves with `null` when this node no longer leads, or with the reason why it still does. */
  transferLeadership(to: Member): Promise<TransferOutcome> {
    return new Promise((resolve) => {
      const before = this.#transfer;
      this.#transfer = resolve;
      const outcome = this.#ask((node) => node.transferLeadership(to));
      if (outcome.refused === null) return;
      this.#transfer = before;
      resolve(outcome.refused);
    });
  }

  /** Stores and applies what is pending, refuses new requests, and releases the data directory. */
  async close(): Promise<void> {
    this.#stoppedBy ??= new ApiError(Errors.NOT_CONTROLLER, 'the controller has stopped');
    this.#ticker.cancel();
    while (this.#storing !== null || this.#applying.isBusy) {
      await (this.#storing ?? nextTurn(this.#deps.timers));
    }
    this.#isOver = true;
    this.#failAll(this.#stoppedBy);
    await this.#deps.storage.close();
  }

  #ask(request: (node: RaftNode) => Outcome): Outcome {
    if (this.#stoppedBy !== null) throw this.#stoppedBy;
    this.#ticker.catchUp();
    const outcome = request(this.#node);
    if (outcome.refused === null) this.#perform(outcome.effects);
    this.#ticker.plan();
    return outcome;
  }

  #run(call: (node: RaftNode) => readonly RaftEffect[]): void {
    if (this.#isOver) return;
    this.#ticker.catchUp();
    this.#perform(call(this.#node));
    this.#ticker.plan();
  }

  /** Effects that arise while others are carried out are queued behind them. */
  #perform(effects: readonly RaftEffect[]): void {
    this.#effects.push(...effects);
    if (this.#isPerforming) return;
    this.#isPerforming = true;
    try {
      while (this.#effects.length > 0) {
        const due = this.#effects;
        this.#effects = [];
        for (const effect of due) this.#performOne(effect);
      }
    } finally {
      this.#isPerforming = false;
    }
  }

  #performOne(effect: RaftEffect): void {
    switch (effect.kind) {
      case 'persist':
        this.#persist(effect);
        return;
      case 'send':
        this.#deps.network.send(effect.to, effect.message);
        return;
      case 'apply':
        this.#applying.add(effect.entries);
        return;
      case 'restore':
        this.#restore(effect.snapshot);
        return;
      case 'load-chunk':
        void this.#load(effect);
        return;
      case 'read-ready':
        this.#readReady(effect.requestId, effect.index);
        return;
      case 'read-failed':
        this.#readFailed(effect.requestId, refusal('not-leader', this.#leader));
        return;
      case 'became':
        this.#onRoleChange(effect);
        return;
      case 'transfer-given-up':
        this.#endTransfer('given-up');
        return;
      case 'ignored':
        if (effect.reason === 'other-history') this.#deps.network.expel?.(effect.from);
        this.#deps.logger.debug(
          { from: effect.from.id, reason: effect.reason },
          'a message of the metadata quorum was passed over',
        );
        return;
      case 'forget':
        // Saving a snapshot has already deleted its entries from the disk; Raft keeps some of them
        // in memory only.
        return;
    }
  }

  #persist(effect: Extract<RaftEffect, { kind: 'persist' }>): void {
    const { sequence, hardState, truncateFrom, entries, chunk } = effect;
    const snapshot = chunk === null ? null : this.#incoming.add(chunk);
    assert(
      chunk?.isLast !== true || snapshot !== null,
      'the last piece of a snapshot was looked at',
    );
    if (snapshot !== null) {
      this.#snapshotIndex = snapshot.meta.last.index;
      this.#arrived.set(this.#snapshotIndex, snapshot.records);
    }
    this.#writes.push({ sequence, hardState, truncateFrom, entries, snapshot });
    this.#storing ??= this.#storeNextTurn();
  }

  async #storeNextTurn(): Promise<void> {
    await nextTurn(this.#deps.timers);
    try {
      while (this.#writes.length > 0 || this.#dueSnapshot !== null) {
        if (this.#isOver) return;
        if (this.#dueSnapshot !== null) await this.#saveSnapshot(this.#dueSnapshot);
        else await this.#storeGroup();
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      // There was no await since the loop found nothing to write, so nothing can have come in
      // between.
      this.#storing = null;
    }
  }

  async #storeGroup(): Promise<void> {
    const { count, batch } = groupWrites(this.#writes);
    const last = this.#writes.splice(0, count).at(-1)!;
    if (batch !== null) await this.#deps.storage.write(batch);
    // The node may be in another epoch by now. It decides what this write still proves.
    this.#run((node) => node.persisted(last.sequence));
  }

  #restore(snapshot: SnapshotMeta): void {
    const { index } = snapshot.last;
    const records = this.#arrived.get(index);
    assert(records !== undefined, 'a snapshot is restored that has come');
    for (const each of this.#arrived.keys()) if (each <= index) this.#arrived.delete(each);
    this.#applying.restore(snapshot, records);
  }

  async #load(effect: Extract<RaftEffect, { kind: 'load-chunk' }>): Promise<void> {
    const { to, snapshot, offset, bytesMax } = effect;
    const snapshotIndex = snapshot.last.index;
    try {
      const piece = await this.#deps.storage.readPiece(snapshotIndex, offset, bytesMax);
      const { bytes, isLast } = piece ?? { bytes: null, isLast: false };
      this.#run((node) => node.chunkLoaded({ to, snapshotIndex, offset, bytes, isLast }));
    } catch (error) {
      this.#fail(error);
    }
  }

  #applied(index: number): void {
    this.#node.applied(index);
    this.#waiters.reached(index);
    this.#snapshotIfDue();
  }

  #snapshotIfDue(): void {
    const source = this.#snapshotSource?.();
    if (source === undefined || this.#isMakingSnapshot) return;
    const index = source.position - 1;
    const { appliedBytes } = this.#applying;
    const isLarge = appliedBytes - this.#snapshotBytes >= SNAPSHOT_INTERVAL_BYTES;
    if (index - this.#snapshotIndex < (isLarge ? 1 : this.#options.snapshotIntervalEntries)) return;
    assert(index <= this.appliedIndex, 'only what is applied goes into a snapshot');
    const meta = this.#node.describeSnapshot(index);
    if (meta === null) return;
    this.#snapshotIndex = index;
    this.#snapshotBytes = appliedBytes;
    void this.#makeSnapshot(meta, source);
  }

  async #makeSnapshot(meta: SnapshotMeta, source: SnapshotSource): Promise<void> {
    this.#isMakingSnapshot = true;
    const isWanted = () => !this.#isOver && this.#snapshotIndex === meta.last.index;
    try {
      const { timers, machine } = this.#deps;
      const { index: lastIndex, epoch, checksum } = meta.last;
      const records = await collectInSlices(source.records(), timers, isWanted);
      if (checksum !== undefined && machine.checksums)
        records?.push(machine.checksums.toRecord(checksum));
      const chunks =
        records &&
        (await collectInSlices(snapshotChunks({ lastIndex, epoch, records }), timers, isWanted));
      if (chunks === undefined) this.#isMakingSnapshot = false;
      else {
        this.#dueSnapshot = { meta, chunks };
        this.#storing ??= this.#storeNextTurn();
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  /**
   * Runs before the waiting writes, as one of them may hold a newer snapshot from the leader, which
   * must not be overwritten.
   */
  async #saveSnapshot({ meta, chunks }: DueSnapshot): Promise<void> {
    const lastIndex = meta.last.index;
    // The leader may have sent a newer snapshot while this one was made.
    const isNewest = lastIndex === this.#snapshotIndex;
    if (isNewest) await this.#deps.storage.saveSnapshot(meta, chunks);
    this.#dueSnapshot = null;
    this.#isMakingSnapshot = false;
    if (!isNewest) return;
    this.#deps.logger.info({ lastIndex }, 'a snapshot of the metadata was stored');
    this.#run((node) => node.compact(meta));
  }

  #readReady(requestId: number, index: number): void {
    const finish = (): void => {
      this.#reads.get(requestId)?.resolve(index);
      this.#reads.delete(requestId);
    };
    if (index <= this.appliedIndex) finish();
    else {
      const failed = () => refusal('not-leader', this.#leader);
      this.#waiters
        .wait(index)
        .then(finish, () => this.#readFailed(requestId, this.#stoppedBy ?? failed()));
    }
  }

  #readFailed(requestId: number, error: Error): void {
    this.#reads.get(requestId)?.reject(error);
    this.#reads.delete(requestId);
  }

  #onRoleChange({ role, epoch, leader }: Extract<RaftEffect, { kind: 'became' }>): void {
    const isNews = role !== this.#role || leader?.id !== this.#leader?.id;
    this.#role = role;
    this.#leader = leader;
    if (role !== 'leader') {
      this.#waiters.fail(outcomeUnknownError());
      this.#endTransfer(null);
    }
    // A voter that finds no majority campaigns again every second; that is logged at debug.
    this.#deps.logger[isNews ? 'info' : 'debug'](
      { role, epoch, leader: leader?.id ?? null },
      'the role in the metadata quorum has changed',
    );
    this.#deps.machine.onRoleChange(role, epoch, leader);
  }

  #endTransfer(outcome: TransferOutcome): void {
    this.#transfer?.(outcome);
    this.#transfer = null;
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stoppedBy = cannotStore(error);
    this.#ticker.cancel();
    this.#writes = [];
    this.#dueSnapshot = null;
    this.#applying.stop();
    this.#failAll(this.#stoppedBy);
    this.#deps.logger.error({ err: error }, 'the metadata could not be stored or applied');
    this.#options.onFatal(error);
  }

  /**
   * Fails all waiting callers, as this node will not learn the outcome, and ends its leadership.
   */
  #failAll(error: ApiError): void {
    this.#waiters.fail(outcomeUnknownError(error));
    for (const requestId of this.#reads.keys()) this.#readFailed(requestId, error);
    this.#endTransfer('given-up');
    if (this.#role !== 'leader') return;
    this.#role = 'follower';
    this.#leader = null;
    this.#deps.machine.onRoleChange('follower', this.#node.status.epoch, null);
  }
}

function withChecksum(start: StartState, checksums: LogChecksums | undefined): StartState {
  const { snapshot, records } = start;
  const checksum = records.length > 0 ? checksums?.fromRecord(records.at(-1)!) : undefined;
  if (snapshot === null || checksum === undefined) return start;
  return { ...start, snapshot: { ...snapshot, last: { ...snapshot.last, checksum } } };
}

/** The result of a leadership transfer: `null` if this node no longer leads. */
export type TransferOutcome = RefusalReason | 'given-up' | null;
