import { leaderEpoch, type NodeId } from '../../base/model/ids.ts';
import { isVoter, type Member } from './configuration.ts';
import { electionResult } from './majority.ts';
import type { RaftMessage, VoteRequest } from './messages.ts';
import type { NodeContext } from './node-context.ts';
import type { Role, Transitions } from './role.ts';

/**
 * Asks the voters for their votes (paper 5.2). A pre-candidate first asks whether they would vote
 * for it, and stays in its epoch meanwhile (pre-vote, thesis 9.6), so a node that cannot win does
 * not disrupt the cluster.
 */
export class Candidate implements Role {
  readonly name: 'pre-candidate' | 'candidate';
  readonly leader = null;
  readonly isLeaderAlive = false;
  readonly ticksAtOnce = 1;
  readonly #context: NodeContext;
  readonly #transitions: Transitions;
  readonly #isTransfer: boolean;
  readonly #timeoutTicks: number;
  #ticks = 0;
  #hasAsked = false;
  #isOver = false;
  readonly #votes = new Map<NodeId, boolean>();

  constructor(
    name: 'pre-candidate' | 'candidate',
    isTransfer: boolean,
    context: NodeContext,
    transitions: Transitions,
  ) {
    this.name = name;
    this.#isTransfer = isTransfer;
    this.#context = context;
    this.#transitions = transitions;
    this.#timeoutTicks = context.drawRoundTicks();
  }

  /**
   * A candidate asks the others only when its vote for itself is durable. A node that is the only
   * member asks at once: a crash may undo the new epoch, as no other node knows of it. Its vote is
   * written together with its first entry.
   */
  campaign(): void {
    if (this.#isPreVote || this.#context.isAlone) this.#ask();
    else this.#context.writes.whenPersisted(() => this.#ask());
  }

  tick(): void {
    // The timeout begins with the requests. On a slow disk, a new candidacy would only use up
    // another epoch.
    if (this.#hasAsked) this.#ticks++;
    if (this.#ticks < this.#timeoutTicks) return;
    if (this.#context.mayCampaign) this.#transitions.becomePreCandidate();
    else this.#transitions.becomeFollower(this.#context.epoch, null);
  }

  step(from: Member, message: Exclude<RaftMessage, VoteRequest>): void {
    if (message.kind !== 'vote-answer' || message.isPreVote !== this.#isPreVote) {
      this.#context.ignore(from, 'unexpected');
      return;
    }
    // A vote counts only from a voter, and only with the directory that the configuration names.
    if (!isVoter(this.#context.log.configuration, from)) {
      this.#context.ignore(from, 'unknown-sender');
      return;
    }
    if (!this.#votes.has(from.id)) this.#votes.set(from.id, message.isGranted);
    this.#count();
  }

  voted(): void {}

  persisted(): void {}

  end(): void {
    this.#isOver = true;
  }

  get #isPreVote(): boolean {
    return this.name === 'pre-candidate';
  }

  #ask(): void {
    if (this.#isOver) return;
    this.#hasAsked = true;
    const { self, log, epoch } = this.#context;
    const request: VoteRequest = {
      kind: 'vote',
      epoch: this.#isPreVote ? leaderEpoch(epoch + 1) : epoch,
      isPreVote: this.#isPreVote,
      isTransfer: this.#isTransfer,
      last: log.last,
    };
    if (isVoter(log.configuration, self)) this.#votes.set(self.id, true);
    for (const voter of log.configuration.voters) {
      if (voter.id !== self.id) this.#context.send(voter, request);
    }
    this.#count();
  }

  #count(): void {
    const { voters } = this.#context.log.configuration;
    const result = electionResult(voters.map(({ id }) => this.#votes.get(id)));
    if (result === 'lost') this.#transitions.becomeFollower(this.#context.epoch, null);
    if (result !== 'won') return;
    if (this.#isPreVote) this.#transitions.becomeCandidate(false);
    else this.#transitions.becomeLeader();
  }
}
