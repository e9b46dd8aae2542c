import type { Clock, Timer, Timers } from '../env/ports.ts';
import type { LogDirectory } from '../log/log-directory.ts';
import { idOf } from '../log/log-identity.ts';
import { isActive, type MetadataImage, type PartitionImage } from '../metadata/image.ts';
import { HAND_OVER_LEVEL, includesLevel, METADATA_VERSION, rangeOf } from '../model/features.ts';
import {
  type BrokerEpoch,
  type LeaderEpoch,
  type NodeId,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../model/ids.ts';
import type { Background } from '../telemetry/background.ts';
import type { Logger } from '../telemetry/logger.ts';
import { endOf, type LogEnd } from './divergence.ts';
import type { InSyncMember } from './in-sync-replicas.ts';
import type { Partition } from './partition.ts';
import { findSuccessor, type TailReport } from './successor.ts';

/** How long an elected replica with a truncated tail waits for replicas that may have more. */
const MAX_WAIT_MS = 30_000;
const ASK_AGAIN_MS = 100;
/** The most partitions in one request to the controller. */
const HAND_OVERS_MAX = 1_000;

/** The leader of a partition asks the controller to let another replica lead. */
export interface HandOver {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly successor: InSyncMember;
}

/** Asks a replica where its log ends, and whether it continues a log with this end. */
export interface LogEndQuestion extends TopicPartition {
  readonly end?: CandidateEnd | undefined;
}

interface CandidateEnd extends LogEnd {
  readonly topicId: string;
  /** The leader epoch in which the asking replica is elected. */
  readonly leaderEpoch: number;
}

export interface ReplicaEnd extends LogEnd {
  /** Some of its records cannot be read. */
  readonly damaged: boolean;
  /** See `TailReport`; false if the question has no end. */
  readonly continues: boolean;
  /** See `TailReport`. */
  readonly unchecked: boolean;
}

export interface TailCheckParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly background: Background;
  readonly logs: Pick<LogDirectory, 'hasTruncatedTail' | 'tailsAreChecked'>;
  image(): MetadataImage;
  /** Returns fewer answers than questions if the broker does not answer. */
  logEnds(nodeId: NodeId, questions: readonly LogEndQuestion[]): Promise<readonly ReplicaEnd[]>;
  /** Asks the controller to end each of these leader epochs. Rejects if the outcome is unknown. */
  handOver(handOvers: readonly HandOver[]): Promise<void>;
  /** The replica may lead now. */
  passed(partition: Partition): void;
}

type Replica = Pick<Partition, 'topicId' | 'topicPartition'>;

/** A replica that is elected, and does not lead yet. */
interface Candidate {
  readonly partition: Partition;
  state: PartitionImage;
  readonly sinceMs: number;
  /** They hold for this leader epoch only: a replica that loses its log begins the next. */
  readonly reports: Map<NodeId, TailReport & { readonly brokerEpoch: BrokerEpoch }>;
  /**
   * Once it is requested, the controller may commit it at any time. So the replica never leads in
   * that epoch.
   */
  handOver?: HandOver;
}

/**
 * Keeps an elected replica with a truncated tail from leading until it has compared its log with
 * the other replicas. Otherwise they would truncate acknowledged records to match it.
 */
export class TailChecks {
  readonly #self: NodeId;
  readonly #parts: TailCheckParts;
  /**
   * The replicas that may lack safe records at their end, by `idOf`: a replica that is renamed
   * still does.
   */
  readonly #unchecked = new Set<string>();
  readonly #candidates = new Map<string, Candidate>();
  /** Brokers that have not answered the last question yet. */
  readonly #asked = new Set<NodeId>();
  #isStarted = false;
  #isHandingOver = false;
  #timer: Timer | undefined;

  constructor(self: NodeId, parts: TailCheckParts) {
    this.#self = self;
    this.#parts = parts;
  }

