import { delay } from '../../base/env/abortable.ts';
import { SerialQueue } from '../../base/env/concurrency.ts';
import type { Timers } from '../../base/env/ports.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { endRehearsal } from '../../base/model/rehearsal.ts';
import type { MetadataQuorum } from '../quorum/metadata-quorum.ts';
import { isMember, isVoter, type Member, memberOf } from '../raft/configuration.ts';
import type { RefusalReason } from '../raft/effects.ts';
import { majorityOf } from '../raft/majority.ts';
import type { RaftStatus } from '../raft/raft-node.ts';
import type { QuorumApi, QuorumDescription, QuorumMember } from './api/quorum-api.ts';

/** The part of the quorum that administration needs. */
export type AdministeredQuorum = Pick<
  MetadataQuorum,
  'status' | 'appliedIndex' | 'changeMembership' | 'transferLeadership'
>;

/** Why the members cannot be changed. */
type ChangeRefusal = RefusalReason | 'no-majority' | 'given-up';

/**
 * The pause between tries, and their number, for obstacles that may pass. For example, an observer
 * may still be starting or reading the log.
 */
const PAUSE_MS = 100;
const TRIES = 100;
/**
 * Tries while voters are missing. Live ones respond within a few heartbeats, and a dead one counts
 * as alive for one election timeout.
 */
const MAJORITY_TRIES = 10;
/** Tries while waiting for a silent broker to be fenced; about 8 s. */
const FENCE_TRIES = 80;

/**
 * Administers the quorum on the node that leads it. On other nodes it refuses with NOT_CONTROLLER.
 */
export class QuorumAdmin implements QuorumApi {
  readonly #selfId: NodeId;
  readonly #leaving = new Map<NodeId, SerialQueue>();
  readonly #voterChanges = new SerialQueue();
  readonly #quorum: AdministeredQuorum;
  readonly #timers: Timers;

  constructor(selfId: NodeId, quorum: AdministeredQuorum, timers: Timers) {
    this.#selfId = selfId;
    this.#quorum = quorum;
    this.#timers = timers;
  }

  /** One that makes the same checks, and ends before the first change. */
  forRehearsal(): QuorumAdmin {
    const quorum = this.#quorum;
    const watched: AdministeredQuorum = {
      get status() {
        return quorum.status;
      },
      get appliedIndex() {
        return quorum.appliedIndex;
      },
      changeMembership: endRehearsal,
      transferLeadership: endRehearsal,
    };
    return new QuorumAdmin(this.#selfId, watched, this.#timers);
  }

  describeQuorum(): Promise<QuorumDescription> {
    return new Promise((resolve) => {
      this.#leading();
      resolve(this.here);
    });
  }

  /** The quorum as this node knows it, even if it does not lead. */
  get here(): QuorumDescription {
    const { appliedIndex, status } = this.#quorum;
    const { configuration, leader, epoch, commitIndex } = status;
    const describe = (members: readonly Member[], role: QuorumMember['role']) =>
      members.map((member) => this.#describeMember(member, role, status));
    return {
      leaderId: leader?.id ?? null,
      leaderEpoch: epoch,
      commitIndex,
      appliedIndex,
      members: [
        ...describe(configuration.voters, 'voter'),
        ...describe(configuration.learners, 'learner'),
      ],
    };
  }

  addVoter(id: NodeId): Promise<void> {
    return this.#untilDone(id, (status) => {
      const member = memberOf(status.configuration, id);
      return member === undefined ? 'unknown-member' : this.#promote(member, status);
    });
  }

  /** Like `addVoter`, but never for another data directory with the same id. */
  promote(member: Member): Promise<void> {
    return this.#untilDone(member.id, (status) => this.#promote(member, status));
  }

