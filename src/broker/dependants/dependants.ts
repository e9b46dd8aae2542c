import { delay } from '../../env/abortable.ts';
import { forEachLimited } from '../../env/concurrency.ts';
import type { Clock, Timers } from '../../env/ports.ts';
import type { MetadataImage, TopicImage } from '../../metadata/image.ts';
import { topicEvents } from '../../metadata/topic-events.ts';
import type { TopicId } from '../../model/ids.ts';
import type { Partition } from '../../replication/partition.ts';
import type { Dependant } from './dependant.ts';

const ASKED_AT_A_TIME = 8;
const PURGE_WAIT_MS = 8_000;

interface DependantsDeps {
  readonly clock: Clock;
  readonly timers: Timers;
}

/** Carries each event in the life of a topic to all features that depend on topics. */
export class Dependants {
  readonly #all: readonly Dependant[];
  readonly #deps: DependantsDeps;
  /** Undefined before the broker's start and after its stop. */
  #image: MetadataImage | undefined;
  #isFollowDue = false;

  constructor(all: readonly Dependant[], deps: DependantsDeps) {
    this.#all = all;
    this.#deps = deps;
  }

  /** Call it when the replicas have carried out the image. */
  follow(image: MetadataImage): void {
    const events = topicEvents(this.#image ?? image, image);
    this.#image = image;
    this.#isFollowDue = false;
    for (const dependant of this.#all) {
      dependant.follow();
      for (const { kind, topic } of events) {
        const response = dependant.responses[kind];
        if (typeof response === 'function') response(topic);
      }
    }
  }

  /** A leadership can begin long after the metadata has granted it, and thousands in one turn. */
  leadershipBegan(): void {
    if (this.#isFollowDue) return;
    this.#isFollowDue = true;
    this.#deps.timers.nextTurn(() => {
      if (this.#isFollowDue && this.#image !== undefined) this.follow(this.#image);
    });
  }

  /** For those of the topics that must not be purged yet, the reason. */
  async stillNeeded(topics: readonly TopicImage[]): Promise<Map<TopicId, string>> {
    const reasons = new Map<TopicId, string>();
    for (const {
      responses: { beforePurge },
    } of this.#all) {
      if (typeof beforePurge !== 'function') continue;
      await forEachLimited(topics, ASKED_AT_A_TIME, async (topic) => {
        const reason = await beforePurge(topic);
        if (reason !== undefined) reasons.set(topic.topicId, reason);
      });
    }
    return reasons;
  }

  /** The same for deleted topics, but it gives the features some seconds to finish. */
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
    for (const { responses } of this.#all)
      if (typeof responses.retention === 'function')
        from = Math.min(from, responses.retention(partition));
    return from;
  }

  stop(): void {
    this.#image = undefined;
    for (const dependant of this.#all) dependant.stop();
  }
}
