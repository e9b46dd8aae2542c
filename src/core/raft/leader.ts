import { assert } from '../../base/model/assert.ts';
import {
  changed,
  isVoter,
  type Member,
  type MembershipChange,
  sameMember,
} from './configuration.ts';
import type { RefusalReason } from './effects.ts';
import { type Entry, entryBytes, type Position } from './entry.ts';
import { majorityIndex, majorityOf } from './majority.ts';
import type { HeartbeatResponse, RaftMessage, VoteRequest } from './messages.ts';
import type { NodeContext } from './node-context.ts';
import type { Progress } from './progress.ts';
import { ReadRounds } from './read-rounds.ts';
import { Replication } from './replication.ts';
import type { Role, Transitions } from './role.ts';

/** A leadership transfer that is under way. */
interface Handover {
  readonly to: Member;
  ticks: number;
}

/**
 * A leader resigns after this many election timeouts without a finished write, 10 s by default. A
 * disk under load, or a large snapshot, may take seconds now and then, and that must not cost the
 * leadership.
 */
const DISK_TIMEOUTS = 20;

/**
 * Leads one epoch. A leader only appends to its own log, and never copies from another (paper 5.3).
 */
export class Leader implements Role {
  readonly name = 'leader';
  readonly leader: Member;
  readonly isLeaderAlive = true;
  readonly replication: Replication;
  readonly #context: NodeContext;
  readonly #transitions: Transitions;
  readonly #reads = new ReadRounds();
  /** Index of the first entry of this epoch. */
  readonly #firstIndex: number;
  #handover: Handover | null = null;
  #uncommittedBytes: number;
  /** The commit index when the last heartbeats were sent. */
  #heartbeatCommitIndex: number;
  #ticksSinceHeartbeat = 0;
  #ticksSinceQuorumCheck = 0;
  #quorumCheckTicks: number;
  /** Ticks since a write last became durable here, while another is outstanding. */
  #ticksUnwritten = 0;

  constructor(context: NodeContext, transitions: Transitions) {
    this.#context = context;
    this.#transitions = transitions;
    this.leader = context.self;
    this.replication = new Replication(context);
    this.replication.configure(context.log.configuration);
    const { last } = context.log;
    this.#firstIndex = last.index + 1;
    this.#uncommittedBytes = bytesOf(context.log.range(context.commitIndex + 1, last.index));
    this.#heartbeatCommitIndex = context.commitIndex;
    this.#quorumCheckTicks = context.config.electionTicks;
  }

