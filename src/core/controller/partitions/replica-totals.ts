import type { NodeId } from '../../../base/model/ids.ts';
import { emptyImage, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import { targetOf } from '../../metadata/partition-health.ts';

interface Totals {
  replicas: number;
  leaders: number;
}

/** How many replicas and preferred leaders each node will have when all moves have ended. */
export class ReplicaTotals {
  readonly #totals = new Map<NodeId, Totals>();
  #topics = emptyImage.topics;

  /** Counts only the topics that have changed since the last call. */
  of({ topics }: MetadataImage): ReadonlyMap<NodeId, Readonly<Totals>> {
    topics.forEachChange(this.#topics, (_, before, after) => {
      if (before?.partitions === after?.partitions) return;
      this.#count(before, -1);
      this.#count(after, 1);
    });
    this.#topics = topics;
    return this.#totals;
  }

  #count(topic: TopicImage | undefined, by: number): void {
    for (const partition of topic?.partitions ?? []) {
      const target = partition.removing.length === 0 ? partition.replicas : targetOf(partition);
      for (const node of target) this.#totalsOf(node).replicas += by;
      this.#totalsOf(target[0]!).leaders += by;
    }
  }

  #totalsOf(node: NodeId): Totals {
    return this.#totals.get(node) ?? this.#totals.set(node, { replicas: 0, leaders: 0 }).get(node)!;
  }
}
