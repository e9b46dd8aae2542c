/** The limits of a whole queue. 0 stands for none. */
export interface QueueLimits {
  readonly rateJobs: number;
  readonly ratePerMs: number;
  /** How many jobs may start at once after an idle time; 1 if it is missing. */
  readonly burst?: number;
  readonly concurrency: number;
}

/** What the leader of some partitions of a queue tells its coordinator. */
export interface Demand {
  readonly nodeId: number;
  /** Random, and new whenever the node counts `serial` from the start. */
  readonly incarnation: number;
  readonly serial: number;
  /** How many partitions it has loaded. */
  readonly partitions: number;
  /** Whether a partition with running jobs has left it since the last demand that was answered. */
  readonly hasHandedOver: boolean;
  readonly running: number;
  /** The most jobs that it may run by its last allowance. */
  readonly slots: number;
  /** How many more jobs it could begin soon, and the highest priority among them. */
  readonly wanted: number;
  readonly priority: number;
  /** Since its last demand: the jobs that it has begun, and the tokens that it has not used. */
  readonly begun: number;
  readonly unused: number;
}

export interface Allowance {
  /** How many jobs the broker may start. */
  readonly tokens: number;
  /** The broker starts a job only while it runs fewer than this many. */
  readonly slots: number;
  /** The broker asks again after this long, unless it needs nothing. */
  readonly waitMs: number;
}

/** What the metadata say about the queue. */
export interface QueueFacts extends QueueLimits {
  readonly leaderIds: ReadonlySet<number>;
  /** Also those without a leader, as workers keep their jobs. */
  readonly partitions: number;
  /** How long workers go on with jobs that have no leader. */
  readonly claimMs: number;
}

/** An allowance ends so long after its leader has asked for it. */
export const ALLOWANCE_MS = 1_000;
/** A new coordinator waits so long for a leader that is silent. */
const READY_MS = 5_000;
const SHORTEST_WAIT_MS = 50;
const LONGEST_WAIT_MS = ALLOWANCE_MS / 2;
/** Tokens pile up for so long. It must outlast the wait between two demands of a busy leader. */
export const BURST_MS = 80;
/** Slots that do not divide among the leaders move on so long after their first use. */
const SLICE_MS = 250;

interface Leader {
  demand: Demand;
  heardMs: number;
  /** The most jobs that it may be running. */
  slots: number;
  /** The slots of its last response. */
  granted: number;
  /** When it began its first job of this time slice. Undefined while it waits for that. */
  sliceStartMs: number | undefined;
  /** `sliceStartMs` of the last completed time slice. */
  lastSliceMs: number;
  /** The tokens that it gets with its next demand. */
  credit: number;
}

const NEWCOMER = { slots: 0, granted: 0, sliceStartMs: undefined, lastSliceMs: -1, credit: 0 };

/**
 * Shares the rate and the concurrency of one queue among its leaders: equally among those with jobs
 * of the highest priority, and what they leave among the others. Times are monotonic.
 */
export class Allowances {
  /** The leader that has waited longest for a token comes first. */
  readonly #leaders = new Map<number, Leader>();
  /** The slots of former leaders. Their jobs may run on, and no leader has told of them yet. */
  readonly #orphans = { slots: 0, untilMs: 0 };
  readonly #beganMs: number;
  #isReady = false;
  #tokens = 1;
  /** The largest burst so far. A larger one is available at once. */
  #largestBurst = 1;
  #filledMs: number;
  #activeMs: number;

  constructor(nowMs: number) {
    this.#beganMs = this.#filledMs = this.#activeMs = nowMs;
  }

