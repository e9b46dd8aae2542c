import type { LeaderEpoch } from '../../base/model/ids.ts';
import type { Member } from './configuration.ts';
import type { RoleName } from './effects.ts';
import type { RaftMessage, VoteRequest } from './messages.ts';

/** What a node does in its epoch. Each role has only the fields that mean something in it. */
export interface Role {
  readonly name: RoleName;
  /** The leader of this epoch, if this node knows it. */
  readonly leader: Member | null;
  /** True if this node leads, or has heard from the leader within the shortest election timeout. */
  readonly isLeaderAlive: boolean;
  /** See `RaftNode.ticksAtOnce`. */
  readonly ticksAtOnce: number;
  tick(): void;
  /** A message of this node's epoch, other than a request for a vote. */
  step(from: Member, message: Exclude<RaftMessage, VoteRequest>): void;
  /** This node has voted for another node. */
  voted(): void;
  /** A write has become durable. */
  persisted(): void;
  /** Another role takes over. */
  end(): void;
}

/** How a role hands over to the next one. */
export interface Transitions {
  /** `epoch` is the current one or a newer one. A newer epoch is stored without a vote. */
  becomeFollower(epoch: LeaderEpoch, leader: Member | null): void;
  /** Asks the voters whether they would elect this node. */
  becomePreCandidate(): void;
  /** Begins a new epoch with a vote for itself. */
  becomeCandidate(isTransfer: boolean): void;
  becomeLeader(): void;
}
