import { type Member, sameMember } from './configuration.ts';
import type { SnapshotMeta } from './entry.ts';
import type { Append, Heartbeat, RaftMessage, SnapshotChunk, VoteRequest } from './messages.ts';
import type { NodeContext } from './node-context.ts';
import type { Role, Transitions } from './role.ts';

/** A snapshot that has arrived in part. */
interface Incoming {
  readonly snapshot: SnapshotMeta;
  nextOffset: number;
}

/** Follows the leader of its epoch, if it knows one. Learners are followers that never campaign. */
export class Follower implements Role {
  readonly name = 'follower';
  readonly #context: NodeContext;
  readonly #transitions: Transitions;
  readonly #timeoutTicks: number;
  #leader: Member | null;
  /** Ticks since this node heard from the leader or granted a vote. */
  #ticks = 0;
  /**
   * The snapshot that the leader of this epoch is sending. It is not continued under another
   * leader, whose snapshot of the same index may have other bytes.
   */
  #incoming: Incoming | null = null;

  /**
   * @param isHurried this node campaigns soon, after a short random wait because the other
   * followers may hurry, too
   */
  constructor(
    leader: Member | null,
    context: NodeContext,
    transitions: Transitions,
    isHurried = false,
  ) {
    this.#leader = leader;
    this.#context = context;
    this.#transitions = transitions;
    this.#timeoutTicks = isHurried ? context.drawShortTicks() : context.drawElectionTicks();
  }

  get leader(): Member | null {
    return this.#leader;
  }

  get isLeaderAlive(): boolean {
    return this.#leader !== null && this.#ticks < this.#context.config.electionTicks;
  }

  /** Several while the leader is on time. They reach no timeout, even if this node stands still. */
  get ticksAtOnce(): number {
    const { quietHeartbeatTicks, electionTicks } = this.#context.config;
    const isOnTime = this.#leader !== null && this.#ticks <= quietHeartbeatTicks;
    if (!isOnTime || this.#context.overloadedTicks > 0) return 1;
    return Math.max(1, Math.min(quietHeartbeatTicks, electionTicks - 1 - this.#ticks));
  }

  tick(): void {
    this.#ticks++;
    const timeoutFactor = this.#leader === null ? 1 : this.#context.timeoutFactor;
    if (this.#ticks < this.#timeoutTicks * timeoutFactor) return;
    if (this.#context.mayCampaign) this.#transitions.becomePreCandidate();
    else if (this.#leader !== null) this.#transitions.becomeFollower(this.#context.epoch, null);
  }

  step(from: Member, message: Exclude<RaftMessage, VoteRequest>): void {
    switch (message.kind) {
      case 'append':
        this.#ticks = 0;
        this.#append(from, message);
        return;
      case 'heartbeat':
        this.#ticks = 0;
        this.#heartbeat(from, message);
        return;
      case 'snapshot-chunk':
        this.#ticks = 0;
        this.#chunk(from, message);
        return;
      case 'timeout-now':
        // Only the leader may send this, and only to a node that may campaign.
        if (this.#leader === null || !sameMember(from, this.#leader)) break;
        if (!this.#context.mayCampaign) break;
        this.#transitions.becomeCandidate(true);
        return;
      case 'vote-answer':
      case 'append-answer':
      case 'append-refusal':
      case 'heartbeat-answer':
      case 'snapshot-answer':
        break;
    }
    this.#context.ignore(from, 'unexpected');
  }

  voted(): void {
    this.#ticks = 0;
  }

  persisted(): void {}

  end(): void {}

  #append(from: Member, { prev, entries, commitIndex }: Append): void {
    const { log, epoch } = this.#context;
    if (prev.index < this.#context.commitIndex) {
      // A late message: all logs agree up to the commit index.
      this.#acknowledge(from, this.#context.commitIndex);
      return;
    }
    if (!log.has(prev)) {
      const hint = log.lastAtMost(prev);
      this.#context.send(from, { kind: 'append-refusal', epoch, prevIndex: prev.index, hint });
      return;
    }
    const missing = log.firstMissing(entries);
    if (missing >= 0) {
      const added = entries.slice(missing);
      const { index } = added[0]!;
      if (index <= log.last.index) {
        log.truncateFrom(index);
        this.#context.writes.truncateFrom(index);
      }
      log.append(added);
      this.#context.writes.append(added);
    }
    // Later entries of this log may differ from the leader's.
    const matchIndex = entries.at(-1)?.index ?? prev.index;
    this.#context.commitTo(Math.min(commitIndex, matchIndex));
    this.#acknowledge(from, matchIndex);
  }

  #heartbeat(from: Member, { commitIndex, round }: Heartbeat): void {
    if (commitIndex > this.#context.log.last.index) {
      this.#context.ignore(from, 'impossible');
      return;
    }
    this.#context.commitTo(commitIndex);
    // The response claims nothing to be durable, so it does not wait for the disk.
    this.#context.send(from, { kind: 'heartbeat-answer', epoch: this.#context.epoch, round });
  }

  #chunk(from: Member, { snapshot, offset, bytes, isLast }: SnapshotChunk): void {
    const { log, commitIndex, epoch } = this.#context;
    const { last } = snapshot;
    if (last.index <= commitIndex || log.has(last)) {
      // The log already has everything in the snapshot. Entries after it stay (paper 7).
      this.#context.commitTo(last.index);
      this.#acknowledge(from, Math.max(last.index, commitIndex));
      return;
    }
    if (last.index < (this.#incoming?.snapshot.last.index ?? 0)) {
      this.#context.ignore(from, 'unexpected');
      return;
    }
    if (this.#incoming?.snapshot.last.index !== last.index) {
      this.#incoming = { snapshot, nextOffset: 0 };
    }
    const incoming = this.#incoming;
    if (offset === incoming.nextOffset) {
      incoming.nextOffset += bytes.length;
      this.#context.writes.chunk({ snapshot, offset, bytes, isLast });
      if (isLast) {
        this.#incoming = null;
        this.#context.install(snapshot);
        this.#acknowledge(from, last.index);
        return;
      }
    }
    this.#context.sendWhenPersisted(from, {
      kind: 'snapshot-answer',
      epoch,
      snapshotIndex: last.index,
      nextOffset: incoming.nextOffset,
    });
  }

  /** Answers once the entries are durable, as the leader counts this node's copy. */
  #acknowledge(from: Member, matchIndex: number): void {
    const { epoch } = this.#context;
    this.#context.sendWhenPersisted(from, { kind: 'append-answer', epoch, matchIndex });
  }
}
