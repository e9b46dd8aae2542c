import type { Cluster } from '../../backup/cluster.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import { partitionName } from '../../model/ids.ts';
import type { Kafka, KafkaTopic } from '../source/kafka.ts';

/** A node keeps the rest of its disk as a reserve. */
const USABLE_SHARE = 0.95;

/** The bytes of each topic in Kafka. Empty if the user lacks Describe on the cluster. */
export async function readSizes(
  kafka: Kafka,
  topics: readonly KafkaTopic[],
): Promise<Map<string, number>> {
  const asked = topics.map(({ name, partitions }) => ({
    topic: name,
    partitions: [...partitions.keys()],
  }));
  const sizes = new Map<string, number>();
  for (const nodeId of kafka.brokerIds) {
    const { results } = await kafka.at(nodeId)('describeLogDirs', { topics: asked });
    for (const { name: topic, partitions } of results.flatMap((each) => each.topics))
      for (const { partitionIndex: partition, partitionSize } of partitions) {
        const name = partitionName({ topic, partition });
        sizes.set(name, Math.max(sizes.get(name) ?? 0, partitionSize));
      }
  }
  const bytesOf = ({ partitions }: KafkaTopic): number =>
    partitions.reduce((sum, each) => sum + (sizes.get(partitionName(each)) ?? 0), 0);
  return new Map(sizes.size === 0 ? [] : topics.map((topic) => [topic.name, bytesOf(topic)]));
}

/**
 * The bytes that the copies of these topics may take, with those that they have. Replicas are spread
 * evenly, so the node with the least room counts for all.
 */
export async function roomFor(
  { client, limits }: Cluster,
  image: MetadataImage,
  names: ReadonlySet<string>,
): Promise<number> {
  const rooms = await Promise.all(
    [...image.brokers.values()].filter(isActive).map(async ({ nodeId }) => {
      const { diskBytes, freeBytes, replicas } = await client
        .admin()
        .describeBroker(nodeId, { withReplicas: true, ...limits });
      const copied = replicas.reduce(
        (sum, { topic, sizeBytes }) => sum + (names.has(topic) ? sizeBytes : 0),
        0,
      );
      return diskBytes > 0
        ? Math.max(0, freeBytes - (1 - USABLE_SHARE) * diskBytes) + copied
        : Infinity;
    }),
  );
  return Math.floor(Math.min(...rooms) * rooms.length);
}
