import {
  type BrokerEpoch,
  NO_BROKER_EPOCH,
  type NodeId,
  type Offset,
  offset,
} from '../../base/model/ids.ts';
import { nextHighWatermark } from './high-watermark.ts';

/** The replicas of a partition, as the metadata have them. */
export interface ReplicaSets {
  /** The preferred leader first. */
  readonly replicas: readonly NodeId[];
  readonly isr: readonly NodeId[];
  /** Raised by every change of the partition. */
  readonly partitionEpoch: number;
  /** `min(min.insync.replicas, replication factor)`. */
  readonly minInSync: number;
}

/** The progress that a follower reports. */
export interface FollowerReport {
  /** The incarnation of the broker that reports it. */
  readonly brokerEpoch: BrokerEpoch;
  /** Exclusive. All below is as durable on the follower as the topic asks. */
  readonly flushedOffset: Offset;
  readonly logStartOffset: Offset;
}

/** The progress of a replica, as the leader knows it. */
export interface ReplicaProgress {
  readonly nodeId: NodeId;
  /** -1 if the replica has not reported in this leader epoch. */
  readonly flushedOffset: Offset | -1;
}

/** A member of an in-sync set that is proposed to the controller. */
export interface InSyncMember {
  readonly nodeId: NodeId;
  /**
   * The incarnation that has caught up; -1 for a member that stays and has not reported in this
   * leader epoch.
   */
  readonly brokerEpoch: BrokerEpoch;
}

/** The in-sync set that a leader asks the controller for. */
export interface IsrProposal {
  readonly partitionEpoch: number;
  /** The members besides the leader, which the request names anyway. */
  readonly followers: readonly InSyncMember[];
}

/** What a leader needs to know to check its ISR. */
export interface LeaderView {
  readonly highWatermark: Offset;
  /** Where the log ended when the leadership began. */
  readonly epochStartOffset: Offset;
  readonly logStartOffset: Offset;
  /**
   * Whether this incarnation of a broker is in service, and still follows this one.
   *
   * @param staying the members that stay in the ISR; a degraded broker joins only if they need it
   */
  canJoin(nodeId: NodeId, brokerEpoch: BrokerEpoch, staying: readonly NodeId[]): boolean;
}

/** The log end offset that a follower has to reach, and since when. */
interface CatchUp {
  readonly offset: Offset;
  readonly sinceMs: number;
}

/**
 * The replicas of a partition as its leader sees them during one leader epoch. Pure: time comes in
 * from outside.
 *
 * An ISR change in flight may be committed already, or may never be. So the high watermark waits
 * for the members of the committed ISR and of every ISR that was proposed since (Kafka's maximal
 * ISR). Only the committed ISR counts towards the minimum.
 */
export class InSyncReplicas {
  readonly #self: NodeId;
  #sets: ReplicaSets;
  readonly #reports = new Map<NodeId, FollowerReport>();
  readonly #catchUps = new Map<NodeId, CatchUp>();
  /** Members of the committed ISR that have lagged for too long. */
  readonly #slow = new Set<NodeId>();
  /**
   * The flushed offset at which each follower was last found too slow. Below the minimum the high
   * watermark stands still, so such a follower would otherwise leave and join the ISR for ever.
   */
  readonly #stalledAt = new Map<NodeId, number>();
  /** Members of the committed ISR that hold up records and send nothing. */
  #silent: readonly NodeId[] = [];
  /** Members of the sets that were proposed since the committed one. */
  readonly #proposed = new Set<NodeId>();
  /** The outcome of a proposal is unknown. Only another change of the partition rules it out. */
  #isUncertain = false;
  /**
   * The controller has committed a newer change of the partition, which has not reached this broker
   * yet.
   */
  #isOutdated = false;

  constructor(self: NodeId, sets: ReplicaSets) {
    this.#self = self;
    this.#sets = sets;
  }

  get sets(): ReplicaSets {
    return this.#sets;
  }