  /** Does nothing for a node that is no member, as the controller may have removed it by itself. */
  removeVoter(id: NodeId, force: boolean): Promise<void> {
    return this.#untilDone(id, (status) => {
      const member = memberOf(status.configuration, id);
      return member === undefined ? null : this.#remove(member, force, status);
    });
  }

  /** Keeps an operator's change of the voters apart from the passing of a vote. */
  whileChangingVoters(steps: () => Promise<void>): Promise<void> {
    return this.#voterChanges.run(steps);
  }

  /** Runs the steps that take a node out. Calls for the same node run one after another. */
  whileLeaving(id: NodeId, steps: () => Promise<void>): Promise<void> {
    const serialQueue = this.#leaving.get(id) ?? new SerialQueue();
    this.#leaving.set(id, serialQueue);
    return serialQueue.run(steps).finally(() => serialQueue.isBusy || this.#leaving.delete(id));
  }

  /** Resolves when the steps that have begun for this node have ended. */
  hasLeft(id: NodeId): Promise<void> | undefined {
    return this.#leaving.has(id) ? this.whileLeaving(id, async () => {}) : undefined;
  }

  /** Like `removeVoter`, but does nothing if this data directory is not a member. */
  removeMember(member: Member): Promise<void> {
    return this.#untilDone(member.id, (status) =>
      isMember(status.configuration, member) ? this.#remove(member, false, status) : null,
    );
  }

  /**
   * Finds out whether a member has stopped. The process may have ended just now and still count as
   * alive or be in service as a broker, so this waits a little.
   */
  async probe(
    { id, directoryId }: Member,
    isFenced: () => boolean,
  ): Promise<'stopped' | 'running' | 'no-member'> {
    let heard = 0;
    for (let tries = 1; ; tries++) {
      const { members } = await this.describeQuorum();
      const member = members.find((each) => each.nodeId === id && each.directoryId === directoryId);
      if (member === undefined) return 'no-member';
      if (!member.isHeardOf && (isFenced() || tries >= FENCE_TRIES)) return 'stopped';
      if (member.isHeardOf && ++heard === MAJORITY_TRIES) return 'running';
      await this.#pause();
    }
  }

  async transferLeadership(to: NodeId): Promise<void> {
    await this.#untilDone(to, ({ configuration }) => {
      if (to === this.#selfId) return null;
      const voter = configuration.voters.find(({ id }) => id === to);
      if (voter === undefined) {
        const detail = `node ${to} is not a voter of the metadata quorum, so it cannot lead it`;
        throw new ApiError(Errors.VOTER_NOT_FOUND, detail);
      }
      return this.#quorum.transferLeadership(voter);
    });
  }

  async #promote(member: Member, { configuration }: RaftStatus): Promise<ChangeRefusal | null> {
    if (!isMember(configuration, member)) return 'unknown-member';
    if (isVoter(configuration, member)) return null;
    return await this.#quorum.changeMembership({ kind: 'promote', member });
  }

  async #remove(member: Member, force: boolean, status: RaftStatus): Promise<ChangeRefusal | null> {
    const { configuration } = status;
    if (isVoter(configuration, member)) {
      if (configuration.voters.length === 1) return 'last-voter';
      if (!force && !this.#leavesMajority(member.id, status)) return 'no-majority';
    }
    if (member.id === this.#selfId) return await this.#handOver(status);
    return await this.#quorum.changeMembership({ kind: 'remove', member });
  }

  /**
   * Hands the leadership over if the leader itself is to be removed. It would otherwise stop in the
   * middle, without knowing the outcome. The caller is told to ask the new leader.
   */
  async #handOver(status: RaftStatus): Promise<ChangeRefusal> {
    const [next] = successors(status);
    if (next === undefined) return 'no-majority';
    const outcome = await this.#quorum.transferLeadership(next.member);
    return outcome ?? 'not-leader';
  }

  #leavesMajority(id: NodeId, { configuration, followers }: RaftStatus): boolean {
    const rest = configuration.voters.filter((voter) => voter.id !== id);
    const alive = followers.filter(({ isActive }) => isActive).map(({ member }) => member.id);
    const present = rest.filter((voter) => voter.id === this.#selfId || alive.includes(voter.id));
    return present.length >= majorityOf(rest.length);
  }

  /** Repeats `step` until it returns `null`, while the obstacle may pass. */
  async #untilDone(
    id: NodeId,
    step: (status: RaftStatus) => Promise<ChangeRefusal | null> | ChangeRefusal | null,
  ): Promise<void> {
    for (let tries = 1; ; tries++) {
      const status = this.#leading();
      // An uncommitted change may still be undone.
      const isSettled = status.configurationIndex <= status.commitIndex;
      const reason = isSettled ? await step(status) : 'change-in-progress';
      if (reason === null) return;
      if (tries >= (mostTries[reason] ?? 1)) throw refusalError(reason, id);
      await this.#pause();
    }
  }

  #pause(): Promise<void> {
    return delay(PAUSE_MS, this.#timers);
  }

  #leading(): RaftStatus {
    const { status } = this.#quorum;
    if (status.role === 'leader') return status;
    const who = status.leader === null ? 'nobody is known to' : `node ${status.leader.id} does`;
    const detail = `this node does not lead the metadata quorum, ${who}; nothing was changed`;
    throw new ApiError(Errors.NOT_CONTROLLER, detail);
  }

  #describeMember(
    { id, directoryId }: Member,
    role: QuorumMember['role'],
    status: RaftStatus,
  ): QuorumMember {
    const about = { nodeId: id, directoryId, role };
    const isSelf = id === this.#selfId;
    const follower = status.followers.find(({ member }) => member.id === id);
    const matchIndex = isSelf ? status.persistedIndex : (follower?.matchIndex ?? null);
    const isLeading = status.role === 'leader';
    return {
      ...about,
      matchIndex,
      // Only the leader knows the end of the log.
      lag: isLeading && matchIndex !== null ? status.last.index - matchIndex : null,
      isHeardOf: isSelf || (follower?.isActive ?? false),
    };
  }
}

