import type { Clock } from '../../base/env/ports.ts';
import { type NodeId, offset, type PartitionId, partitionName } from '../../base/model/ids.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { LeaderEpochs } from '../log/format/leader-epochs.ts';
import { isActive, type MetadataImage, type PartitionImage } from '../metadata/image.ts';
import { lastUncleanEpoch } from '../metadata/recovery-gaps.ts';
import { allowsUncleanElection } from '../metadata/topic-safety.ts';
import { endOf, isEmpty, type MarkedEnd } from './divergence.ts';
import type { AskLogEnds } from './log-ends.ts';
import type { Partition } from './partition.ts';

/**
 * How long a damaged replica leads if it is elected again. Two damaged replicas hand over to each
 * other, which lets a third copy the sound records of both, but each change interrupts clients.
 */
const LEADS_AGAIN_MS = 5_000;

export interface DamagedReplicaDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly background: Background;
  readonly logEnds: AskLogEnds;
  image(): MetadataImage;
  /** The next `update` will return 'refill'. */
  refill(replica: Partition): void;
}

/**
 * Decides for the `ReplicaManager` when a damaged replica steps back, and when it is deleted and
 * copied again. Both wait for another replica to show that it has the safe records, because the
 * metadata do not know of a disk that has come back older.
 */
export class DamagedReplicas {
  readonly #self: NodeId;
  readonly #deps: DamagedReplicaDeps;
  /** Replicas whose safe records a leader has. */
  readonly #redundant = new WeakSet<Partition>();
  readonly #leaderships = new WeakMap<Partition, { leaderEpoch: number; untilMs: number }>();
  /** Replicas that are refilled as soon as their leader shows their safe records. */
  readonly #waiting = new Map<Partition, PartitionImage>();
  /** Leaders that have not responded to the last request yet. */
  readonly #asked = new Set<NodeId>();
  /** The leader epoch that each removed replica had reached, by topic id and partition. */
  readonly #retiredEpochs = new Map<string, number>();

  constructor(self: NodeId, deps: DamagedReplicaDeps) {
    this.#self = self;
    this.#deps = deps;
  }

