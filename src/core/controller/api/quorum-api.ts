import type { Caller } from '../../../base/model/caller.ts';
import type { LeaderEpoch, NodeId } from '../../../base/model/ids.ts';

/** The metadata quorum as one node sees it. */
export interface QuorumDescription {
  /** `null` if the reporting node knows no leader. The other fields are then its own state. */
  readonly leaderId: NodeId | null;
  readonly leaderEpoch: LeaderEpoch;
  /** The last committed entry of the log. */
  readonly commitIndex: number;
  /** The last entry that the reporting node has applied. */
  readonly appliedIndex: number;
  /** Voters first, each group in order of node ids. */
  readonly members: readonly QuorumMember[];
}

export interface QuorumMember {
  readonly nodeId: NodeId;
  readonly directoryId: string;
  /** A learner receives the log but does not vote. */
  readonly role: 'voter' | 'learner';
  /** The last entry that the member has durably; `null` if unknown, as on followers. */
  readonly matchIndex: number | null;
  /** The number of entries that the member lacks. */
  readonly lag: number | null;
  /**
   * Whether the leader has heard from the member since its last check, about an election timeout
   * ago. Always true for the reporting node itself.
   */
  readonly isHeardOf: boolean;
}

/**
 * Administration of the metadata quorum by its leader. Rejects with `ApiError`, like
 * `ControllerApi`.
 */
export interface QuorumApi {
  describeQuorum(caller: Caller): Promise<QuorumDescription>;
  /**
   * Makes an observer a voter. Waits a while for it to start and catch up. Does nothing if it is a
   * voter already.
   *
   * @throws ApiError VOTER_NOT_FOUND if no node runs under that id, REQUEST_TIMED_OUT if it lags
   * behind
   */
  addVoter(id: NodeId, caller: Caller): Promise<void>;
  /**
   * Removes a voter or observer.
   *
   * @param force removes it even if the live voters are not a majority without it
   * @throws ApiError VOTER_NOT_FOUND; INVALID_REQUEST for the last voter, or if `force` is needed
   */
  removeVoter(id: NodeId, force: boolean, caller: Caller): Promise<void>;
  /**
   * Makes another voter the leader. Does nothing if it leads already.
   *
   * @throws ApiError VOTER_NOT_FOUND, or REQUEST_TIMED_OUT if it does not take over in time
   */
  transferLeadership(to: NodeId, caller: Caller): Promise<void>;
}
