import { partitionName } from '../../../base/model/ids.ts';
import { isActive, type MetadataImage } from '../../../core/metadata/image.ts';
import type { Cluster } from '../../backup/cluster.ts';
import { Transfer } from '../../backup/transfer.ts';
import type { Kafka, KafkaPartition, KafkaTopic } from '../source/kafka.ts';
import {
  atLeaders,
  type Fetched,
  listSpans,
  type Reader,
  read,
  type Span,
} from '../source/read-logs.ts';

/** A node keeps the rest of its disk as a reserve. */
const USABLE_SHARE = 0.95;
/** Each sample is a read of Kafka's remote store. */
const SAMPLED_PARTITIONS = 4;

/** The bytes of each topic on Kafka's disks. Empty if the user lacks Describe on the cluster. */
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
 * Kafka does not tell how much a topic has in its remote store. So this takes the first batches of
 * the longest partitions for typical of all offsets.
 */
export async function estimateSize(kafka: Kafka, { partitions }: KafkaTopic): Promise<number> {
  const samples: Sample[] = [];
  await atLeaders(
    kafka,
    partitions.map((place) => ({ place })),
    async (ask, led) => {
      const places = led.map(({ place }) => place);
      const spans = await listSpans(ask, places);
      samples.push(...places.map((place, at) => new Sample(place, spans[at]!)));
    },
  );
  const longest = samples.toSorted((a, b) => b.length - a.length).slice(0, SAMPLED_PARTITIONS);
  await atLeaders(kafka, longest, (ask, led) => read(kafka, ask, led, new Transfer(kafka.env)));
  const sum = (of: (sample: Sample) => number): number =>
    samples.reduce((total, each) => total + of(each), 0);
  const bytesPerOffset = sum(({ bytes }) => bytes) / (sum(({ offsets }) => offsets) || 1);
  return Math.round(bytesPerOffset * sum(({ length }) => length));
}

/** Takes one response at the start of a partition. */
class Sample implements Reader {
  readonly place: KafkaPartition;
  readonly length: number;
  readonly to: number;
  readonly lastEpoch = -1;
  offset: number;
  bytes = 0;
  offsets = 0;

  constructor(place: KafkaPartition, { start, stable, end }: Span) {
    this.place = place;
    this.length = end - start;
    this.offset = start;
    this.to = stable;
  }

  take({ batches }: Fetched): Promise<void> {
    this.bytes = batches.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0);
    this.offsets = batches.at(-1)!.nextOffset - batches[0]!.baseOffset;
    this.offset = this.to;
    return Promise.resolve();
  }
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
