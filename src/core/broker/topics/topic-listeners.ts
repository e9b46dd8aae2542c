import { delay } from '../../../base/env/abortable.ts';
import { forEachLimited } from '../../../base/env/concurrency.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { emptyImage, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import { touchedQueues } from '../../metadata/queue-index.ts';
import { topicEvents } from '../../metadata/topic-events.ts';
import type { Partition } from '../../replication/partition.ts';

const ASKED_AT_A_TIME = 8;
const PURGE_WAIT_MS = 8_000;

/**
 * A feature that keeps state about topics, such as groups or queues. `TopicListeners` calls it, and
 * README.md in this folder says what each one does.
 *
 * A broker that is down misses events, so the `on…` methods may only speed up work that also
 * follows from durable state.
 */
export interface TopicListener {
  /**
   * Applies the current metadata, and the leaderships that have begun or ended.
   *
   * @param queues the names of the queues that this concerns, also of deleted ones
   */
  follow(queues: ReadonlySet<string>): void;
  stop(): void;
  /** The topic is hidden from clients, and can still be undeleted. */
  onDeleted?(topic: TopicImage): void;
  /** The topic is gone for good. */
  onPurged?(topic: TopicImage): void;
  /** A restore has finished filling the topic. */
  onRestored?(topic: TopicImage): void;
  /** Why the feature still needs the topic's records. The purge waits while there is a reason. */
  purgeBlocker?(topic: TopicImage): Promise<string | undefined>;
  /** The offset from which retention must keep a partition that this broker leads. */
  retainedFrom?(partition: Partition): number;
}

interface TopicListenersDeps {
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * All `TopicListener`s of a broker. `Broker` passes metadata changes to them through this class, and
 * retention and purges ask it which records are still needed.
 */
export class TopicListeners {
  readonly #all: readonly TopicListener[];
  readonly #deps: TopicListenersDeps;
  /** Undefined before the broker's start and after its stop. */
  #image: MetadataImage | undefined;
  /** The topics in which a leadership has begun since the last `follow`. */
  readonly #begun = new Set<string>();

  constructor(all: readonly TopicListener[], deps: TopicListenersDeps) {
    this.#all = all;
    this.#deps = deps;
  }

  /** Call it when the replicas have applied the image. */
  follow(image: MetadataImage): void {
    const events = topicEvents(this.#image ?? image, image);
    const queues = touchedQueues(this.#image ?? emptyImage, image, this.#begun);
    this.#image = image;
    this.#begun.clear();
    for (const listener of this.#all) {
      listener.follow(queues);
      for (const { kind, topic } of events) {
        if (kind === 'deleted') listener.onDeleted?.(topic);
        else if (kind === 'purged') listener.onPurged?.(topic);
        else if (kind === 'restored') listener.onRestored?.(topic);
      }
    }
  }

  /** A leadership can begin long after the metadata has granted it, and thousands in one turn. */
  leadershipBegan(topic: string): void {
    if (this.#begun.size === 0)
      this.#deps.timers.nextTurn(() => {
        if (this.#begun.size > 0 && this.#image !== undefined) this.follow(this.#image);
      });
    this.#begun.add(topic);
  }

  /** For those of the topics that must not be purged yet, the reason. */
  async stillNeeded(topics: readonly TopicImage[]): Promise<Map<TopicId, string>> {
    const reasons = new Map<TopicId, string>();
    for (const listener of this.#all) {
      if (listener.purgeBlocker === undefined) continue;
      await forEachLimited(topics, ASKED_AT_A_TIME, async (topic) => {
        const reason = await listener.purgeBlocker?.(topic);
        if (reason !== undefined) reasons.set(topic.topicId, reason);
      });
    }
    return reasons;
  }

  /** Like `stillNeeded` for deleted topics, but gives the features some seconds to finish. */
  async stillNeededAfterWait(topics: readonly TopicImage[]): Promise<Map<TopicId, string>> {
    const { clock, timers } = this.#deps;
    const endMs = clock.monotonicMs() + PURGE_WAIT_MS;
    let reasons = await this.stillNeeded(topics);
    for (let ms = 5; reasons.size > 0 && clock.monotonicMs() < endMs; ms = Math.min(2 * ms, 500)) {
      if (this.#image === undefined) break;
      await delay(ms, timers);
      reasons = await this.stillNeeded(topics.filter(({ topicId }) => reasons.has(topicId)));
    }
    return reasons;
  }

  /** The offset from which retention must keep a partition that this broker leads. */
  retainedFrom(partition: Partition): number {
    let from: number = partition.highWatermark;
    for (const listener of this.#all)
      from = Math.min(from, listener.retainedFrom?.(partition) ?? from);
    return from;
  }

  stop(): void {
    this.#image = undefined;
    for (const listener of this.#all) listener.stop();
  }
}