  /** Whether the controller should hear of this damaged replica. */
  mustReport(replica: Partition): boolean {
    const { log, topicId, topicPartition, follower } = replica;
    const { topics, brokers } = this.#deps.image();
    const { isr, eligible, leader, leaderEpoch } =
      topics.get(topicId)!.partitions[topicPartition.partition]!;
    const safe = [...isr, ...eligible];
    // The leader may add it to the ISR by an earlier report.
    if (!safe.includes(this.#self)) return follower.newestEpoch === leaderEpoch;
    // Even if no other replica has the records, so that the metadata show the loss.
    if (log.corruption !== null) return safe.length > 1 || leader === this.#self;
    // An eligible replica counts too: it cannot copy past the damage, so it may never be in sync.
    const others = safe.filter((node) => node !== this.#self && isActive(brokers.get(node)));
    if (leader !== this.#self) return others.length > 0;
    const hasSuccessor = replica.inSync?.progress.some(
      ({ nodeId, flushedOffset }) => others.includes(nodeId) && flushedOffset >= log.highWatermark,
    );
    return hasSuccessor === true && this.#hasLedEnough(replica, leaderEpoch);
  }

  /**
   * Takes in the state of a partition. A damaged replica is refilled, that is deleted and copied
   * again, if another broker leads, has its safe records, and has no report by which it could add this
   * replica to the ISR.
   */
  update(replica: Partition, state: PartitionImage): 'keep' | 'refill' {
    const { log, follower } = replica;
    if (!log.isDamaged) return 'keep';
    this.forget(replica);
    const { leader, leaderEpoch, isr, eligible } = state;
    if (leader === null || [leader, ...isr, ...eligible].includes(this.#self)) return 'keep';
    if (follower.newestEpoch === leaderEpoch) return 'keep';
    if (log.isStray || this.#redundant.has(replica)) return 'refill';
    const end = safeEndOf(replica);
    if (isEmpty(end) || !follower.protects(end)) return 'refill';
    this.#waiting.set(replica, state);
    return 'keep';
  }

  /** The replica is closed. */
  forget(replica: Partition): void {
    this.#waiting.delete(replica);
  }

  /** The replica is removed. If it is damaged, its files are kept for now. */
  retire(replica: Partition): void {
    this.forget(replica);
    const { log, topicId, topicPartition, follower } = replica;
    if (!log.isDamaged || log.isStray) return;
    const { markerEpoch, lastEpoch } = safeEndOf(replica);
    const reached = Math.max(0, follower.agreedEpoch, markerEpoch ?? lastEpoch);
    this.#retiredEpochs.set(`${topicId} ${topicPartition.partition}`, reached);
  }

  /**
   * Whether an operator's unclean election, or a recovery, has gone on without the kept files of a
   * damaged replica. Those from before a restart count as older than any election.
   */
  mayBeLastCopy({ topicId, partition }: PartitionId): boolean {
    const image = this.#deps.image();
    const topic = image.topics.get(topicId);
    const state = topic?.partitions[partition];
    // A recovery may have forgotten the topic, or the partition.
    if (topic === undefined || state === undefined) return !image.removedTopics.has(topicId);
    const reached = this.#retiredEpochs.get(`${topicId} ${partition}`) ?? 0;
    return reached < lastUncleanEpoch(state) && !allowsUncleanElection(image, topic);
  }

  /** Asks the leaders of the waiting replicas. Call it regularly. */
  compareAll(): void {
    for (const [leader, waiting] of Map.groupBy(this.#waiting, ([, state]) => state.leader!))
      this.#deps.background('compare damaged logs', this.#compare(leader, waiting));
  }

  stop(): void {
    this.#waiting.clear();
  }

  async #compare(leader: NodeId, waiting: readonly [Partition, PartitionImage][]): Promise<void> {
    if (this.#asked.has(leader)) return;
    const requests = waiting.map(([replica, { leaderEpoch }]) => ({
      ...replica.topicPartition,
      end: { topicId: replica.topicId, leaderEpoch, ...safeEndOf(replica) },
    }));
    this.#asked.add(leader);
    const ends = await this.#deps
      .logEnds(leader, requests)
      .finally(() => this.#asked.delete(leader));
    for (const [at, [replica, state]] of waiting.slice(0, ends.length).entries()) {
      // Meanwhile the partition may have changed, or the replica may have been closed.
      if (this.#waiting.get(replica) !== state) continue;
      const { continues, logStartOffset, unchecked, damaged } = ends[at]!;
      const { log, follower, topicPartition } = replica;
      const to = requests[at]!.end.nextOffset;
      if (continues || logStartOffset >= to) this.#redundant.add(replica);
      if (continues && logStartOffset < to) follower.conflict = undefined;
      if (this.#redundant.has(replica) || log.isStray) this.#deps.refill(replica);
      else if (!unchecked && !damaged && follower.conflict === undefined) {
        follower.conflict = { from: log.logStartOffset, to };
        this.#deps.logger.error(
          { partition: partitionName(topicPartition), highWatermark: to },
          'a damaged replica keeps its files, as its leader lacks acknowledged records; see varve cluster health',
        );
      }
    }
  }

  #hasLedEnough(replica: Partition, leaderEpoch: number): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    const last = this.#leaderships.get(replica);
    if (last?.leaderEpoch === leaderEpoch) return nowMs >= last.untilMs;
    this.#leaderships.set(replica, { leaderEpoch, untilMs: last ? nowMs + LEADS_AGAIN_MS : nowMs });
    return last === undefined;
  }
}

/** Where the safe records of a log end. Of an unreadable log, only the checkpoint knows that. */
function safeEndOf({ log, follower }: Partition): MarkedEnd {
  const { logStartOffset, leaderEpochs, highWatermark, markerEpoch } = log;
  const saved = log.corruption === null ? null : log.checkpoint();
  const safe = saved
    ? follower.safeEnd(saved.highWatermark, saved.endOffset)
    : follower.safeEnd(highWatermark, log.logEndOffset);
  const end = endOf({
    leaderEpochs: saved ? new LeaderEpochs(saved.epochs) : leaderEpochs,
    logStartOffset,
    logEndOffset: offset(Math.max(safe, logStartOffset)),
  });
  return { ...end, markerEpoch };
}
