import {
  type MetadataImage,
  type TopicImage,
  topicByName,
  topicState,
} from '../../metadata/image.ts';
import type { Partition } from '../../replication/partition.ts';
import type { QueueDeps } from './queue-deps.ts';

export interface LedTopic {
  readonly known: TopicImage | undefined;
  /** The partitions that this broker leads. */
  readonly led: readonly Partition[];
  /** Whether all leaderships that the metadata give this broker have begun. */
  readonly isComplete: boolean;
}

const MISSING: LedTopic = { known: undefined, led: [], isComplete: true };

export const areSame = <T>(a: readonly T[], b: readonly T[]): boolean =>
  a.length === b.length && a.every((each, at) => each === b[at]);

/**
 * Looks a topic up again only if it may have changed. An unchanged topic gives the same object as
 * before, so that a change of the metadata need not visit every partition of every queue.
 */
export class LedTopics {
  readonly #deps: Pick<QueueDeps, 'nodeId' | 'replicas'>;
  /** Only topics that exist. */
  readonly #topics = new Map<string, LedTopic>();
  #image: MetadataImage | undefined;

  constructor(deps: Pick<QueueDeps, 'nodeId' | 'replicas'>) {
    this.#deps = deps;
  }

  /** The metadata or a leadership may have changed. */
  outdate(): void {
    const { image } = this.#deps.replicas;
    image.topics.forEachChange((this.#image ?? image).topics, (_, before) => {
      if (before !== undefined) this.#topics.delete(before.name);
    });
    this.#image = image;
    for (const [name, { led, isComplete }] of this.#topics)
      if (!isComplete || !led.every(({ isLed }) => isLed))
        this.#topics.set(name, this.#lookUp(name));
  }

  get(name: string): LedTopic {
    const cached = this.#topics.get(name);
    if (cached !== undefined) return cached;
    const topic = this.#lookUp(name);
    if (topic !== MISSING) this.#topics.set(name, topic);
    return topic;
  }

  #lookUp(name: string): LedTopic {
    const { nodeId, replicas } = this.#deps;
    const known = topicByName(replicas.image, name);
    if (known === undefined) return MISSING;
    const all = topicState(known) === 'restoring' ? [] : known.partitions;
    const own = all.flatMap(({ leader }, index) => (leader === nodeId ? index : []));
    const led = own.flatMap((index) => {
      const partition = replicas.partition(name, index);
      return partition?.isLed ? partition : [];
    });
    const before = this.#topics.get(name);
    return before && areSame(before.led, led)
      ? before
      : { known, led, isComplete: led.length === own.length };
  }
}
