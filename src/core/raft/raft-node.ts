import { assert } from '../../base/model/assert.ts';
import { type LeaderEpoch, leaderEpoch } from '../../base/model/ids.ts';
import { Candidate } from './candidate.ts';
import {
  type Configuration,
  isMember,
  type Member,
  type MembershipChange,
  sameMember,
} from './configuration.ts';
import type { Outcome, RaftEffect, RefusalReason, RoleName } from './effects.ts';
import type { Entry, Position, SnapshotMeta, StoredState } from './entry.ts';
import { Follower } from './follower.ts';
import { Leader } from './leader.ts';
import {
  isFromLeader,
  isWellFormed,
  type LeaderMessage,
  positionsOf,
  type RaftMessage,
  type VoteRequest,
  type VoteResponse,
} from './messages.ts';
import { NodeContext } from './node-context.ts';
import { type RaftConfig, validateRaftConfig } from './raft-config.ts';
import type { LoadedChunk } from './replication.ts';
import type { Role, Transitions } from './role.ts';

/** A node counts as overloaded for this many election timeouts after a late tick. */
const OVERLOADED_TIMEOUTS = 20;

export interface RaftStatus {
  readonly role: RoleName;
  readonly epoch: LeaderEpoch;
  readonly votedFor: Member | null;
  readonly leader: Member | null;
  readonly commitIndex: number;
  /** The last entry handed to the state machine, which may not have applied it yet. */
  readonly handedIndex: number;
  readonly persistedIndex: number;
  /** The entry right before the first one in memory. */
  readonly base: Position;
  readonly last: Position;
  readonly configuration: Configuration;
  readonly configurationIndex: number;
  /** How far each other member is. Empty unless this node leads. */
  readonly followers: readonly FollowerStatus[];
}

export interface FollowerStatus {
  readonly member: Member;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly matchIndex: number;
  readonly nextIndex: number;
  /** The leader has heard from it within an election timeout. */
  readonly isActive: boolean;
}

/**
 * One node of a Raft cluster as a pure state machine (Ongaro and Ousterhout 2014, "the paper";
 * Ongaro's thesis with the correction of 2015). Every call returns at once with the effects that
 * the driver must carry out, in order. No call waits, throws on bad input, or knows the time.
 * Messages that others rely on are held back until `persisted` reports that the state behind them
 * is durable.
 */
export class RaftNode {
  readonly #context: NodeContext;
  readonly #transitions: Transitions;
  #role: Role;
  /** The last entry that the state machine has applied. */
  #appliedIndex: number;

