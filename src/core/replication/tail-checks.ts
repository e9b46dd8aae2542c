import type { Timer, Timers } from '../../base/env/ports.ts';
import {
  type BrokerEpoch,
  type LeaderEpoch,
  type NodeId,
  offset,
  partitionName,
  type TopicId,
} from '../../base/model/ids.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Log } from '../log/log.ts';
import { idOf } from '../log/log-identity.ts';
import { isActive, type MetadataImage, type PartitionImage } from '../metadata/image.ts';
import { lastUncleanEpoch } from '../metadata/recovery-gaps.ts';
import { continues, endOf, type LogEnd, markedEndOf, predates } from './divergence.ts';
import type { InSyncMember } from './in-sync-replicas.ts';
import type { AskLogEnds, ReplicaEnd } from './log-ends.ts';
import type { Partition } from './partition.ts';
import { awaitedReplicas, findSuccessor, type TailCheck, type TailReport } from './successor.ts';
import { type Replica, type UncheckedDeps, UncheckedReplicas } from './unchecked-replicas.ts';

const ASK_AGAIN_MS = 100;
/**
 * How many rounds of requests a candidate with a witness waits for the other replicas in service.
 * They matter only if two disks are bad, and a broken link to one must not block the partition.
 */
const EXTRA_ROUNDS = 30;
/** The most partitions in one request to the controller. */
const HAND_OVERS_MAX = 1_000;
/** The most partitions that are decided without a return to the event loop. */
const DECIDED_AT_A_TIME = 2_000;

/** The leader of a partition asks the controller to let another replica lead. */
export interface HandOver {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly successor: InSyncMember;
}

export interface TailCheckDeps extends UncheckedDeps {
  readonly background: Background;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly logEnds: AskLogEnds;
  image(): MetadataImage;
  /** Asks the controller to end each of these leader epochs. Rejects if the outcome is unknown. */
  handOver(handOvers: readonly HandOver[]): Promise<void>;
  /** The replica may lead now. */
  passed(partition: Partition): void;
}

type Report = TailReport & ReplicaEnd & { readonly brokerEpoch: BrokerEpoch };

/** A replica that is elected, and does not lead yet. */
interface Candidate {
  readonly partition: Partition;
  state: PartitionImage;
  /** The brokers as they were at the last attempt to decide; undefined after any other news. */
  triedWith?: MetadataImage['brokers'] | undefined;
  /** The round of requests in which it found a witness. */
  witnessedIn?: number | undefined;
  /** The reports hold for this leader epoch only: a replica that loses its log begins the next. */
  readonly reports: Map<NodeId, Report>;
  /**
   * Once it is requested, the controller may commit it at any time. So the replica never leads in
   * that epoch.
   */
  handOver?: HandOver;
}

/**
 * Keeps a replica that returns from a crash from leading until it has compared its log with the
 * others. Its disk may have lost acknowledged records without a trace, and the others would
 * truncate their logs to match.
 */
export class TailChecks {
  readonly unchecked: UncheckedReplicas;
  readonly #self: NodeId;
  readonly #deps: TailCheckDeps;
  readonly #candidates = new Map<string, Candidate>();
  /** Brokers that have not answered the last request yet. */
  readonly #asked = new Set<NodeId>();
  #isHandingOver = false;
  #round = 0;
  #timer: Timer | undefined;

  constructor(self: NodeId, deps: TailCheckDeps) {
    this.#self = self;
    this.#deps = deps;
    this.unchecked = new UncheckedReplicas(deps);
  }

  /** Tells another broker where a log ends. Only an unclean election asks without its own `end`. */
  report(log: Log, end: LogEnd | undefined): ReplicaEnd {
    return {
      ...markedEndOf(log),
      logStartOffset: log.logStartOffset,
      damaged: log.isDamaged,
      continues: !!end && continues(log, end),
      unchecked: this.unchecked.has(log),
    };
  }

