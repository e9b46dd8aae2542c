import { assert } from '../../base/model/assert.ts';
import type { LeaderEpoch } from '../../base/model/ids.ts';
import { isVoter, type Member, memberOf, sameMember } from './configuration.ts';
import type { IgnoreReason, RaftEffect } from './effects.ts';
import type { HardState, SnapshotMeta, StoredState } from './entry.ts';
import { MAX_EPOCH, type RaftMessage } from './messages.ts';
import { PendingWrites } from './pending-writes.ts';
import type { RaftConfig } from './raft-config.ts';
import { RaftLog } from './raft-log.ts';

/** The state that a node has in every role, and the effects that the current call has produced. */
export class NodeContext {
  readonly self: Member;
  readonly config: RaftConfig;
  readonly log: RaftLog;
  readonly writes: PendingWrites;
  readonly #random: () => number;
  #hardState: HardState;
  /** The highest index that this node knows to be committed; `<= log.last.index`, never falls. */
  #commitIndex: number;
  /** The last entry handed to the state machine, which is committed and durable. */
  #handedIndex: number;
  #effects: RaftEffect[] = [];
  /** How many of the next rounds of votes or pre-votes get a short timeout. */
  hurriedRounds = 0;
  /** For how many more ticks this node counts as overloaded. See `RaftNode.tick`. */
  overloadedTicks = 0;
  /** See `RaftNode.tick`. */
  timeoutFactor = 1;

  constructor(self: Member, config: RaftConfig, stored: StoredState, random: () => number) {
    this.self = self;
    this.config = config;
    this.log = new RaftLog(stored.snapshot, stored.entries, config.nextChecksum);
    this.writes = new PendingWrites(this.log.last.index);
    this.#random = random;
    this.#hardState = stored.hardState;
    assert(this.log.last.epoch <= stored.hardState.epoch, 'the hard state is not behind the log');
    // A snapshot covers only committed entries. The node learns again what else is committed.
    this.#commitIndex = this.log.base.index;
    this.#handedIndex = this.log.base.index;
  }

  get epoch(): LeaderEpoch {
    return this.#hardState.epoch;
  }

  get votedFor(): Member | null {
    return this.#hardState.votedFor;
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  get handedIndex(): number {
    return this.#handedIndex;
  }

  /** A random election timeout, from the shortest up to twice that (paper 5.2). */
  drawElectionTicks(): number {
    const { electionTicks } = this.config;
    return electionTicks + Math.floor(this.#random() * electionTicks);
  }

  /**
   * A random wait of at most a third of the shortest election timeout, so that not all nodes
   * campaign at once.
   */
  drawShortTicks(): number {
    return 1 + Math.floor((this.#random() * this.config.electionTicks) / 3);
  }

  /** The timeout of one round of votes or pre-votes. */
  drawRoundTicks(): number {
    if (this.hurriedRounds === 0) return this.drawElectionTicks();
    this.hurriedRounds--;
    return this.config.heartbeatTicks + this.drawShortTicks();
  }

  /** True if this node is the only member. Learners count, as a leader sends them its entries. */
  get isAlone(): boolean {
    const { voters, learners } = this.log.configuration;
    return voters.length + learners.length === 1 && isVoter(this.log.configuration, this.self);
  }

  /**
   * True if the members know this node's id with another directory. This node has then lost its
   * record of earlier votes.
   */
  get isImpostor(): boolean {
    const known = memberOf(this.log.configuration, this.self.id);
    return known !== undefined && !sameMember(known, this.self);
  }

  /**
   * True for a voter. Also true for a voter whose removal is in its log but not known to be
   * committed: the others may need it to elect a leader at all (thesis 4.2.2 and its figure 4.6).
   */
  get mayCampaign(): boolean {
    const { log, self } = this;
    if (this.epoch === MAX_EPOCH) return false;
    if (isVoter(log.configuration, self)) return true;
    const isOpen = log.configurationIndex > this.#commitIndex;
    return isOpen && isVoter(log.previousConfiguration, self);
  }

  push(effect: RaftEffect): void {
    this.#effects.push(effect);
  }

  send(to: Member, message: RaftMessage): void {
    this.push({ kind: 'send', to, message });
  }

  /**
   * Sends a response that others rely on. The response leaves when everything this node has written
   * so far is durable, and is dropped if the epoch has ended by then.
   */
  sendWhenPersisted(to: Member, message: RaftMessage): void {
    const { epoch } = this;
    this.writes.whenPersisted(() => {
      if (this.epoch === epoch) this.send(to, message);
    });
  }

  ignore(from: Member, reason: IgnoreReason): void {
    this.push({ kind: 'ignored', from, reason });
  }

  /** An epoch never falls, and a vote is never taken back. */
  setHardState(epoch: LeaderEpoch, votedFor: Member | null): void {
    const before = this.#hardState;
    if (epoch === before.epoch && votedFor === before.votedFor) return;
    const isNewEpoch = epoch > before.epoch;
    assert(isNewEpoch || epoch === before.epoch, 'the epoch of a node does not fall');
    assert(isNewEpoch || before.votedFor === null, 'a node votes once an epoch');
    this.#hardState = { epoch, votedFor };
    this.writes.hardState(this.#hardState);
  }

  /** Marks everything up to `index` as committed. A lower index than before changes nothing. */
  commitTo(index: number): void {
    if (index <= this.#commitIndex) return;
    assert(index <= this.log.last.index, 'what is committed is in the log');
    this.#commitIndex = index;
  }

  /** Hands the entries that are committed and durable to the state machine. */
  handOver(): void {
    const through = Math.min(this.#commitIndex, this.writes.persistedIndex);
    if (through <= this.#handedIndex) return;
    const entries = this.log.range(this.#handedIndex + 1, through);
    this.#handedIndex = through;
    this.push({ kind: 'apply', entries });
  }

  /** Replaces the log with the snapshot. The state machine loads it once it is durable. */
  install(snapshot: SnapshotMeta): void {
    this.log.restore(snapshot);
    this.writes.replaceAll(this.#handedIndex);
    this.#commitIndex = snapshot.last.index;
    this.writes.whenPersisted(() => {
      // A newer snapshot may have replaced this one before it was loaded.
      if (this.log.snapshot !== snapshot) return;
      this.#handedIndex = snapshot.last.index;
      this.push({ kind: 'restore', snapshot });
    });
  }

  /** Ends a call and returns the effects that it has produced. */
  takeEffects(): readonly RaftEffect[] {
    this.handOver();
    const batch = this.writes.flush(this.log.last.index);
    if (batch !== null) this.push(batch);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}