/** The live voters that can take over the leadership, the one with the longest log first. */
export const successors = ({ followers, configuration }: RaftStatus): RaftStatus['followers'] =>
  followers
    .filter(({ member, isActive }) => isActive && isVoter(configuration, member))
    .toSorted((a, b) => b.matchIndex - a.matchIndex);

/** Obstacles that may pass. All others are reported at once. */
const mostTries: { readonly [reason in ChangeRefusal]?: number } = {
  'unknown-member': TRIES,
  'not-caught-up': TRIES,
  'change-in-progress': TRIES,
  'epoch-not-committed': TRIES,
  transferring: TRIES,
  'too-much-uncommitted': TRIES,
  'no-majority': MAJORITY_TRIES,
};

const sentences: Readonly<
  Record<ChangeRefusal, readonly [error: ProtocolError, sentence: (id: NodeId) => string]>
> = {
  'unknown-member': [
    Errors.VOTER_NOT_FOUND,
    (id) =>
      `node ${id} is not a member of the metadata quorum; a node that runs is one, as an observer at first`,
  ],
  'not-caught-up': [
    Errors.REQUEST_TIMED_OUT,
    (id) => `node ${id} has not caught up with the metadata log; try again when it lags less`,
  ],
  'change-in-progress': [
    Errors.REQUEST_TIMED_OUT,
    () => 'another change of the members is not committed; try again when a majority answers',
  ],
  'epoch-not-committed': [
    Errors.REQUEST_TIMED_OUT,
    () => 'the leader has not committed anything yet; try again when a majority answers',
  ],
  transferring: [
    Errors.REQUEST_TIMED_OUT,
    () => 'the leadership is being handed over; try again when that is done',
  ],
  'given-up': [
    Errors.REQUEST_TIMED_OUT,
    () => 'the other voter did not take over in time; this leader goes on',
  ],
  'too-much-uncommitted': [
    Errors.BROKER_OVERLOADED,
    () => 'too much metadata waits for a majority; try again later',
  ],
  'not-leader': [
    Errors.NOT_CONTROLLER,
    () => 'this node does not lead the metadata quorum any more',
  ],
  'id-in-use': [
    Errors.INVALID_REQUEST,
    (id) => `node id ${id} is in use by another member of the metadata quorum`,
  ],
  'last-voter': [
    Errors.INVALID_REQUEST,
    (id) => `node ${id} is the last voter of the metadata quorum; add another one first`,
  ],
  'no-majority': [
    Errors.INVALID_REQUEST,
    (id) =>
      `without node ${id} those that answer are not a majority of the voters, and nothing could be changed any more; start the others first, or force it`,
  ],
};

function refusalError(reason: ChangeRefusal, id: NodeId): ApiError {
  const [error, sentence] = sentences[reason];
  return new ApiError(error, `${sentence(id)}; nothing was changed`);
}
