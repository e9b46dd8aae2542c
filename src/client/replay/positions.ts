import type { TopicPartition } from '../../base/model/ids.ts';
import type { Admin } from '../api/admin.ts';
import type { OffsetSpec, PartitionOffset } from '../api/admin-records.ts';
import type { CallOptions } from '../api/calls.ts';
import type { ProjectionPosition } from '../api/projection.ts';
import type { RecordPlace } from '../api/records.ts';

type ListOptions = Parameters<Admin['listOffsets']>[1];

/** All partitions of the topics, also those that no reader has noticed yet. */
export async function partitionsOf(
  admin: Admin,
  topics: readonly string[],
  options: CallOptions,
): Promise<TopicPartition[]> {
  const described = await Promise.all(
    [...new Set(topics)].map((topic) => admin.describeTopic(topic, options)),
  );
  return described.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition }) => ({ topic, partition })),
  );
}

/** Like `listOffsets`, but rejects if any partition has failed. */
export async function offsetsAt(
  admin: Admin,
  places: readonly (TopicPartition & { readonly countFrom?: number })[],
  at: OffsetSpec,
  options: ListOptions,
): Promise<PartitionOffset[]> {
  const asked = places.map((place) => ({ ...place, at }));
  const answers = await admin.listOffsets(asked, options);
  for (const { error } of answers) if (error !== undefined) throw error;
  return answers;
}

/** Asks the leaders how many records follow these offsets. */
export async function withLag(
  admin: Admin,
  places: readonly RecordPlace[],
  options: ListOptions,
): Promise<ProjectionPosition[]> {
  const counted = places.map(({ offset, ...place }) => ({ ...place, countFrom: offset }));
  const ends = await offsetsAt(admin, counted, 'latest', options);
  return places.map((place, at) => {
    const { offset: endOffset, recordCount } = ends[at]!;
    return { ...place, endOffset, lag: recordCount ?? Math.max(0, endOffset - place.offset) };
  });
}
