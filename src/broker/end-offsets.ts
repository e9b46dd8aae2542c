import { type MetadataImage, topicByName } from '../metadata/image.ts';
import { type NodeId, partitionName, type TopicPartition } from '../model/ids.ts';
import { call, type Method } from '../rpc/method.ts';
import { protoTypes, reflectedCodec, reflectedRequestCodec } from '../rpc/proto-codec.ts';
import { type Channel, RpcError } from '../rpc/transport.ts';

const messageType = protoTypes('varve/internal/v1/offsets.proto', 'varve.internal.v1');

/** The call by which a broker asks a leader where its partitions end. */
export const listEndOffsets: Method<
  { readonly partitions: readonly TopicPartition[] },
  { readonly offsets: readonly number[] }
> = {
  path: '/varve.internal.v1.OffsetService/ListEndOffsets',
  request: reflectedRequestCodec(() => messageType('ListEndOffsetsRequest')),
  response: reflectedCodec(() => messageType('ListEndOffsetsResponse')),
};

const TIMEOUT_MS = 5_000;
const PARTITIONS_A_CALL = 1_000;

/** The broker that asks. */
export interface EndOffsetAsker {
  readonly nodeId: NodeId;
  readonly image: MetadataImage;
  /** The high watermark of a partition that this broker leads; otherwise -1. */
  endOffset(partition: TopicPartition): number;
}

/** The high watermarks of partitions anywhere in the cluster, by partition name. Leaves out those that no leader tells. */
export async function clusterEndOffsets(
  broker: EndOffsetAsker,
  connect: (nodeId: NodeId) => Channel | undefined,
  partitions: Iterable<TopicPartition>,
): Promise<ReadonlyMap<string, number>> {
  const byLeader = Map.groupBy(
    partitions,
    ({ topic, partition }) =>
      topicByName(broker.image, topic)?.partitions[partition]?.leader ?? null,
  );
  const ends = new Map<string, number>();
  await Promise.all(
    [...byLeader].map(async ([leader, led]) => {
      if (leader === null) return;
      const offsets =
        leader === broker.nodeId
          ? led.map((each) => broker.endOffset(each))
          : await askLeader(connect(leader), led);
      for (const [at, partition] of led.entries()) {
        const offset = offsets[at] ?? -1;
        if (offset >= 0) ends.set(partitionName(partition), offset);
      }
    }),
  );
  return ends;
}

/** Returns the offsets that arrived before a failure, and closes the channel. */
async function askLeader(
  channel: Channel | undefined,
  led: readonly TopicPartition[],
): Promise<number[]> {
  if (channel === undefined) return [];
  const offsets: number[] = [];
  try {
    for (let at = 0; at < led.length; at += PARTITIONS_A_CALL) {
      const partitions = led.slice(at, at + PARTITIONS_A_CALL);
      const answer = await call(channel, listEndOffsets, { partitions }, { timeoutMs: TIMEOUT_MS });
      offsets.push(...answer.offsets);
    }
  } catch (error) {
    // The leader is down, or runs a version without this call.
    if (!(error instanceof RpcError)) throw error;
  } finally {
    await channel.close();
  }
  return offsets;
}