  /**
   * Appends the first entry of the epoch. Entries of older epochs can be committed only together
   * with one of this epoch (paper 5.4.2, 8). The first entry of a cluster holds the members with
   * which it was formed, so that members who join later learn of them, and snapshots include them.
   */
  begin(): void {
    const { configuration, configurationIndex } = this.#context.log;
    const isFirst = configurationIndex === 0;
    const next = this.#next();
    this.#append([
      isFirst ? { ...next, kind: 'configuration', configuration } : { ...next, kind: 'empty' },
    ]);
  }

  get ticksAtOnce(): number {
    if (this.#context.isAlone) return 0;
    if (!this.#isQuiet) return 1;
    const toHeartbeat = this.#context.config.quietHeartbeatTicks - this.#ticksSinceHeartbeat;
    return Math.min(toHeartbeat, this.#quorumCheckTicks - this.#ticksSinceQuorumCheck);
  }

  get isFollowed(): boolean {
    // The heartbeats of reads then help to keep the followers from campaigning.
    if (this.#context.overloadedTicks > 0) return false;
    const answered = [...this.replication.all].filter(({ hasResponded }) => hasResponded);
    return this.#areMajority(answered.map(({ member }) => member));
  }

  tick(): void {
    this.replication.tick();
    for (const progress of this.replication.all) progress.silentTicks++;
    this.#tickHandover();
    if (this.#isDiskStuck()) {
      this.#transitions.becomeFollower(this.#context.epoch, null);
      return;
    }
    const { config, timeoutFactor } = this.#context;
    if (++this.#ticksSinceQuorumCheck >= this.#quorumCheckTicks) {
      if (!this.#hasQuorum()) {
        this.#transitions.becomeFollower(this.#context.epoch, null);
        return;
      }
      this.#ticksSinceQuorumCheck = 0;
      this.#quorumCheckTicks = Math.ceil(config.electionTicks * timeoutFactor);
    }
    const interval = this.#isQuiet ? config.quietHeartbeatTicks : config.heartbeatTicks;
    if (++this.#ticksSinceHeartbeat >= interval) this.#sendHeartbeats();
  }

  step(from: Member, message: Exclude<RaftMessage, VoteRequest>): void {
    const progress = this.replication.of(from);
    if (progress === undefined) {
      this.#context.ignore(from, 'unknown-sender');
      return;
    }
    progress.silentTicks = 0;
    switch (message.kind) {
      case 'append-answer':
        if (message.matchIndex > this.#context.log.last.index) break;
        if (this.replication.handleResponse(progress, message)) this.#advanceCommit();
        this.#finishHandover(progress);
        this.replication.sendTo(progress);
        return;
      case 'append-refusal':
        this.replication.refused(progress, message);
        return;
      case 'heartbeat-answer':
        this.#onHeartbeatResponse(progress, message);
        return;
      case 'snapshot-answer':
        if (!this.replication.onChunkResponse(progress, message)) {
          this.#context.ignore(from, 'unexpected');
        }
        return;
      case 'vote-answer':
      case 'timeout-now':
        // A vote may arrive after the election is won.
        this.#context.ignore(from, 'unexpected');
        return;
      case 'append':
      case 'heartbeat':
      case 'snapshot-chunk':
        // Another node claims to lead the same epoch.
        break;
    }
    this.#context.ignore(from, 'impossible');
  }

  voted(): void {
    assert(false, 'a leader has voted for itself');
  }

  persisted(): void {
    this.#ticksUnwritten = 0;
    this.#advanceCommit();
  }

  end(): void {
    for (const requestId of this.#reads.drain()) {
      this.#context.push({ kind: 'read-failed', requestId });
    }
  }

  propose(commands: readonly Uint8Array[]): RefusalReason | null {
    assert(commands.length > 0, 'something is proposed');
    if (this.#handover !== null) return 'transferring';
    const first = this.#next();
    const entries = commands.map(
      (bytes, at): Entry => ({ ...first, index: first.index + at, kind: 'command', bytes }),
    );
    const isTooMuch =
      this.#uncommittedBytes + bytesOf(entries) > this.#context.config.uncommittedBytesMax;
    if (isTooMuch && this.#uncommittedBytes > 0) return 'too-much-uncommitted';
    this.#append(entries);
    return null;
  }

  /**
   * Allows one change at a time, and none before an entry of this epoch is committed. Until then
   * the leader does not know how far its predecessors got with their changes, and its majority
   * might not overlap with theirs (Ongaro's correction of 2015).
   */
  changeMembership(change: MembershipChange): RefusalReason | null {
    const { log, commitIndex } = this.#context;
    if (this.#handover !== null) return 'transferring';
    if (commitIndex < this.#firstIndex) return 'epoch-not-committed';
    if (log.configurationIndex > commitIndex) return 'change-in-progress';
    const configuration = changed(log.configuration, change);
    if (typeof configuration === 'string') return configuration;
    if (change.kind === 'promote' && !this.#isCaughtUp(change.member)) return 'not-caught-up';
    this.replication.configure(configuration);
    this.#append([{ ...this.#next(), kind: 'configuration', configuration }]);
    // With fewer voters, the responses that a read has so far may be enough, and no more may come.
    this.#finishReads();
    return null;
  }

  /**
   * Hands the leadership to a voter. The leader refuses proposals until that voter leads or an
   * election timeout has passed (thesis 3.10).
   */
  transfer(to: Member): RefusalReason | null {
    const progress = this.replication.of(to);
    if (progress === undefined || !isVoter(this.#context.log.configuration, to)) {
      return 'unknown-member';
    }
    if (this.#handover !== null) return 'transferring';
    this.#handover = { to, ticks: 0 };
    this.replication.sendTo(progress);
    this.#finishHandover(progress);
    return null;
  }

  read(requestId: number): void {
    this.#reads.add(requestId);
    this.#beginReads();
  }

  /**
   * All members have the whole log, nothing waits for a response, and this node keeps its times.
   */
  get #isQuiet(): boolean {
    const { log, writes, overloadedTicks } = this.#context;
    if (overloadedTicks > 0) return false;
    const { index } = log.last;
    if (this.#handover !== null || !this.#reads.isEmpty || writes.persistedIndex < index)
      return false;
    for (const { matchIndex, appendsLeft } of this.replication.all) {
      if (matchIndex < index || appendsLeft <= 0) return false;
    }
    return true;
  }

  #next(): Position {
    return { index: this.#context.log.last.index + 1, epoch: this.#context.epoch };
  }

  /**
   * Replicates the entries while still writing them, so a slow disk adds no delay (thesis 10.2.1).
   */
  #append(entries: readonly Entry[]): void {
    this.#context.log.append(entries);
    this.#context.writes.append(entries);
    this.#uncommittedBytes += bytesOf(entries);
    this.replication.sendAll();
  }

  #onHeartbeatResponse(progress: Progress, { round }: HeartbeatResponse): void {
    progress.hasResponded = true;
    this.#reads.handleResponse(progress.member, round);
    this.#finishReads();
    // The `timeout-now` that told it to campaign may have been lost.
    this.#finishHandover(progress);
    this.replication.heardFrom(progress);
  }

  /**
   * Commits the entries that are durable on a majority of the voters, if the last of them is of
   * this epoch. An entry of an older epoch can still be overwritten although a majority has it
   * (paper 5.4.2, figure 8), so it is committed only together with a newer entry.
   */
  #advanceCommit(): void {
    const { log, writes, self, epoch, commitIndex } = this.#context;
    const index = majorityIndex(
      log.configuration.voters.map((voter) => {
        if (sameMember(voter, self)) return writes.persistedIndex;
        return this.replication.of(voter)?.matchIndex ?? 0;
      }),
    );
    if (index <= commitIndex || log.epochAt(index) !== epoch) return;
    this.#uncommittedBytes -= bytesOf(log.range(commitIndex + 1, index));
    this.#context.commitTo(index);
    this.replication.sendAll();
    this.#beginReads();
    // A leader that was removed leads until the removal is committed, without counting itself
    // (thesis 4.2.2).
    const isRemoved = log.configurationIndex <= index && !isVoter(log.configuration, self);
    if (!isRemoved) return;
    // Runs before the resignation, so that the request for the removal succeeds.
    this.#context.handOver();
    this.#transitions.becomeFollower(epoch, null);
  }

  #sendHeartbeats(): void {
    this.#ticksSinceHeartbeat = 0;
    this.#heartbeatCommitIndex = this.#context.commitIndex;
    this.replication.sendHeartbeats(this.#reads.number);
  }

  /**
   * A leader applies only entries that are durable here, so it answers no request while its disk
   * hangs. After it resigns it is not elected again before its disk writes, as its own vote has to
   * be durable. The only voter does not resign, as it has no successor.
   */
  #isDiskStuck(): boolean {
    const { log, writes, config } = this.#context;
    if (log.configuration.voters.length === 1) return false;
    if (writes.persistedIndex >= log.last.index) this.#ticksUnwritten = 0;
    else this.#ticksUnwritten++;
    return this.#ticksUnwritten >= DISK_TIMEOUTS * config.electionTicks;
  }

  #hasQuorum(): boolean {
    const active = [...this.replication.all].filter(
      ({ silentTicks }) => silentTicks <= this.#ticksSinceQuorumCheck,
    );
    return this.#areMajority(active.map(({ member }) => member));
  }

  /** True if these members, together with this node, include a majority of the voters. */
  #areMajority(members: readonly Member[]): boolean {
    const { voters } = this.#context.log.configuration;
    const all = [this.#context.self, ...members];
    const present = voters.filter((voter) => all.some((member) => sameMember(member, voter)));
    return present.length >= majorityOf(voters.length);
  }

  /**
   * A leader is sure of the commit index only after it has committed an entry of its epoch (thesis
   * 6.4).
   */
  #beginReads(): void {
    if (this.#context.commitIndex < this.#firstIndex) return;
    if (!this.#reads.begin(this.#context.commitIndex)) return;
    // The responses of learners prove nothing. Each broker's heartbeat is a read, so with them the
    // messages would grow with the square of the brokers.
    const { voters } = this.#context.log.configuration;
    const others = voters.flatMap((voter) => this.replication.of(voter) ?? []);
    this.replication.sendHeartbeats(this.#reads.number, others);
    this.#finishReads();
  }

  #finishReads(): void {
    const finished = this.#reads.finish((heardOf) => this.#areMajority(heardOf));
    if (finished === null) return;
    const { index } = finished;
    for (const requestId of finished.requestIds) {
      this.#context.push({ kind: 'read-ready', requestId, index });
    }
    this.#beginReads();
  }

  #isCaughtUp(learner: Member): boolean {
    const progress = this.replication.of(learner);
    const enough = Math.max(this.#heartbeatCommitIndex, this.#firstIndex);
    return progress !== undefined && progress.matchIndex >= enough;
  }

  #tickHandover(): void {
    if (this.#handover === null) return;
    this.#handover.ticks++;
    if (this.#handover.ticks < this.#context.config.electionTicks) return;
    this.#context.push({ kind: 'transfer-given-up', to: this.#handover.to });
    this.#handover = null;
  }

  /**
   * Tells the target to campaign once it has the whole log, as it can then win the election. This
   * node first answers the changes that it has proposed: as a follower it could only say that their
   * outcome is unknown. It waits half of the time for that, as its disk may be why it hands over.
   */
  #finishHandover({ member, matchIndex }: Progress): void {
    if (this.#handover === null || !sameMember(this.#handover.to, member)) return;
    const { log, writes, commitIndex, config } = this.#context;
    if (matchIndex < log.last.index) return;
    const isAnswered = Math.min(commitIndex, writes.persistedIndex) >= log.last.index;
    if (!isAnswered && this.#handover.ticks < config.electionTicks / 2) return;
    this.#context.send(member, { kind: 'timeout-now', epoch: this.#context.epoch });
  }
}

const bytesOf = (entries: readonly Entry[]): number =>
  entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
