import { type MetadataImage, metadataLevel, topicByName } from '../../metadata/image.ts';
import type { FormerFilter } from '../../metadata/metadata-records.ts';
import type { QueueImage } from '../../metadata/queues.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../model/features.ts';
import { partitionName } from '../../model/ids.ts';
import { covers, type QueueFilter } from '../../model/queue-filter.ts';
import type { JobRange } from '../../rpc/generated/varve/v1/admin.ts';

const MAX_FORMER_FILTERS = 16;

/** The filters by which a queue takes new records, and that `filter` does not cover. */
export const filtersEndedBy = (queue: QueueImage, filter: QueueFilter): QueueFilter[] =>
  [queue, ...(queue.formerFilters ?? []).filter(({ ends }) => ends === undefined)]
    .map((each) => each.filter)
    .filter((each) => !covers(filter, each));

/**
 * The former filters of a queue that gets `filter`, so that no job which waits is dropped.
 *
 * @param older the filter of an old instance, whose jobs the queue is to take, too
 * @throws ApiError a retriable one if a backlog is needed and not known
 */
export function formerFiltersAfter(
  image: MetadataImage,
  queue: QueueImage,
  { filter, older }: { readonly filter: QueueFilter; readonly older?: QueueFilter },
  backlogs: readonly JobRange[],
): readonly FormerFilter[] {
  if (metadataLevel(image) < KEPT_JOBS_LEVEL) return [];
  const before = (queue.formerFilters ?? []).filter((each) => !covers(filter, each.filter));
  if (older !== undefined) {
    const isTaken = (each: FormerFilter): boolean => !each.ends && covers(each.filter, older);
    return [{ filter }, ...before].some(isTaken) ? before : [...before, { filter: older }];
  }
  const ended = filtersEndedBy(queue, filter);
  if (ended.length === 0) return before;
  const ranges = rangesOf(image, queue, backlogs);
  const waiting = [...ranges.values()]
    .filter(({ from, to }) => from < to)
    .map(({ topic, partition, to }) => ({ topic, partition, offset: to }));
  const after = [
    ...before.map(({ filter, ends = [] }) => ({
      filter,
      ends: ends.filter((end) => end.offset > (ranges.get(partitionName(end))?.from ?? end.offset)),
    })),
    ...ended.map((filter) => ({ filter, ends: waiting })),
  ].filter(({ ends }) => ends.length > 0);
  if (after.length <= MAX_FORMER_FILTERS) return after;
  const detail = `queue ${queue.name} still has jobs of ${MAX_FORMER_FILTERS} earlier filters; let its workers finish the oldest before you narrow it again`;
  throw new ApiError(Errors.POLICY_VIOLATION, detail);
}

function rangesOf(
  image: MetadataImage,
  { name, topics }: QueueImage,
  backlogs: readonly JobRange[],
): Map<string, JobRange> {
  const ranges = new Map(backlogs.map((each) => [partitionName(each), each]));
  for (const topic of topics)
    for (const partition of topicByName(image, topic)?.partitions.keys() ?? []) {
      const place = partitionName({ topic, partition });
      if (ranges.has(place)) continue;
      const detail = `queue ${name} cannot narrow its filter yet, as no leader of ${place} has told which jobs wait`;
      throw new ApiError(Errors.LEADER_NOT_AVAILABLE, detail);
    }
  return ranges;
}
