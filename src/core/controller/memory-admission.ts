import { mostReplicas, queuesFit } from '../../base/model/fixed-costs.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { type Refusal, refuse } from '../../base/model/refusal.ts';
import { COORDINATOR_TOPICS, type MetadataImage } from '../metadata/image.ts';
import type { MetadataRecord } from '../metadata/metadata-records.ts';
import type { MemoryLoad } from './memory-load.ts';

/**
 * Refuses the changes of one request that add replicas or queues beyond the brokers' memory. It takes
 * all brokers to be as large as this node. A change that adds neither passes on any cluster.
 */
export class MemoryAdmission {
  readonly #limitBytes: number;
  readonly #load: MemoryLoad;

  /** @param limitBytes this node's budget in the heap */
  constructor(limitBytes: number, load: MemoryLoad) {
    this.#load = load;
    this.#limitBytes = limitBytes;
  }

  check(
    before: MetadataImage,
    after: MetadataImage,
    records: readonly MetadataRecord[],
  ): Refusal | null {
    const added = records.flatMap((record) => newHolders(before, after, record));
    if (added.length === 0 && !records.some(({ type }) => type === 'queue')) return null;
    const bytesBefore = this.#load.of(before).queueBytes;
    const { replicas: counts, queuePartitions, queueBytes } = this.#load.of(after);
    if (!queuesFit(queueBytes, this.#limitBytes) && queueBytes > bytesBefore)
      return refuse(
        'POLICY_VIOLATION',
        `the brokers have too little memory for ${after.queues.size} queues that read ${queuePartitions} partitions in all; delete a queue, or give them more memory`,
      );
    const most = Math.max(0, mostReplicas(queueBytes, this.#limitBytes));
    const full = added.find((node) => counts.get(node)! > most);
    if (full !== undefined)
      return refuse(
        'POLICY_VIOLATION',
        `broker ${full} would have ${counts.get(full)} replicas of partitions, and has memory for ${most} (state.heap.bytes); purge topics, add brokers, or give them more memory`,
      );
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