  /**
   * @param self id and directory of this node
   * @param stored the state that was durable when the node last stopped
   * @param random returns a number from 0 up to, but not including, 1
   */
  constructor(self: Member, config: RaftConfig, stored: StoredState, random: () => number) {
    validateRaftConfig(config);
    this.#context = new NodeContext(self, config, stored, random);
    this.#appliedIndex = this.#context.handedIndex;
    this.#transitions = {
      becomeFollower: (epoch, leader) => this.#becomeFollower(epoch, leader),
      becomePreCandidate: () => this.#campaign('pre-candidate', false),
      becomeCandidate: (isTransfer) => this.#becomeCandidate(isTransfer),
      becomeLeader: () => this.#becomeLeader(),
    };
    this.#role = new Follower(null, this.#context, this.#transitions);
  }

  get status(): RaftStatus {
    const { epoch, votedFor, commitIndex, handedIndex, log, writes } = this.#context;
    const role = this.#role;
    const progresses = role instanceof Leader ? [...role.replication.all] : [];
    return {
      role: role.name,
      epoch,
      votedFor,
      leader: role.leader,
      commitIndex,
      handedIndex,
      persistedIndex: writes.persistedIndex,
      base: log.base,
      last: log.last,
      configuration: log.configuration,
      configurationIndex: log.configurationIndex,
      followers: progresses.map(({ member, state, matchIndex, nextIndex, silentTicks }) => ({
        member,
        state,
        matchIndex,
        nextIndex,
        isActive: silentTicks <= this.#context.config.electionTicks,
      })),
    };
  }

  /** Index of the last entry in the log, durable or not. */
  get lastIndex(): number {
    return this.#context.log.last.index;
  }

  /**
   * Until the next call, only the last of this many ticks can have an effect, so the driver may
   * sleep through the others. 0 for a leader that is alone, and needs no ticks.
   */
  get ticksAtOnce(): number {
    return this.#role.ticksAtOnce;
  }

  /**
   * Whether this node leads, is not overloaded, and a majority has answered its last heartbeat.
   * Unlike a read it proves nothing, as another node may have been elected since.
   */
  get isFollowed(): boolean {
    return this.#role instanceof Leader && this.#role.isFollowed;
  }

  /** `undefined` if the entry is not in memory. */
  entryAt(index: number): Entry | undefined {
    return this.#context.log.entryAt(index);
  }

  /** Must be the first call. A node that is the only voter campaigns at once. */
  start(): readonly RaftEffect[] {
    const { voters } = this.#context.log.configuration;
    if (voters.length === 1 && this.#context.mayCampaign) this.#transitions.becomePreCandidate();
    return this.#context.takeEffects();
  }

  /**
   * A tick of the driver's clock has passed. `RaftConfig` counts timeouts in ticks.
   *
   * @param isLate the process is overloaded. For a while it then saves neither heartbeats nor
   * wake-ups: the delays of single ticks add up, and so lengthen its timeouts.
   * @param timeoutFactor stretches how long a follower waits for its leader, and a leader for a
   * majority. Elections keep their pace, and this node votes for others as early as ever.
   */
  tick(isLate = false, timeoutFactor = 1): readonly RaftEffect[] {
    const context = this.#context;
    context.timeoutFactor = timeoutFactor;
    if (isLate) context.overloadedTicks = OVERLOADED_TIMEOUTS * context.config.electionTicks;
    else if (context.overloadedTicks > 0) context.overloadedTicks--;
    this.#role.tick();
    return this.#context.takeEffects();
  }

  /**
   * A message has arrived. The driver guarantees its sender and its addressee. Its content may be
   * anything, so no assertion relies on it.
   */
  step(from: Member, to: Member, message: RaftMessage): readonly RaftEffect[] {
    const { self } = this.#context;
    if (!sameMember(to, self)) this.#context.ignore(from, 'wrong-directory');
    else if (sameMember(from, self) || !isWellFormed(message)) {
      this.#context.ignore(from, 'impossible');
    } else if (message.kind === 'vote') this.#vote(from, message);
    else this.#dispatch(from, message);
    return this.#context.takeEffects();
  }

  /**
   * Appends each command as an entry of its own. A command is committed when `apply` brings an
   * entry with its index and epoch.
   */
  propose(commands: readonly Uint8Array[]): Outcome {
    return this.#ask((leader) => leader.propose(commands));
  }

  changeMembership(change: MembershipChange): Outcome {
    return this.#ask((leader) => leader.changeMembership(change));
  }

  /** Ends with `became`, or with `transfer-given-up` after an election timeout. */
  transferLeadership(to: Member): Outcome {
    return this.#ask((leader) => leader.transfer(to));
  }

  /** Ends with `read-ready` or `read-failed`. The driver chooses the request ids. */
  read(requestId: number): Outcome {
    return this.#ask((leader) => {
      leader.read(requestId);
      return null;
    });
  }

  /** The batches up to this sequence are durable. */
  persisted(sequence: number): readonly RaftEffect[] {
    this.#context.writes.persisted(sequence);
    this.#role.persisted();
    return this.#context.takeEffects();
  }

  /** The state machine has applied everything up to this index. */
  applied(index: number): void {
    assert(index >= this.#appliedIndex, 'what is applied does not fall');
    assert(index <= this.#context.handedIndex, 'what is applied was handed over');
    this.#appliedIndex = index;
  }

  /**
   * Describes a snapshot of the state as of `index`; the driver stores the description with the
   * state. `null` while a newer snapshot from the leader is being stored.
   */
  describeSnapshot(index: number): SnapshotMeta | null {
    assert(index <= this.#appliedIndex, 'a snapshot is made of what is applied');
    return this.#context.log.describeSnapshot(index);
  }

  /**
   * A snapshot that `describeSnapshot` described is durable. Drops the entries that it covers,
   * except the newest (`entriesKept`, `bytesKept`).
   */
  compact(snapshot: SnapshotMeta): readonly RaftEffect[] {
    assert(snapshot.last.index <= this.#appliedIndex, 'a snapshot is made of what is applied');
    const { log, config } = this.#context;
    const isDropped = log.compact(snapshot, config.entriesKept, config.bytesKept);
    if (isDropped) this.#context.push({ kind: 'forget', throughIndex: log.base.index });
    return this.#context.takeEffects();
  }

  /** The driver's response to `load-chunk`. A response that comes too late is ignored. */
  chunkLoaded(chunk: LoadedChunk): readonly RaftEffect[] {
    if (this.#role instanceof Leader) this.#role.replication.chunkLoaded(chunk);
    return this.#context.takeEffects();
  }

  /** The driver reports that messages to this peer may be lost. */
  unreachable(peer: Member): readonly RaftEffect[] {
    if (this.#role instanceof Leader) this.#role.replication.unreachable(peer);
    return this.#context.takeEffects();
  }

  /** The driver reports that messages reach this peer again. */
  reachable(peer: Member): readonly RaftEffect[] {
    if (this.#role instanceof Leader) this.#role.replication.reachable(peer);
    return this.#context.takeEffects();
  }

  /**
   * The driver is certain that this peer's process has ended. If the peer led, this node campaigns
   * soon instead of waiting for an election timeout.
   */
  gone(peer: Member): readonly RaftEffect[] {
    const { leader } = this.#role;
    return leader !== null && sameMember(leader, peer) ? this.hurry() : this.#context.takeEffects();
  }

  /**
   * There is probably no leader, so a follower campaigns soon. If there is one, the others refuse
   * the pre-vote.
   */
  hurry(): readonly RaftEffect[] {
    if (this.#role instanceof Follower) {
      // The others may hurry too, so a split vote is likely. Only the first pre-vote and vote are
      // hurried: a slow disk needs the full timeout.
      this.#context.hurriedRounds = 2;
      this.#become(new Follower(null, this.#context, this.#transitions, true));
    }
    return this.#context.takeEffects();
  }

  #ask(request: (leader: Leader) => RefusalReason | null): Outcome {
    const { leader } = this.#role;
    const refused = this.#role instanceof Leader ? request(this.#role) : 'not-leader';
    if (refused !== null) return { refused, leader };
    return { refused, last: this.#context.log.last, effects: this.#context.takeEffects() };
  }

  /**
   * Grants or refuses a vote (paper 5.2, 5.4.1). This node's log may lack the newest configuration,
   * so it may vote without knowing itself or the candidate as a voter (thesis 4.2.1). The candidate
   * counts only the voters that it knows. A node that the members know with another directory
   * refuses: it has lost its record of earlier votes.
   */
  #vote(from: Member, request: VoteRequest): void {
    const { epoch, log, isImpostor } = this.#context;
    const { isPreVote } = request;
    const isDisturbing = this.#role.isLeaderAlive && !request.isTransfer;
    if (isDisturbing && request.epoch > epoch && !isPreVote) {
      this.#context.ignore(from, 'leader-alive');
      return;
    }
    if (request.epoch > epoch && !isPreVote) this.#becomeFollower(request.epoch, null);
    const isGranted =
      !isDisturbing &&
      !isImpostor &&
      log.isCoveredBy(request.last) &&
      (isPreVote ? request.epoch > epoch : this.#mayVote(from, request));
    if (isGranted && !isPreVote) {
      this.#context.setHardState(request.epoch, this.#context.votedFor ?? from);
      this.#role.voted();
    }
    const responseEpoch = isGranted ? request.epoch : this.#context.epoch;
    const response: VoteResponse = {
      kind: 'vote-answer',
      epoch: responseEpoch,
      isPreVote,
      isGranted,
    };
    // A pre-vote promises nothing, so the response need not wait for the disk.
    if (isPreVote) this.#context.send(from, response);
    else this.#context.sendWhenPersisted(from, response);
  }

  #mayVote(candidate: Member, { epoch }: VoteRequest): boolean {
    if (epoch !== this.#context.epoch) return false;
    const { votedFor } = this.#context;
    return votedFor === null ? this.#role.leader === null : sameMember(votedFor, candidate);
  }

  #dispatch(from: Member, message: Exclude<RaftMessage, VoteRequest>): void {
    if (isFromLeader(message)) {
      this.#hearLeader(from, message);
    } else if (!isMember(this.#context.log.configuration, from)) {
      this.#context.ignore(from, 'unknown-sender');
    } else if (message.kind === 'vote-answer' && message.isPreVote && message.isGranted) {
      // A granted pre-vote names the next epoch, which this node has not entered yet.
      const isOurs = message.epoch === this.#context.epoch + 1;
      if (isOurs) this.#role.step(from, message);
      else this.#context.ignore(from, 'stale');
    } else if (message.epoch > this.#context.epoch) {
      // Only the epoch of such a message matters: it tells that the role of this node is over.
      this.#becomeFollower(message.epoch, null);
    } else if (message.epoch < this.#context.epoch && !isPreVoteRefusal(message)) {
      this.#context.ignore(from, 'stale');
    } else {
      this.#role.step(from, message);
    }
  }

  #hearLeader(from: Member, message: LeaderMessage): void {
    const { epoch } = this.#context;
    if (message.epoch < epoch) {
      // Tells the old leader of the newer epoch. Otherwise a node whose epoch got ahead would
      // ignore the leader for ever.
      this.#context.send(from, { kind: 'heartbeat-answer', epoch, round: 0 });
      this.#context.ignore(from, 'stale');
      return;
    }
    const { leader } = this.#role;
    if (message.epoch === epoch && leader !== null && !sameMember(leader, from)) {
      this.#context.ignore(from, 'impossible');
      return;
    }
    const { log, commitIndex } = this.#context;
    if (positionsOf(message).some((position) => log.contradicts(position, commitIndex))) {
      this.#context.ignore(from, 'other-history');
      return;
    }
    this.#context.hurriedRounds = 0;
    if (message.epoch > epoch || leader === null) this.#becomeFollower(message.epoch, from);
    this.#role.step(from, message);
  }

  #becomeFollower(epoch: LeaderEpoch, leader: Member | null): void {
    if (epoch > this.#context.epoch) this.#context.setHardState(epoch, null);
    this.#become(new Follower(leader, this.#context, this.#transitions));
  }

  #becomeCandidate(isTransfer: boolean): void {
    const { epoch, self } = this.#context;
    this.#context.setHardState(leaderEpoch(epoch + 1), self);
    this.#campaign('candidate', isTransfer);
  }

  #campaign(name: 'pre-candidate' | 'candidate', isTransfer: boolean): void {
    const candidate = new Candidate(name, isTransfer, this.#context, this.#transitions);
    this.#become(candidate);
    candidate.campaign();
  }

  #becomeLeader(): void {
    const leader = new Leader(this.#context, this.#transitions);
    this.#become(leader);
    leader.begin();
  }

  #become(role: Role): void {
    this.#role.end();
    this.#role = role;
    this.#context.push({
      kind: 'became',
      role: role.name,
      epoch: this.#context.epoch,
      leader: role.leader,
    });
  }
}

/** A voter in an older epoch refuses a pre-vote with its own epoch, so the refusal is not stale. */
const isPreVoteRefusal = (message: RaftMessage): boolean =>
  message.kind === 'vote-answer' && message.isPreVote && !message.isGranted;
