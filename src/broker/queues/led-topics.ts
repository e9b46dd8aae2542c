import { type TopicImage, topicByName, topicState } from '../../metadata/image.ts';
import type { Partition } from '../../replication/partition.ts';
import type { QueueDeps } from './queue-deps.ts';

export interface LedTopic {
  readonly known: TopicImage | undefined;
  /** The partitions that this broker leads. */
  readonly led: readonly Partition[];
}

export const areSame = <T>(a: readonly T[], b: readonly T[]): boolean =>
  a.length === b.length && a.every((each, at) => each === b[at]);

/**
 * Looks each topic up once for all its queues. An unchanged topic gives the same object as before,
 * so that a change of the metadata need not visit every partition of every queue.
 */
export class LedTopics {
  readonly #deps: Pick<QueueDeps, 'nodeId' | 'replicas'>;
  #before = new Map<string, LedTopic>();
  #now = new Map<string, LedTopic>();

  constructor(deps: Pick<QueueDeps, 'nodeId' | 'replicas'>) {
    this.#deps = deps;
  }

  /** The metadata or a leadership may have changed. */
  outdate(): void {
    [this.#before, this.#now] = [this.#now, new Map()];
  }

  get(name: string): LedTopic {
    const topic = this.#now.get(name) ?? this.#lookUp(name);
    this.#now.set(name, topic);
    return topic;
  }

  #lookUp(name: string): LedTopic {
    const { nodeId, replicas } = this.#deps;
    const known = topicByName(replicas.image, name);
    const all = known === undefined || topicState(known) === 'restoring' ? [] : known.partitions;
    const led = all.flatMap(({ leader }, index) => {
      const partition = leader === nodeId ? replicas.partition(name, index) : undefined;
      return partition?.isLed ? partition : [];
    });
    const before = this.#before.get(name);
    return before && before.known === known && areSame(before.led, led) ? before : { known, led };
  }
}