  /** Whether the ISR has `min.insync.replicas` members, so that new records can become safe. */
  get hasMinInSync(): boolean {
    return this.#sets.isr.length >= this.#sets.minInSync;
  }

  /**
   * Whether no replica that may lead next has a record that the leader lacks. With too few in sync,
   * a former member may lead.
   */
  get haveMatched(): boolean {
    return this.hasMinInSync && this.mayLead.values().every((node) => this.#reports.has(node));
  }

  /** Whether the ISR has a member besides the leader. */
  get hasOthers(): boolean {
    return this.#sets.isr.length > 1;
  }

  /** Whether a follower is in sync and can serve a reader at that offset. */
  canServe(node: NodeId, from: Offset): boolean {
    const report = this.#reports.get(node);
    if (report === undefined || !this.#sets.isr.includes(node)) return false;
    return report.logStartOffset <= from && report.flushedOffset >= from;
  }

  /** All replicas but the leader. */
  get progress(): readonly ReplicaProgress[] {
    return this.#sets.replicas
      .filter((node) => node !== this.#self)
      .map((nodeId) => ({ nodeId, flushedOffset: this.#reports.get(nodeId)?.flushedOffset ?? -1 }));
  }

  /** Takes in a committed change. It rules out all earlier proposals. */
  committed(sets: ReplicaSets): void {
    if (sets.partitionEpoch > this.#sets.partitionEpoch) this.#forgetProposals();
    this.#sets = sets;
    for (const node of this.#slow) if (!sets.isr.includes(node)) this.#slow.delete(node);
  }

  /** Takes in the progress of a follower whose log has not diverged from the leader's. */
  report(node: NodeId, report: FollowerReport): void {
    this.#reports.set(node, report);
  }

  /**
   * The lowest flushed offset of the replicas that are or may be in sync; `current` if that is not
   * known.
   */
  highWatermark(current: Offset, ownFlushedOffset: Offset): Offset {
    if (!this.hasMinInSync) return current;
    const flushed = [ownFlushedOffset];
    for (const node of this.mayLead) {
      const report = this.#reports.get(node);
      if (report === undefined) return current;
      flushed.push(report.flushedOffset);
    }
    return nextHighWatermark(current, flushed);
  }

  /**
   * The lowest log start offset of the replicas that are or may be in sync. It is 0 while one of
   * them has not reported. It is also 0 while too few are in sync, because a former member may then
   * lead next.
   */
  lowestLogStart(ownLogStart: Offset): Offset {
    if (!this.hasMinInSync) return offset(0);
    const starts = [...this.mayLead].map((node) => this.#reports.get(node)?.logStartOffset ?? 0);
    return offset(Math.min(ownLogStart, ...starts));
  }

  /**
   * Finds the followers that have lagged for longer than `lagMaxMs`. Call it several times within
   * that time, until `isComplete`.
   *
   * @param hasStoodStill the process was paused, so the reports of the followers are not read yet
   */
  checkLag(nowMs: number, logEndOffset: Offset, lagMaxMs: number, hasStoodStill: boolean): void {
    if (this.isComplete(logEndOffset)) {
      // The next call may come much later, and must not count from now.
      this.#catchUps.clear();
      this.#slow.clear();
      return;
    }
    for (const node of this.#sets.isr) {
      if (node === this.#self) continue;
      const catchUp = this.#catchUps.get(node);
      const flushedOffset = this.#reports.get(node)?.flushedOffset ?? -1;
      if (catchUp === undefined || hasStoodStill || flushedOffset >= catchUp.offset) {
        this.#catchUps.set(node, { offset: logEndOffset, sinceMs: nowMs });
        this.#slow.delete(node);
      } else if (nowMs - catchUp.sinceMs > lagMaxMs) {
        this.#slow.add(node);
        this.#stalledAt.set(node, flushedOffset);
      }
    }
  }

  /**
   * Finds the silent followers that have lagged since `sinceMs` or longer. The controller does not
   * fence one whose only broken link is to this leader. Call it after `checkLag`.
   */
  checkSilence(sinceMs: number, isSilent: (node: NodeId) => boolean): void {
    this.#silent = this.#sets.isr.filter((node) => {
      const catchUp = this.#catchUps.get(node);
      return catchUp !== undefined && catchUp.sinceMs <= sinceMs && isSilent(node);
    });
  }

  /** Whether all replicas are in sync and have the whole log. Time alone then changes nothing. */
  isComplete(logEndOffset: Offset): boolean {
    const { replicas, isr } = this.#sets;
    const hasAll = (node: NodeId): boolean =>
      node === this.#self || (this.#reports.get(node)?.flushedOffset ?? -1) >= logEndOffset;
    return isr.length === replicas.length && isr.every(hasAll);
  }

  /** The ISR change that is needed; `undefined` if the ISR is right. */
  wanted(view: LeaderView): IsrProposal | undefined {
    if (this.#isOutdated) return undefined;
    const { replicas, isr, partitionEpoch, minInSync } = this.#sets;
    const timely = isr.filter((node) => !this.#slow.has(node));
    const heard = timely.filter((node) => !this.#silent.includes(node));
    const joining = (staying: readonly NodeId[]): NodeId[] =>
      replicas.filter((node) => !isr.includes(node) && this.#hasCaughtUp(node, view, staying));
    // Below the minimum writes stop anyway, so a silent follower that no other can replace gets the
    // whole lag limit.
    const stays = heard.length + joining(heard).length >= minInSync ? heard : timely;
    const joins = joining(stays);
    if (joins.length === 0 && stays.length === isr.length && !this.#isUncertain) return undefined;
    const followers = [...stays, ...joins]
      .filter((node) => node !== this.#self)
      .map((nodeId) => ({
        nodeId,
        brokerEpoch: this.#reports.get(nodeId)?.brokerEpoch ?? NO_BROKER_EPOCH,
      }));
    return { partitionEpoch, followers };
  }

  /** Call it when the proposal is sent. From then on it may be committed. */
  propose({ followers }: IsrProposal): void {
    for (const { nodeId } of followers) this.#proposed.add(nodeId);
  }

  /** The controller has committed this change or an earlier one. The metadata will say which. */
  outdated({ partitionEpoch }: IsrProposal): void {
    if (partitionEpoch === this.#sets.partitionEpoch) this.#isOutdated = true;
  }

  /** The controller has refused a proposal for certain. */
  refused({ partitionEpoch }: IsrProposal): void {
    // An earlier proposal may still be in flight.
    if (partitionEpoch === this.#sets.partitionEpoch && !this.#isUncertain) this.#proposed.clear();
  }

  /** Records that it is not known whether the controller has committed a proposal. */
  uncertain({ partitionEpoch }: IsrProposal): void {
    if (partitionEpoch === this.#sets.partitionEpoch) this.#isUncertain = true;
  }

  /**
   * A replica may join the ISR only with every record that was ever safe. Those lie below the start
   * of the leader's epoch or below the high watermark. It must also have deleted what the leader
   * has deleted.
   */
  #hasCaughtUp(
    node: NodeId,
    { highWatermark, epochStartOffset, logStartOffset, canJoin }: LeaderView,
    staying: readonly NodeId[],
  ): boolean {
    const report = this.#reports.get(node);
    return (
      report !== undefined &&
      report.logStartOffset >= logStartOffset &&
      report.flushedOffset >= highWatermark &&
      report.flushedOffset >= epochStartOffset &&
      report.flushedOffset > (this.#stalledAt.get(node) ?? -1) &&
      canJoin(node, report.brokerEpoch, staying)
    );
  }

  /** The other replicas that are, or may be, in sync. */
  get mayLead(): ReadonlySet<NodeId> {
    const nodes = new Set([...this.#sets.isr, ...this.#proposed]);
    nodes.delete(this.#self);
    return nodes;
  }

  #forgetProposals(): void {
    this.#proposed.clear();
    this.#isUncertain = false;
    this.#isOutdated = false;
  }
}
