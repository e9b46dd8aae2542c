import type { Timers } from '../../env/ports.ts';
import type { MetadataImage, TopicImage } from '../../metadata/image.ts';
import { topicEvents } from '../../metadata/topic-events.ts';
import type { Partition } from '../../replication/partition.ts';
import type { Dependant } from './dependant.ts';

/** Carries each event in the life of a topic to all features that depend on topics. */
export class Dependants {
  readonly #all: readonly Dependant[];
  readonly #timers: Timers;
  /** Undefined before the broker's start and after its stop. */
  #image: MetadataImage | undefined;
  #isFollowDue = false;

  constructor(all: readonly Dependant[], timers: Timers) {
    this.#all = all;
    this.#timers = timers;
  }

  /** Call it when the replicas have carried out the image. */
  follow(image: MetadataImage): void {
    const events = topicEvents(this.#image ?? image, image);
    this.#image = image;
    this.#isFollowDue = false;
    for (const dependant of this.#all) {
      dependant.follow();
      for (const { kind, topic } of events) {
        const answer = dependant.answers[kind];
        if (typeof answer === 'function') answer(topic);
      }
    }
  }

  /** A leadership can begin long after the metadata has granted it, and thousands in one turn. */
  leadershipBegan(): void {
    if (this.#isFollowDue) return;
    this.#isFollowDue = true;
    this.#timers.nextTurn(() => {
      if (this.#isFollowDue && this.#image !== undefined) this.follow(this.#image);
    });
  }

  async beforePurge(topics: readonly TopicImage[]): Promise<void> {
    for (const { answers } of this.#all)
      if (typeof answers.beforePurge === 'function') await answers.beforePurge(topics);
  }

  /** The offset from which retention must keep a partition that this broker leads. */
  retainedFrom(partition: Partition): number {
    let from: number = partition.highWatermark;
    for (const { answers } of this.#all)
      if (typeof answers.retention === 'function')
        from = Math.min(from, answers.retention(partition));
    return from;
  }

  stop(): void {
    this.#image = undefined;
    for (const dependant of this.#all) dependant.stop();
  }
}
