import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import { nodeCaller } from '../../../base/model/caller.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { ControllerApi } from '../../controller/api/controller-api.ts';
import type { LogDirectory } from '../../log/log-directory.ts';
import {
  type DeletedTopicImage,
  deletedTopics,
  hasDeletedTopics,
  type MetadataImage,
} from '../../metadata/image.ts';
import type { ClusterTime } from '../cluster-time.ts';
import type { TopicListeners } from './topic-listeners.ts';

const CHECK_MS = 1_000;
/** Nodes carry out an entry of the metadata in one turn. */
const PURGED_AT_A_TIME = 500;

export interface TopicPurgesDeps {
  readonly clock: Clock;
  readonly clusterTime: Pick<ClusterTime, 'confirmedMs'>;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly background: Background;
  readonly controller: Pick<ControllerApi, 'purgeTopics'>;
  readonly logs: Pick<LogDirectory, 'log' | 'missingBytes'>;
  readonly topicListeners: Pick<TopicListeners, 'stillNeeded' | 'stillNeededAfterWait'>;
  readonly partitionsMax: number;
  image(): MetadataImage;
  /** Whether this node is the active controller. */
  isActive(): boolean;
}

/**
 * Asks the controller to purge deleted topics. The node of the active controller does so for those
 * that are too old or too many, and each broker for those whose space it needs. No broker removes a
 * replica by itself: it would still count as in sync, and could lead without its records after an
 * undelete.
 */
export class TopicPurges {
  readonly #deps: TopicPurgesDeps;
  readonly #task: PeriodicTask;
  #isStopped = false;

  constructor(deps: TopicPurgesDeps) {
    this.#deps = deps;
    this.#task = new PeriodicTask(deps, {
      name: 'purge deleted topics',
      intervalMs: CHECK_MS,
      run: () => this.#check(),
      isNeeded: () => hasDeletedTopics(deps.image()),
      firesOnSkip: true,
    });
  }

  /** Checks regularly while there are deleted topics. */
  follow(): void {
    this.#task.start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#task.stop();
  }

  async #check(): Promise<void> {
    const { clusterTime, logs, partitionsMax, image, isActive } = this.#deps;
    const deleted = () => deletedTopics(image());
    try {
      if (isActive()) {
        const nowMs = clusterTime.confirmedMs() ?? -1;
        const expired = deleted().filter(({ deletion }) => deletion.purgeAtMs <= nowMs);
        await this.#purge(await this.#unneeded(expired), 'delete.topic.retention.ms has passed');
        const all = deleted();
        const excess = all.reduce((sum, topic) => sum + partitionsOf(topic), -partitionsMax);
        const isEmpty = (topic: DeletedTopicImage) =>
          this.#sizesOf(topic).every((size) => size === 0);
        const emptyFirst =
          excess > 0 ? [...all.filter(isEmpty), ...all.filter((topic) => !isEmpty(topic))] : [];
        // One wrong request may name many topics. They stay, and no others go in their place.
        const lastMs = all.at(-1)?.deletion.deletedAtMs;
        const surplus = ofLargestUsers(emptyFirst, excess, partitionsOf).filter(
          ({ deletion }) => deletion.deletedAtMs !== lastMs,
        );
        await this.#purge(
          await this.#unneeded(surplus),
          'deleted topics exceed delete.topic.partitions.max',
        );
      }
      if (this.#isStopped) return;
      const missingBytes = await logs.missingBytes();
      const large = ofLargestUsers(deleted(), missingBytes, (topic) =>
        this.#sizesOf(topic).reduce<number>((sum, size = 0) => sum + size, 0),
      );
      const { topicListeners, logger } = this.#deps;
      for (const [topicId, reason] of await topicListeners.stillNeededAfterWait(large))
        logger.warn({ topicId, reason }, 'the disk runs short, so a purge cannot wait');
      await this.#purge(large, 'the disk of this broker runs short', 'warn');
    } catch (error) {
      // There is no controller now. The next check asks again.
      if (!(error instanceof ApiError)) throw error;
    }
  }

  async #unneeded(topics: readonly DeletedTopicImage[]): Promise<DeletedTopicImage[]> {
    const needed = await this.#deps.topicListeners.stillNeeded(topics);
    return topics.filter(({ topicId }) => !needed.has(topicId));
  }

  /** Undefined for a partition of which this broker has no replica. */
  #sizesOf({ name: topic, partitions }: DeletedTopicImage): (number | undefined)[] {
    return partitions.map((_, partition) => this.#deps.logs.log({ topic, partition })?.sizeInBytes);
  }

  async #purge(
    due: readonly DeletedTopicImage[],
    reason: string,
    level: 'info' | 'warn' = 'info',
  ): Promise<void> {
    const { controller, logger } = this.#deps;
    for (let at = 0; at < due.length && !this.#isStopped; at += PURGED_AT_A_TIME) {
      const topics = due
        .slice(at, at + PURGED_AT_A_TIME)
        .map(({ topicId, deletion: { name, deletedAtMs } }) => ({ name, topicId, deletedAtMs }));
      const purged = await controller.purgeTopics({ topics }, nodeCaller);
      for (const { name, topicIds, snapshots } of purged.topics)
        for (const topicId of topicIds)
          logger[level]({ topic: name, topicId, snapshots, reason }, 'a deleted topic was purged');
    }
  }
}

const partitionsOf = ({ partitions }: DeletedTopicImage): number => partitions.length;

/**
 * Topics that together free `needed`. Each is the first of the principal whose deleted topics then
 * use the most. It leaves out those that free nothing.
 */
function ofLargestUsers(
  topics: readonly DeletedTopicImage[],
  needed: number,
  freedBy: (topic: DeletedTopicImage) => number,
): DeletedTopicImage[] {
  if (needed <= 0) return [];
  const usage = new Map<string | undefined, number>();
  // A topic is checked when its principal has only this topic and the later ones left.
  const candidates = topics.toReversed().map((topic) => {
    const freed = freedBy(topic);
    const used = (usage.get(topic.deletion.deletedBy) ?? 0) + freed;
    usage.set(topic.deletion.deletedBy, used);
    return { topic, freed, used };
  });
  const chosen: DeletedTopicImage[] = [];
  let left = needed;
  for (const { topic, freed } of candidates.reverse().sort((a, b) => b.used - a.used)) {
    if (left > 0 && freed > 0) chosen.push(topic);
    left -= freed;
  }
  return chosen;
}
