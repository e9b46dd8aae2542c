import { ApiError, Errors } from '../../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import type { QueueStateService } from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { Log } from '../../../core/log/log.ts';
import { metadataLevel, type TopicImage, topicByName } from '../../../core/metadata/image.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';
import type { QueueDeps } from './queue-deps.ts';

interface Deps extends Pick<QueueDeps, 'background'> {
  readonly replicas: Pick<ReplicaManager, 'image' | 'partition'>;
  isHeld(topic: string): boolean;
  retainedFrom(partition: Partition): number;
  leaderOf(topic: TopicImage, partition: number): QueueStateService;
}

/**
 * Keeps compaction from removing unfinished jobs. Each replica compacts by itself, and may lead
 * later, so a follower goes by the last answer of its leader.
 */
export class CompactionHolds {
  readonly #deps: Deps;
  readonly #answers = new WeakMap<Log, { offset: number; isAsking: boolean }>();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** The offset from which compaction must leave a log alone; in a table, only its tombstones. */
  heldFrom(log: Log): number {
    const { replicas, isHeld, retainedFrom, background } = this.#deps;
    const { topic, partition } = log.topicPartition;
    const isFree =
      !log.config.cleanupPolicy.includes('compact') ||
      !isHeld(topic) ||
      // Leaders of 0.5.0 cannot be asked.
      metadataLevel(replicas.image) < KEPT_JOBS_LEVEL;
    if (isFree) {
      this.#answers.delete(log);
      return Number.POSITIVE_INFINITY;
    }
    const replica = replicas.partition(topic, partition);
    if (replica?.log === log && replica.isLed) return retainedFrom(replica);
    const answer = this.#answers.get(log) ?? { offset: 0, isAsking: false };
    this.#answers.set(log, answer);
    if (!answer.isAsking) background('ask for the hold of a queue', this.#ask(log, answer));
    return answer.offset;
  }

  /** @throws ApiError NOT_LEADER_OR_FOLLOWER */
  atLeader({ topic, partition }: TopicPartition): number {
    const replica = this.#deps.replicas.partition(topic, partition);
    if (!replica?.isLed) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
    // A leader that has not heard of the queue yet knows no job.
    return this.#deps.isHeld(topic) ? this.#deps.retainedFrom(replica) : 0;
  }

  async #ask(
    { topicPartition }: Log,
    answer: { offset: number; isAsking: boolean },
  ): Promise<void> {
    const { replicas, leaderOf } = this.#deps;
    const topic = topicByName(replicas.image, topicPartition.topic);
    if (topic === undefined) return;
    answer.isAsking = true;
    try {
      const leader = leaderOf(topic, topicPartition.partition);
      answer.offset = (await leader.findHold(topicPartition)).offset;
    } catch (error) {
      // The next look of the cleaner asks again.
      if (!(error instanceof ApiError)) throw error;
    } finally {
      answer.isAsking = false;
    }
  }
}
