import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { Position } from '../api/admin-groups.ts';
import type { OffsetSpec } from '../api/admin-records.ts';
import type { CallOptions, Outcome } from '../api/calls.ts';
import type { StartPosition } from '../api/consumer.ts';
import { timeIsGone } from '../consumer/offset-lookup.ts';
import { VarveError } from '../errors.ts';
import { partitionIndex, topicName } from '../options.ts';
import type { TopicQueries } from './admin-calls.ts';

/** Gives each partition its own item. Of two items for one partition the later one counts. */
export async function placesOf<T extends Position>(
  queries: TopicQueries,
  resets: readonly T[],
  options: CallOptions,
): Promise<(T & TopicPartition & { readonly topicId: string | undefined })[]> {
  const names = [...new Set(resets.map(({ topic }) => topicName(topic)))];
  const described = names.length === 0 ? [] : await queries.describeTopics(names, options);
  const topics = new Map(described.map((each) => [each.name, each]));
  const places = resets.flatMap((reset) => {
    const { topic, partition } = reset;
    const { partitions, topicId, error } = topics.get(topic)!;
    const at = (index: number) => ({ ...reset, partition: index, topicId: topicId || undefined });
    if (partition !== undefined) return at(partitionIndex(partition, topic));
    // For an unknown topic, the request for its first partition returns the error.
    return error === undefined ? partitions.map((each) => at(each.partition)) : at(0);
  });
  return [...new Map(places.map((each) => [partitionName(each), each])).values()];
}

/** Resolves the targets to offsets. Refuses an offset that is out of range. */
export async function offsetsOf(
  queries: TopicQueries,
  places: readonly (Position & TopicPartition)[],
  options: CallOptions,
): Promise<Outcome<TopicPartition & { readonly offset: number; readonly leaderEpoch?: number }>[]> {
  const ask = (spec: (to: StartPosition) => OffsetSpec) =>
    queries.listOffsets(
      places.map(({ topic, partition, to }) => ({ topic, partition, at: spec(to) })),
      options,
    );
  const starts = await ask((to) => (countsOffsets(to) ? 'earliest' : to));
  const ends = await ask(() => 'latest');
  return places.map(({ topic, partition, to }, at) => {
    const [start, end] = [starts[at]!, ends[at]!];
    const error = start.error ?? end.error;
    if (error !== undefined) return { topic, partition, offset: -1, error };
    if (start.isIncomplete) return { topic, partition, offset: -1, error: timeIsGone(start) };
    // No record is as late as the time asked for, so the next one that comes is the first.
    const found = start.offset < 0 ? end.offset : start.offset;
    const offset = countsOffsets(to) ? countedOffset(to, found, end.offset) : found;
    if (offset >= found && offset <= end.offset)
      return { topic, partition, offset, leaderEpoch: end.leaderEpoch, error };
    const detail = `${topic}-${partition} has offsets from ${start.offset} to ${end.offset}, not ${offset}`;
    const refused = new VarveError('OFFSET_OUT_OF_RANGE', detail);
    return { topic, partition, offset: -1, error: refused };
  });
}

type Counted = { readonly offset: number } | { readonly last: number };

const countsOffsets = (to: StartPosition): to is Counted =>
  typeof to === 'object' && !('timestampMs' in to);

const countedOffset = (to: Counted, start: number, end: number): number =>
  'offset' in to ? to.offset : Math.max(start, end - to.last);
