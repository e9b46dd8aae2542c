import { ApiError } from '../../../../base/model/errors.ts';
import type { NodeId } from '../../../../base/model/ids.ts';
import type {
  DescribeLedQueueResponse,
  QueueStateService,
} from '../../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { QueueStart } from '../../../../base/rpc/generated/varve/v1/admin.ts';
import { type MetadataImage, topicByName } from '../../../../core/metadata/image.ts';
import type { QueueImage } from '../../../../core/metadata/queues.ts';
import { describeQueue } from '../../controller/queues.ts';

// Kafka's clients ask only the coordinator of a share group, so it asks the leaders of the
// partitions for them.

interface QueuePeers {
  peerAt(nodeId: NodeId): QueueStateService;
}

/** The responses of those brokers that give one. */
async function askAll<Response>(
  leaders: Iterable<number>,
  peers: QueuePeers,
  ask: (peer: QueueStateService) => Promise<Response>,
): Promise<Response[]> {
  const responses = Array.from(leaders, async (leader) => {
    try {
      return [await ask(peers.peerAt(leader as NodeId))];
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return [];
    }
  });
  return (await Promise.all(responses)).flat();
}

/** Leaves out the partitions that no leader tells of. */
export async function describeAtLeaders(
  image: MetadataImage,
  queue: QueueImage,
  peers: QueuePeers,
): Promise<Omit<DescribeLedQueueResponse, 'ends' | 'overtaken'> & { readonly isWhole: boolean }> {
  const { name, leaderIds } = describeQueue(image, queue);
  const responses = await askAll(leaderIds, peers, (peer) => peer.describeLedQueue({ name }));
  return {
    partitions: responses.flatMap(({ partitions }) => partitions),
    hasWorkers: responses.some(({ hasWorkers }) => hasWorkers),
    isWhole: responses.length === leaderIds.length,
  };
}

/**
 * Where a topic's records from a time on begin; at its end for -1. Undefined unless that is known
 * for all partitions.
 */
export async function findStarts(
  image: MetadataImage,
  topic: string,
  timestampMs: number,
  peers: QueuePeers,
): Promise<QueueStart[] | undefined> {
  const { partitions } = topicByName(image, topic)!;
  const leaders = new Set(partitions.flatMap(({ leader }) => leader ?? []));
  const responses = await askAll(leaders, peers, (peer) =>
    peer.findQueueStarts({ topic, timestampMs }),
  );
  const starts = responses.flatMap((response) => response.starts);
  const told = new Set(starts.map(({ partition }) => partition));
  return partitions.every((_, partition) => told.has(partition)) ? starts : undefined;
}
