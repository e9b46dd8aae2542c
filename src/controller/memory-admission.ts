import { COORDINATOR_TOPICS, type MetadataImage, topicByName } from '../metadata/image.ts';
import type { MetadataRecord } from '../metadata/metadata-records.ts';
import { replicaCounts } from '../metadata/replica-counts.ts';
import { mostReplicas, queueBytesOf, queuesFit } from '../model/fixed-costs.ts';
import type { NodeId } from '../model/ids.ts';
import { type Refusal, refuse } from '../model/refusal.ts';

/**
 * Refuses the changes of one request that add replicas or queues beyond the brokers' memory. It takes
 * all brokers to be as large as this node. A change that adds neither passes on any cluster.
 */
export class MemoryAdmission {
  readonly #limitBytes: number;
  /** Counted once, as a request may create thousands of topics. */
  #replicas: Map<NodeId, number> | undefined;

  /** @param limitBytes this node's budget in the heap */
  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** If it returns null, the records count as added. */
  check(
    before: MetadataImage,
    after: MetadataImage,
    records: readonly MetadataRecord[],
  ): Refusal | null {
    const added = records.flatMap((record) => newHolders(before, after, record));
    if (added.length === 0 && !records.some(({ type }) => type === 'queue')) return null;
    const queues = queueLoadOf(after);
    if (!queuesFit(queues.bytes, this.#limitBytes) && queues.bytes > queueLoadOf(before).bytes)
      return refuse(
        'POLICY_VIOLATION',
        `the brokers have too little memory for ${after.queues.size} queues that read ${queues.partitions} partitions in all; delete a queue, or give them more memory`,
      );
    if (added.length === 0) return null;
    const counts = new Map(this.#replicas ?? replicaCounts(before));
    for (const node of added) counts.set(node, (counts.get(node) ?? 0) + 1);
    const most = Math.max(0, mostReplicas(queues.bytes, this.#limitBytes));
    const full = added.find((node) => counts.get(node)! > most);
    if (full !== undefined)
      return refuse(
        'POLICY_VIOLATION',
        `broker ${full} would have ${counts.get(full)} replicas of partitions, and has memory for ${most} (state.heap.bytes); purge topics, add brokers, or give them more memory`,
      );
    this.#replicas = counts;
    return null;
  }
}

/** The nodes that get a replica by the record. The topics of coordinators are always made. */
function newHolders(
  before: MetadataImage,
  after: MetadataImage,
  record: MetadataRecord,
): readonly NodeId[] {
  if (record.type !== 'partition' && record.type !== 'partition-change') return [];
  const { topicId, index } = record;
  const topic = after.topics.get(topicId);
  if (topic === undefined || COORDINATOR_TOPICS.has(topic.name)) return [];
  const holders = before.topics.get(topicId)?.partitions[index]?.replicas ?? [];
  return topic.partitions[index]!.replicas.filter((node) => !holders.includes(node));
}

/** `bytes` is what the idle queues take on each broker after the loss of one. */
function queueLoadOf(image: MetadataImage): { partitions: number; bytes: number } {
  // Each queue also reads its redrive topic.
  let partitions = image.queues.size;
  for (const { topics } of image.queues.values())
    for (const name of topics) partitions += topicByName(image, name)?.partitions.length ?? 0;
  const survivors = Math.max(1, image.brokers.size - 1);
  return { partitions, bytes: queueBytesOf(image.queues.size, partitions / survivors) };
}
