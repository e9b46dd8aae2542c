import { queueBytesOf } from '../../base/model/fixed-costs.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { emptyImage, type MetadataImage, topicByName } from '../metadata/image.ts';

export interface Load {
  /** Of each node, also of deleted topics that are not purged yet. Valid until the next call. */
  readonly replicas: ReadonlyMap<NodeId, number>;
  /** All that queues read, once for each queue. */
  readonly queuePartitions: number;
  /** What the idle queues take on each broker after the loss of one. */
  readonly queueBytes: number;
}

/** What the metadata ask of the brokers' memory. It counts only what has changed since the last call. */
export class MemoryLoad {
  readonly #replicas = new Map<NodeId, number>();
  /** By topic, how many queues read it. */
  readonly #readers = new Map<string, number>();
  #readPartitions = 0;
  #image = emptyImage;

  of(image: MetadataImage): Load {
    const last = this.#image;
    const names = new Set<string>();
    image.topics.forEachChange(last.topics, (_, before, after) => {
      for (const [topic, by] of [
        [before, -1],
        [after, 1],
      ] as const) {
        if (topic !== undefined) names.add(topic.name);
        for (const node of topic?.partitions.flatMap(({ replicas }) => replicas) ?? [])
          add(this.#replicas, node, by);
      }
    });
    const sizeOf = (name: string, of = image): number =>
      topicByName(of, name)?.partitions.length ?? 0;
    for (const name of names)
      this.#readPartitions += (this.#readers.get(name) ?? 0) * (sizeOf(name) - sizeOf(name, last));
    image.queues.forEachChange(last.queues, (_, before, after) => {
      for (const [queue, by] of [
        [before, -1],
        [after, 1],
      ] as const)
        for (const name of queue?.topics ?? []) {
          add(this.#readers, name, by);
          this.#readPartitions += by * sizeOf(name);
        }
    });
    this.#image = image;
    // Each queue also reads its redrive topic.
    const queuePartitions = image.queues.size + this.#readPartitions;
    const survivors = Math.max(1, image.brokers.size - 1);
    const queueBytes = queueBytesOf(image.queues.size, queuePartitions / survivors);
    return { replicas: this.#replicas, queuePartitions, queueBytes };
  }
}

function add<Key>(counts: Map<Key, number>, key: Key, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
