import { type MetadataImage, metadataLevel, topicByName } from '../../metadata/image.ts';
import type { FormerFilter } from '../../metadata/metadata-records.ts';
import type { QueueImage } from '../../metadata/queues.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../model/features.ts';
import { partitionName } from '../../model/ids.ts';
import { covers, type QueueFilter } from '../../model/queue-filter.ts';
import type { JobRange } from '../../rpc/generated/varve/v1/admin.ts';
import type { ChangePlan } from '../change-plan.ts';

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
 * @param isRepeated the change is a service's declaration, which must not fail during an outage. If
 *   a backlog is not known, the filters that it ends go on until the next one
 * @throws ApiError a retriable one if any other change needs a backlog that is not known
 */
export function formerFiltersAfter(
  image: MetadataImage,
  queue: QueueImage,
  {
    filter,
    older,
    isRepeated,
  }: { readonly filter: QueueFilter; readonly older?: QueueFilter; readonly isRepeated?: boolean },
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
  const ranges = new Map(backlogs.map((each) => [partitionName(each), each]));
  const unknown = partitionsOf(image, queue).find((place) => !ranges.has(place));
  if (unknown !== undefined) {
    if (isRepeated)
      return [...before.filter(({ ends }) => ends), ...ended.map((filter) => ({ filter }))];
    const detail = `queue ${queue.name} cannot narrow its filter yet, as no leader of ${unknown} has told which jobs wait`;
    throw new ApiError(Errors.LEADER_NOT_AVAILABLE, detail);
  }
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

const partitionsOf = (image: MetadataImage, { topics }: QueueImage): string[] =>
  topics.flatMap((topic) =>
    (topicByName(image, topic)?.partitions ?? []).map((_, partition) =>
      partitionName({ topic, partition }),
    ),
  );

/** The offsets of a deleted topic say nothing about a new one of its name, unless that restores it. */
export function forgetEndsOfNewTopics(plan: ChangePlan): void {
  const { topics, queues } = plan.image;
  const names = new Set(
    plan.records.flatMap((each) =>
      each.type === 'topic' && !topics.get(each.topicId)?.restore ? each.name : [],
    ),
  );
  if (names.size === 0) return;
  for (const queue of queues.values()) {
    if (!queue.formerFilters?.some(({ ends }) => ends?.some(({ topic }) => names.has(topic))))
      continue;
    const formerFilters = queue.formerFilters.map(({ filter, ends }) => ({
      filter,
      ...(ends && { ends: ends.filter(({ topic }) => !names.has(topic)) }),
    }));
    plan.addWithoutLimit([{ type: 'queue', ...queue, formerFilters }]);
  }
}
