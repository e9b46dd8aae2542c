import { Errors } from '../../../base/model/errors.ts';
import type { FindQueueStartsRequest } from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { QueueStart } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { isStorageFailure, listOffset } from '../../../core/broker/offsets/offsets.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';

/** In place of a time: the first offset from which retention has deleted no record. */
export const UNEXPIRED = -2;

/**
 * Where the records from a time on begin, in the partitions of a topic that this broker leads; at
 * their ends for -1. Time 0 includes records without a timestamp.
 */
export async function findLedStarts(
  replicas: Pick<ReplicaManager, 'image' | 'find'>,
  { topic, timestampMs }: FindQueueStartsRequest,
): Promise<QueueStart[]> {
  const starts: QueueStart[] = [];
  for (const partition of topicByName(replicas.image, topic)?.partitions.keys() ?? []) {
    const list = (spec: 'earliest' | 'latest' | { timestampMs: number }) =>
      listOffset((claim) => replicas.find(claim), topic, partition, spec);
    try {
      if (timestampMs === UNEXPIRED) {
        const { error, harmlessFrom = 0 } = await list('earliest');
        if (error === Errors.NONE) starts.push({ topic, partition, offset: harmlessFrom });
        continue;
      }
      // The end comes first, or a record that arrives between the two would be skipped.
      const end = await list('latest');
      const first = timestampMs < 0 ? end : await list(timestampMs ? { timestampMs } : 'earliest');
      if (end.error === Errors.NONE && first.error === Errors.NONE)
        starts.push({ topic, partition, offset: first.offset < 0 ? end.offset : first.offset });
    } catch (error) {
      if (!isStorageFailure(error)) throw error;
    }
  }
  return starts;
}

/** The ends of the logs that this broker leads among the topics of a queue. */
export function ledEnds(
  replicas: Pick<ReplicaManager, 'image' | 'partition'>,
  queue: string,
): QueueStart[] {
  const { image } = replicas;
  return (image.queues.get(queue)?.topics ?? []).flatMap((topic) =>
    (topicByName(image, topic)?.partitions ?? []).flatMap((_, partition) => {
      const replica = replicas.partition(topic, partition);
      return replica?.leader ? { topic, partition, offset: replica.log.logEndOffset } : [];
    }),
  );
}