  /**
   * Adds a replica that the broker has opened. One that is created after `start` is empty on
   * purpose and needs no check.
   */
  add(partition: Replica): void {
    if (!this.#isStarted && this.#parts.logs.hasTruncatedTail(partition.topicPartition))
      this.#unchecked.add(idOf(partition));
  }

  /** Call it when all replicas that the broker had at its start are added. */
  start(): void {
    this.#isStarted = true;
    this.#clearIfDone();
  }

  /** Whether the replica may still lack safe records at its end. */
  isUnchecked(partition: Replica): boolean {
    return this.#unchecked.has(idOf(partition));
  }

  /** The replica is gone, or needs no check any more. */
  remove(partition: Replica): void {
    this.withdraw(partition);
    if (this.#unchecked.size > 0 && this.#unchecked.delete(idOf(partition))) this.#clearIfDone();
  }

  /** The replica is closed for now. */
  withdraw(partition: Replica): void {
    if (this.#candidates.size > 0) this.#candidates.delete(idOf(partition));
  }

  /** Takes in the state of a partition. True if this replica is elected and must not lead yet. */
  holdsBack(partition: Partition, state: PartitionImage): boolean {
    if (this.#unchecked.size === 0 || !this.#unchecked.has(idOf(partition))) return false;
    const { leader, isr, replicas } = state;
    if (leader !== this.#self || partition.log.corruption !== null) {
      this.withdraw(partition);
      // The replica has joined another leader's ISR, so it has all safe records.
      if (leader !== null && isr.includes(this.#self)) this.remove(partition);
      return false;
    }
    if (replicas.length === 1 || !knowHandOver(this.#parts.image())) {
      if (replicas.length > 1) {
        const fields = { partition: partitionName(partition.topicPartition) };
        this.#parts.logger.warn(
          fields,
          'a replica that has cut its tail leads unchecked, as a broker of an earlier version is registered: acknowledged records may be lost',
        );
      }
      this.remove(partition);
      return false;
    }
    const before = this.#candidates.get(idOf(partition));
    if (before?.state.leaderEpoch === state.leaderEpoch) before.state = state;
    else {
      const sinceMs = this.#parts.clock.monotonicMs();
      this.#candidates.set(idOf(partition), { partition, state, sinceMs, reports: new Map() });
    }
    this.#checkAfter(0);
    return true;
  }

  stop(): void {
    this.#candidates.clear();
    this.#timer?.cancel();
  }

  #clearIfDone(): void {
    if (!this.#isStarted || this.#unchecked.size > 0) return;
    this.#parts.background('forget the cut tails', this.#parts.logs.tailsAreChecked());
  }

  #checkAfter(ms: number): void {
    this.#timer ??= this.#parts.timers.after(ms, () => {
      this.#timer = undefined;
      this.#decideAll();
      for (const { nodeId } of this.#parts.image().brokers.values()) {
        this.#parts.background('compare logs', this.#ask(nodeId));
      }
      if (this.#candidates.size > 0) this.#checkAfter(ASK_AGAIN_MS);
    });
  }

  async #ask(nodeId: NodeId): Promise<void> {
    const broker = this.#parts.image().brokers.get(nodeId)!;
    if (nodeId === this.#self || !isActive(broker) || this.#asked.has(nodeId)) return;
    const { brokerEpoch } = broker;
    const open = [...this.#candidates.values()].filter(
      ({ partition, state, reports }) =>
        state.replicas.includes(nodeId) &&
        reports.get(nodeId)?.brokerEpoch !== brokerEpoch &&
        !partition.follower.isTruncating,
    );
    if (open.length === 0) return;
    const questions = open.map(({ partition: { topicPartition, topicId, log }, state }) => ({
      ...topicPartition,
      end: { topicId, leaderEpoch: state.leaderEpoch, ...endOf(log) },
    }));
    this.#asked.add(nodeId);
    const ends = await this.#parts
      .logEnds(nodeId, questions)
      .finally(() => this.#asked.delete(nodeId));
    for (const [at, end] of ends.entries()) {
      open[at]?.reports.set(nodeId, { ...end, nodeId, brokerEpoch });
    }
    this.#decideAll();
  }

  #decideAll(): void {
    for (const candidate of this.#candidates.values()) {
      if (candidate.handOver === undefined) this.#decide(candidate);
    }
    this.#parts.background('hand partitions over', this.#handOver());
  }

  #decide(candidate: Candidate): void {
    const { partition, state, sinceMs } = candidate;
    const { clock, logger } = this.#parts;
    const { brokers } = this.#parts.image();
    const isOther = (node: NodeId): boolean => node !== this.#self;
    const others = state.replicas.filter(isOther);
    const reports = [...candidate.reports.values()].filter(({ nodeId, brokerEpoch }) => {
      const broker = brokers.get(nodeId);
      return isActive(broker) && broker?.brokerEpoch === brokerEpoch && others.includes(nodeId);
    });
    const safe = [...state.isr, ...state.eligible].filter(isOther);
    const { log, topicId, topicPartition } = partition;
    const active = others.filter((node) => isActive(brokers.get(node)));
    const { successor, isCertain } = findSuccessor({ log, others, safe, active, reports });
    const fields = { partition: partitionName(topicPartition), ...endOf(log), successor };
    if (!isCertain) {
      if (clock.monotonicMs() - sinceMs < MAX_WAIT_MS) return;
      logger.warn(
        fields,
        'a replica that has cut its tail waits no longer for the others: acknowledged records may be lost',
      );
    }
    if (successor === undefined) {
      this.remove(partition);
      this.#parts.passed(partition);
      return;
    }
    logger.info(fields, 'a replica that has cut its tail lets a longer one lead');
    candidate.handOver = {
      topicId,
      partition: topicPartition.partition,
      leaderEpoch: state.leaderEpoch,
      successor: { nodeId: successor, brokerEpoch: brokers.get(successor)!.brokerEpoch },
    };
  }

  /** Asks until the metadata show that the leader epoch has ended. */
  async #handOver(): Promise<void> {
    const due = [...this.#candidates.values()].flatMap(({ handOver }) => handOver ?? []);
    if (this.#isHandingOver || due.length === 0) return;
    this.#isHandingOver = true;
    try {
      await this.#parts.handOver(due.slice(0, HAND_OVERS_MAX));
    } catch (err) {
      this.#parts.logger.warn({ err }, 'it is not known whether partitions were handed over');
    }
    this.#isHandingOver = false;
  }
}

/**
 * Any node may become the controller, and one of an earlier version would never end the leader
 * epoch.
 */
const knowHandOver = ({ brokers }: MetadataImage): boolean =>
  [...brokers.values()].every(({ features }) =>
    includesLevel(rangeOf(features, METADATA_VERSION), HAND_OVER_LEVEL),
  );
