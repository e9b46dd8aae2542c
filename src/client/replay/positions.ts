import type { TopicPartition } from '../../model/ids.ts';
import type { Admin } from '../api/admin.ts';
import type { CallOptions } from '../api/calls.ts';
import type { ProjectionPosition } from '../api/projection.ts';
import type { RecordPlace } from '../api/records.ts';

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

/** Asks the leaders how many records follow these offsets. */
export async function withLag(
  admin: Admin,
  places: readonly RecordPlace[],
  options: Parameters<Admin['listOffsets']>[1],
): Promise<ProjectionPosition[]> {
  const ends = await admin.listOffsets(
    places.map(({ offset, ...place }) => ({ ...place, at: 'latest', countFrom: offset })),
    options,
  );
  return places.map((place, at) => {
    const { error, offset: endOffset, recordCount } = ends[at]!;
    if (error !== undefined) throw error;
    return { ...place, endOffset, lag: recordCount ?? Math.max(0, endOffset - place.offset) };
  });
}
