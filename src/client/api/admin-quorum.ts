import type { CallOptions } from './calls.ts';

/** A node that has a copy of the metadata log. */
export interface QuorumMember {
  /** The `node.id` of the node. */
  readonly nodeId: number;
  /** The id of its data directory. An empty directory gets a new one. */
  readonly directoryId: string;
  /** An observer is sent the log and does not vote. */
  readonly role: 'voter' | 'observer';
  /** The last entry on the member's disk, as far as the leader knows; -1 if unknown. */
  readonly matchIndex: number;
  /** How many entries it lacks; -1 if not known. */
  readonly lag: number;
  /** The leader has heard from it within about the last second. False if unknown. */
  readonly heardOf: boolean;
}

/** The nodes that keep the metadata of the cluster: its leader is the active controller. */
export interface QuorumDescription {
  /**
   * -1 if no leader answers. The other fields are then the local view of the node that answered.
   */
  readonly leaderId: number;
  /** Rises with each election. */
  readonly leaderEpoch: number;
  /** The last entry of the metadata log that is committed. */
  readonly commitIndex: number;
  /** The last entry that the answering node has applied. */
  readonly appliedIndex: number;
  /** Voters first, each in the order of their ids. */
  readonly members: readonly QuorumMember[];
}

/** The methods of `Admin` for the quorum that keeps the metadata. */
export interface QuorumMethods {
  /** Whichever broker is asked, the leader of the quorum answers, if there is one. */
  describeQuorum(options?: CallOptions): Promise<QuorumDescription>;

  /**
   * Makes a node a voter of the quorum. The node must be a running observer; the call waits a while
   * for it to catch up. Does nothing if it is a voter already.
   */
  addVoter(nodeId: number, options?: CallOptions): Promise<void>;

  /**
   * Removes a voter, or a permanently lost observer, from the quorum.
   *
   * @param options `force` removes it even if no majority of the remaining voters is reachable. The
   *   metadata cannot change then until a majority is back
   */
  removeVoter(nodeId: number, options?: CallOptions & { readonly force?: boolean }): Promise<void>;

  /** Makes another voter the leader of the quorum. Does nothing if it leads already. */
  transferLeadership(nodeId: number, options?: CallOptions): Promise<void>;
}