  /** The nodes for which an elected replica waits before it leads. */
  awaitedBy(replica: Replica): NodeId[] {
    const candidate = this.#candidates.get(idOf(replica));
    return candidate === undefined ? [] : awaitedReplicas(this.#checkOf(candidate));
  }

  /** The replica is gone, or needs no check any more. */
  remove(partition: Replica): void {
    this.withdraw(partition);
    this.unchecked.delete(partition);
  }

  /** The replica is closed for now. */
  withdraw(partition: Replica): void {
    if (this.#candidates.size > 0) this.#candidates.delete(idOf(partition));
  }

  /** Takes in the state of a partition. True if this replica is elected and must not lead yet. */
  holdsBack(partition: Partition, state: PartitionImage): boolean {
    if (!this.unchecked.has(partition)) return false;
    const { leader, isr, replicas } = state;
    if (leader !== this.#self || partition.log.corruption !== null) {
      this.withdraw(partition);
      // The replica has joined another leader's ISR, so it has all safe records.
      if (leader !== null && isr.includes(this.#self)) this.remove(partition);
      return false;
    }
    if (replicas.length === 1 || this.unchecked.isLossAccepted(partition, state)) {
      this.remove(partition);
      return false;
    }
    const before = this.#candidates.get(idOf(partition));
    if (before?.state.leaderEpoch === state.leaderEpoch) {
      before.state = state;
      before.triedWith = undefined;
    } else this.#candidates.set(idOf(partition), { partition, state, reports: new Map() });
    this.#checkAfter(0);
    return true;
  }

  stop(): void {
    this.#candidates.clear();
    this.#timer?.cancel();
    this.unchecked.stop();
  }

  #checkAfter(ms: number): void {
    this.#timer ??= this.#deps.timers.after(ms, () => {
      this.#timer = undefined;
      this.#round++;
      this.#decideAll();
      for (const { nodeId } of this.#deps.image().brokers.values()) {
        this.#deps.background('compare logs', this.#ask(nodeId));
      }
      if (this.#candidates.size > 0) this.#checkAfter(ASK_AGAIN_MS);
    });
  }

  async #ask(nodeId: NodeId): Promise<void> {
    const broker = this.#deps.image().brokers.get(nodeId)!;
    if (nodeId === this.#self || !isActive(broker) || this.#asked.has(nodeId)) return;
    const { brokerEpoch } = broker;
    const open = [...this.#candidates.values()].filter(
      ({ partition, state, reports }) =>
        state.replicas.includes(nodeId) &&
        reports.get(nodeId)?.brokerEpoch !== brokerEpoch &&
        !partition.follower.isTruncating,
    );
    if (open.length === 0) return;
    const requests = open.map(({ partition: { topicPartition, topicId, log }, state }) => ({
      ...topicPartition,
      end: { topicId, leaderEpoch: state.leaderEpoch, ...endOf(log) },
    }));
    this.#asked.add(nodeId);
    const ends = await this.#deps
      .logEnds(nodeId, requests)
      .finally(() => this.#asked.delete(nodeId));
    for (const [at, candidate] of open.slice(0, ends.length).entries()) {
      candidate.reports.set(nodeId, { ...ends[at]!, nodeId, brokerEpoch });
      candidate.triedWith = undefined;
    }
    this.#decideAll();
  }

  #decideAll(): void {
    const { brokers } = this.#deps.image();
    // A partition may wait for days, and must cost little meanwhile.
    const due = this.#candidates
      .values()
      .filter((each) => !each.handOver && (each.triedWith !== brokers || this.#isOverdue(each)));
    for (const candidate of due.take(DECIDED_AT_A_TIME)) {
      candidate.triedWith = brokers;
      this.#decide(candidate);
    }
    this.#deps.background('hand partitions over', this.#handOver());
  }

  #isOverdue({ witnessedIn }: Candidate): boolean {
    return witnessedIn !== undefined && this.#round >= witnessedIn + EXTRA_ROUNDS;
  }

  #checkOf({
    partition,
    state,
    reports,
  }: Candidate): Omit<TailCheck, 'reports'> & { reports: Report[] } {
    const { brokers } = this.#deps.image();
    const { replicas, adding, isr, eligible } = state;
    const others = replicas.filter((node) => node !== this.#self);
    const active = others.filter((node) => isActive(brokers.get(node)));
    return {
      own: markedEndOf(partition.log),
      others: others.filter((node) => !adding.includes(node)),
      safe: others.filter((node) => isr.includes(node) || eligible.includes(node)),
      active,
      reports: [...reports.values()].filter(
        ({ nodeId, brokerEpoch }) =>
          active.includes(nodeId) && brokers.get(nodeId)!.brokerEpoch === brokerEpoch,
      ),
    };
  }

  #decide(candidate: Candidate): void {
    const { partition, state } = candidate;
    const { topicId, topicPartition } = partition;
    const check = this.#checkOf(candidate);
    const hasWitness = awaitedReplicas({ ...check, active: [] }).length === 0;
    candidate.witnessedIn = hasWitness ? (candidate.witnessedIn ?? this.#round) : undefined;
    if (awaitedReplicas(check).length > 0 && !this.#isOverdue(candidate)) return;
    const successor = findSuccessor(check);
    if (successor === undefined) {
      const witnesses = check.reports.filter(
        (each) => check.safe.includes(each.nodeId) && !predates(each, lastUncleanEpoch(state)),
      );
      this.#raiseStart(partition, Math.max(0, ...witnesses.map((each) => each.logStartOffset)));
      this.remove(partition);
      this.#deps.passed(partition);
      return;
    }
    const fields = { partition: partitionName(topicPartition), ...check.own, successor };
    this.#deps.logger.info(fields, 'an unchecked replica lets a newer one lead');
    candidate.handOver = {
      topicId,
      partition: topicPartition.partition,
      leaderEpoch: state.leaderEpoch,
      successor: { nodeId: successor, brokerEpoch: candidate.reports.get(successor)!.brokerEpoch },
    };
  }

  /** An older disk may have missed only a deletion. The replica leads when it has repeated that. */
  #raiseStart({ log, follower }: Partition, witnessed: number): void {
    const start = offset(Math.min(witnessed, log.flushedOffset));
    if (start <= log.logStartOffset) return;
    this.#deps.background(
      'raise a log start',
      follower.truncate(() => log.advanceLogStart(start)),
    );
  }

  /** Asks until the metadata show that the leader epoch has ended. */
  async #handOver(): Promise<void> {
    const due = [...this.#candidates.values()].flatMap(({ handOver }) => handOver ?? []);
    if (this.#isHandingOver || due.length === 0) return;
    this.#isHandingOver = true;
    try {
      await this.#deps.handOver(due.slice(0, HAND_OVERS_MAX));
    } catch (err) {
      this.#deps.logger.warn({ err }, 'it is not known whether partitions were handed over');
    }
    this.#isHandingOver = false;
  }
}
