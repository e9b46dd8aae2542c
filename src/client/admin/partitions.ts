import type { TopicPartition } from '../../base/model/ids.ts';
import type { PartitionDescription } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { HiddenOption } from '../api/admin-topics.ts';
import type { CallOptions } from '../api/calls.ts';
import type { TopicQueries } from './admin-calls.ts';

export type ListedPartition = TopicPartition & PartitionDescription;

/** The partitions of all topics. */
export async function listPartitions(
  admin: Pick<TopicQueries, 'describeTopics'>,
  options: CallOptions & HiddenOption,
): Promise<ListedPartition[]> {
  return (await admin.describeTopics([], options)).flatMap(({ name: topic, partitions, error }) =>
    error === undefined ? partitions.map((each) => ({ topic, ...each })) : [],
  );
}

export const isMoving = ({ addingIds, removingIds }: PartitionDescription): boolean =>
  addingIds.length + removingIds.length > 0;

/** A command waits for such a move, whereas it takes over an automatic one. */
export const isMovingOnRequest = (partition: PartitionDescription): boolean =>
  isMoving(partition) && !partition.isMovingAutomatically;

/** The replicas once an unfinished move has ended. */
export const targetIdsOf = ({ replicaIds, removingIds }: PartitionDescription): number[] =>
  replicaIds.filter((id) => !removingIds.includes(id));
