/** A coordinator has assigned a partition. */
export interface Grant {
  /**
   * The instance id of a static member, which keeps its epoch when it restarts; otherwise the
   * member id.
   */
  readonly owner: string;
  readonly epoch: number;
  readonly partition: number;
}

/**
 * The time from when a member hears that it has a partition until it says that it has given it up.
 */
export interface Ownership {
  readonly memberId: string;
  readonly partition: number;
  /** Where the coordinator told the member to start; -1 if nothing was committed. */
  readonly committedOffset: number;
  readonly fromMs: number;
  untilMs: number;
}

/** A commit that a coordinator has acknowledged. */
export interface Commit {
  readonly memberId: string;
  readonly partition: number;
  readonly offset: number;
  readonly sentMs: number;
  readonly answeredMs: number;
}

/** The group after the faults, when its last members have had time to rebalance. */
export interface SettledGroup {
  readonly state: string;
  readonly partitionCount: number;
  /** The partitions that each living member reads. */
  readonly shares: readonly (readonly number[])[];
  /** By partition. */
  readonly offsets: ReadonlyMap<number, number>;
}

/** What the members of the one group of a run have seen. The group reads one topic. */
export class GroupHistory {
  readonly grants: Grant[] = [];
  readonly ownerships: Ownership[] = [];
  readonly commits: Commit[] = [];
  settled: SettledGroup | undefined;

  /**
   * The ownerships, cut to the time in which the member was certainly in the group. An expelled
   * member learns that late, and a deposed coordinator still answers heartbeats. Only a stored
   * commit is proof.
   */
  provenOwnerships(): Ownership[] {
    const lastCommitMs = new Map(this.commits.map(({ memberId, sentMs }) => [memberId, sentMs]));
    return this.ownerships
      .map((each) => ({
        ...each,
        untilMs: Math.min(each.untilMs, lastCommitMs.get(each.memberId) ?? 0),
      }))
      .filter(({ fromMs, untilMs }) => fromMs < untilMs);
  }
}