  /**
   * Undefined if a later demand has overtaken this one.
   * @param rateMs the time of the rate, which a test may move ahead of that of leases and slots
   */
  allow(
    demand: Demand,
    facts: QueueFacts,
    nowMs: number,
    rateMs: number = nowMs,
  ): Allowance | undefined {
    const known = this.#leaders.get(demand.nodeId);
    if (known?.demand.incarnation === demand.incarnation && known.demand.serial >= demand.serial)
      return undefined;
    if (known && (demand.hasHandedOver || known.demand.incarnation !== demand.incarnation))
      this.#orphan(known, facts, nowMs);
    const leader: Leader = known ?? { ...NEWCOMER, demand, heardMs: nowMs };
    this.#leaders.set(demand.nodeId, Object.assign(leader, { demand, heardMs: nowMs }));
    if (demand.begun > 0)
      [this.#activeMs, leader.sliceStartMs] = [nowMs, leader.sliceStartMs ?? nowMs];
    this.#expire(facts, nowMs);
    const slots = facts.concurrency > 0 ? this.#slotsOf(leader, facts) : 0;
    leader.granted = slots;
    // Until this response arrives, the leader may fill the slots of the last one.
    leader.slots = Math.max(slots, demand.slots, demand.running);
    if (facts.rateJobs > 0) this.#deal(demand.unused, facts, rateMs);
    // Tokens for jobs that may come are only those that no waiting job needs.
    const ahead = Math.max(0, Math.min(Math.floor(this.#tokens), 2 * demand.begun - leader.credit));
    const tokens = facts.rateJobs > 0 ? leader.credit + ahead : 0;
    if (tokens > 0) this.#tokens -= ahead;
    leader.credit = 0;
    if (tokens > 0) this.#activeMs = nowMs;
    const quietMs = Math.floor((nowMs - this.#activeMs) / 4);
    const waitMs = Math.min(LONGEST_WAIT_MS, Math.max(SHORTEST_WAIT_MS, quietMs));
    return { tokens, slots, waitMs };
  }

  #orphan({ slots }: Leader, { claimMs }: QueueFacts, nowMs: number): void {
    this.#orphans.slots += slots;
    this.#orphans.untilMs = nowMs + claimMs;
  }

  #expire(facts: QueueFacts, nowMs: number): void {
    for (const [nodeId, leader] of this.#leaders) {
      if (leader.sliceStartMs !== undefined && nowMs - leader.sliceStartMs >= SLICE_MS)
        [leader.lastSliceMs, leader.sliceStartMs] = [leader.sliceStartMs, undefined];
      if (nowMs - leader.heardMs <= ALLOWANCE_MS) continue;
      leader.demand = { ...leader.demand, wanted: 0, begun: 0 };
      if (!facts.leaderIds.has(nodeId) && this.#leaders.delete(nodeId))
        this.#orphan(leader, facts, nowMs);
    }
    const leading = [...this.#leaders.values()].filter(({ demand }) =>
      facts.leaderIds.has(demand.nodeId),
    );
    // A partition that has moved may still count at its former leader, too.
    const knowsAll =
      leading.length === facts.leaderIds.size &&
      sum(leading, ({ demand }) => demand.partitions) >= facts.partitions;
    if (knowsAll || nowMs > this.#orphans.untilMs) this.#orphans.slots = 0;
    // A new coordinator does not know what runs until every partition has told it.
    this.#isReady ||= knowsAll || nowMs - this.#beganMs > READY_MS;
  }

  #slotsOf(asking: Leader, facts: QueueFacts): number {
    const leaders = [...this.#leaders.values()].sort((a, b) => a.lastSliceMs - b.lastSliceMs);
    if (!this.#isReady) return 0;
    const wanting = leaders.filter(({ demand }) => demand.wanted > 0);
    // A leader without waiting jobs cannot give its running ones up.
    const kept = sum(leaders, ({ demand }) => (demand.wanted > 0 ? 0 : demand.running));
    const needOf = ({ demand }: Leader): number => demand.running + demand.wanted;
    const shares = divide(facts.concurrency - kept, wanting, needOf);
    // Slots for jobs that may come are only those that no waiting job needs.
    const spare = facts.concurrency - kept - sum(wanting, (leader) => shares.get(leader)!);
    const ahead = divide(spare, leaders, ({ demand }) => 2 * demand.begun).get(asking) ?? 0;
    const share = (shares.get(asking) ?? (ahead > 0 ? asking.demand.running : 0)) + ahead;
    const taken = sum(leaders, (leader) => (leader === asking ? 0 : leader.slots));
    return Math.max(0, Math.min(share, facts.concurrency - taken - this.#orphans.slots));
  }

  #deal(unused: number, limits: QueueLimits, nowMs: number): void {
    const { rateJobs, ratePerMs, burst = 1, concurrency } = limits;
    this.#tokens += Math.max(0, burst - this.#largestBurst);
    this.#largestBurst = Math.max(burst, this.#largestBurst);
    const leaders = [...this.#leaders.values()];
    const perMs = rateJobs / ratePerMs;
    this.#tokens += unused + (nowMs - this.#filledMs) * perMs;
    this.#filledMs = nowMs;
    // A token is of no use without a slot. One that is full becomes free soon if the jobs are quick.
    const wantedBy = ({ granted, demand: { running, begun, wanted } }: Leader): number =>
      concurrency === 0 || granted > running || (granted > 0 && begun > running) ? wanted : 0;
    // Credit of a higher rate would be a debt that the lower one takes long to pay off.
    if (sum(leaders, ({ credit }) => credit) > burst + BURST_MS * perMs)
      for (const leader of leaders) leader.credit = 0;
    for (const leader of leaders) {
      const surplus = Math.max(0, leader.credit - wantedBy(leader));
      leader.credit -= surplus;
      this.#tokens += surplus;
    }
    // Credit counts as in the bucket, or the leaders could save up for a burst.
    const credit = sum(leaders, (leader) => leader.credit);
    this.#tokens = Math.min(this.#tokens, burst + BURST_MS * perMs - credit);
    const needOf = (leader: Leader): number => wantedBy(leader) - leader.credit;
    const shares = divide(Math.floor(this.#tokens), leaders, needOf);
    const least = Math.min(...shares.values());
    for (const [leader, share] of shares) {
      leader.credit += share;
      this.#tokens -= share;
      if (share > least && this.#leaders.delete(leader.demand.nodeId))
        this.#leaders.set(leader.demand.nodeId, leader);
    }
  }
}

const sum = (leaders: readonly Leader[], of: (leader: Leader) => number): number =>
  leaders.reduce((total, leader) => total + of(leader), 0);

/** Max-min fair shares within each priority. The first leaders get what does not divide. */
function divide(
  total: number,
  leaders: readonly Leader[],
  needOf: (leader: Leader) => number,
): Map<Leader, number> {
  const needy = leaders.filter((leader) => needOf(leader) > 0);
  const shares = new Map(needy.map((leader) => [leader, 0]));
  const tiers = [...Map.groupBy(needy, ({ demand }) => demand.priority)];
  let left = total;
  for (let [, tier] of tiers.sort(([a], [b]) => b - a)) {
    while (left > 0 && tier.length > 0) {
      const each = Math.max(1, Math.floor(left / tier.length));
      for (const leader of tier) {
        const more = Math.min(each, left, needOf(leader) - shares.get(leader)!);
        shares.set(leader, shares.get(leader)! + more);
        left -= more;
      }
      tier = tier.filter((leader) => shares.get(leader)! < needOf(leader));
    }
  }
  return shares;
}
