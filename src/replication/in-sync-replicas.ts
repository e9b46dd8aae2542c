import {
  type BrokerEpoch,
  NO_BROKER_EPOCH,
  type NodeId,
  type Offset,
  offset,
} from '../model/ids.ts';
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

/** How far a follower has come. */
export interface FollowerReport {
  /** The incarnation that says so. */
  readonly brokerEpoch: BrokerEpoch;
  /** Exclusive end of what is as durable on it as the topic asks. */
  readonly flushedOffset: Offset;
  readonly logStartOffset: Offset;
}

/** How much a replica has. */
export interface ReplicaProgress {
  readonly nodeId: NodeId;
  /** -1 for one that has not been heard of in this leader epoch. */
  readonly flushedOffset: Offset | -1;
}

/** A member of an in-sync set that is proposed to the controller. */
export interface InSyncMember {
  readonly nodeId: NodeId;
  /** The incarnation that has caught up; -1 for one that stays and has not been heard of in this leader epoch. */
  readonly brokerEpoch: BrokerEpoch;
}

/** The in-sync set that a leader asks the controller for. */
export interface IsrProposal {
  readonly partitionEpoch: number;
  /** The leader is one of them; it is known by the request. */
  readonly followers: readonly InSyncMember[];
}

/** The facts by which a leader looks whether its in-sync set is right. */
export interface LeaderView {
  readonly highWatermark: Offset;
  /** Where the log ended when the leadership began. */
  readonly epochStartOffset: Offset;
  readonly logStartOffset: Offset;
  /** Whether this incarnation of a broker is in service, and still follows this one. */
  canJoin(nodeId: NodeId, brokerEpoch: BrokerEpoch): boolean;
}

/** Since when a follower has not reached an offset that the log had then. */
interface CatchUp {
  readonly offset: Offset;
  readonly sinceMs: number;
}

/**
 * The replicas of a partition as its leader sees them during one leader epoch. Pure: time comes in from
 * outside.
 *
 * A change of the in-sync set that is on its way may be committed already, or never be. So the high watermark
 * waits for the members of the committed set and of every set that was proposed since, and only the committed
 * one counts towards the minimum.
 */
export class InSyncReplicas {
  readonly #self: NodeId;
  #sets: ReplicaSets;
  readonly #reports = new Map<NodeId, FollowerReport>();
  readonly #catchUps = new Map<NodeId, CatchUp>();
  /** In sync by the metadata, and behind for too long. */
  readonly #slow = new Set<NodeId>();
  /** Members of the sets that were proposed since the committed one. */
  readonly #proposed = new Set<NodeId>();
  /** It is not known what became of a proposal: only another change of the partition rules it out. */
  #isUncertain = false;
  /** The metadata have changed since the committed set, and the change is on its way here. */
  #isOutdated = false;

  constructor(self: NodeId, sets: ReplicaSets) {
    this.#self = self;
    this.#sets = sets;
  }

  get sets(): ReplicaSets {
    return this.#sets;
  }

  /** Whether what is appended now can become safe. */
  get hasMinInSync(): boolean {
    return this.#sets.isr.length >= this.#sets.minInSync;
  }

  /** Whether the leader is not the only one in sync. */
  get hasOthers(): boolean {
    return this.#sets.isr.length > 1;
  }

  /** Whether a follower in sync has what comes from an offset on, as far as there is anything. */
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

  /** A change is committed; it rules out everything that was proposed before. */
  committed(sets: ReplicaSets): void {
    if (sets.partitionEpoch > this.#sets.partitionEpoch) this.#forgetProposals();
    this.#sets = sets;
    for (const node of this.#slow) if (!sets.isr.includes(node)) this.#slow.delete(node);
  }

  /** A follower, whose log has not diverged from the leader's, has come so far. */
  report(node: NodeId, report: FollowerReport): void {
    this.#reports.set(node, report);
  }

  /** Up to where every replica that is, or may be, in sync has flushed; `current` if that is not known. */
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
   * The lowest log start of every replica that is, or may be, in sync; 0 while one of them has not told. And 0 while
   * they are too few: then others may lead next, which were in sync before.
   */
  lowestLogStart(ownLogStart: Offset): Offset {
    if (!this.hasMinInSync) return offset(0);
    const starts = [...this.mayLead].map((node) => this.#reports.get(node)?.logStartOffset ?? 0);
    return offset(Math.min(ownLogStart, ...starts));
  }

  /**
   * Finds out who has been behind for longer than `lagMaxMs`. To be called several times within that.
   *
   * @param hasStoodStill the process did not run for a while: what the followers have reported is not read yet
   */
  checkLag(nowMs: number, logEndOffset: Offset, lagMaxMs: number, hasStoodStill: boolean): void {
    for (const node of this.#sets.isr) {
      if (node === this.#self) continue;
      const catchUp = this.#catchUps.get(node);
      const flushedOffset = this.#reports.get(node)?.flushedOffset ?? -1;
      if (catchUp === undefined || hasStoodStill || flushedOffset >= catchUp.offset) {
        this.#catchUps.set(node, { offset: logEndOffset, sinceMs: nowMs });
        this.#slow.delete(node);
      } else if (nowMs - catchUp.sinceMs > lagMaxMs) {
        this.#slow.add(node);
      }
    }
  }

  /** The change of the in-sync set that is needed; `undefined` if it is right. */
  wanted(view: LeaderView): IsrProposal | undefined {
    if (this.#isOutdated) return undefined;
    const { replicas, isr, partitionEpoch } = this.#sets;
    const stays = isr.filter((node) => !this.#slow.has(node));
    const joins = replicas.filter((node) => !isr.includes(node) && this.#hasCaughtUp(node, view));
    if (joins.length === 0 && stays.length === isr.length && !this.#isUncertain) return undefined;
    const followers = [...stays, ...joins]
      .filter((node) => node !== this.#self)
      .map((nodeId) => ({
        nodeId,
        brokerEpoch: this.#reports.get(nodeId)?.brokerEpoch ?? NO_BROKER_EPOCH,
      }));
    return { partitionEpoch, followers };
  }

  /** The proposal is sent: from now on it may be committed. */
  propose({ followers }: IsrProposal): void {
    for (const { nodeId } of followers) this.#proposed.add(nodeId);
  }

  /** The controller has made the change, or has made another one before: the metadata will say which. */
  outdated({ partitionEpoch }: IsrProposal): void {
    if (partitionEpoch === this.#sets.partitionEpoch) this.#isOutdated = true;
  }

  /** The controller has refused a proposal for certain. */
  refused({ partitionEpoch }: IsrProposal): void {
    // An earlier one may still be on its way.
    if (partitionEpoch === this.#sets.partitionEpoch && !this.#isUncertain) this.#proposed.clear();
  }

  /** Nobody can say whether the controller has carried out a proposal. */
  uncertain({ partitionEpoch }: IsrProposal): void {
    if (partitionEpoch === this.#sets.partitionEpoch) this.#isUncertain = true;
  }

  /**
   * Only a replica with all that was ever safe may join: that lies below the start of the leader's epoch, or below
   * the high watermark. And only one without what was deleted.
   */
  #hasCaughtUp(
    node: NodeId,
    { highWatermark, epochStartOffset, logStartOffset, canJoin }: LeaderView,
  ): boolean {
    const report = this.#reports.get(node);
    return (
      report !== undefined &&
      report.logStartOffset >= logStartOffset &&
      report.flushedOffset >= highWatermark &&
      report.flushedOffset >= epochStartOffset &&
      canJoin(node, report.brokerEpoch)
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
