import { ApiError, Errors } from '../../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import { covers, type QueueFilter } from '../../../base/model/queue-filter.ts';
import type { JobRange } from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { ChangePlan } from '../../../core/controller/change-plan.ts';
import {
  isEventStore,
  type MetadataImage,
  metadataLevel,
  topicByName,
} from '../../../core/metadata/image.ts';
import type { FormerFilter } from '../../../core/metadata/metadata-records.ts';
import { queuesOf } from '../../../core/metadata/queue-index.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';

const MAX_FORMER_FILTERS = 16;

/**
 * The end of a former filter until its leader has told where the partition ends. That can only be
 * asked after the change, as jobs arrive until then.
 */
export const OPEN_END: number = Number.MAX_SAFE_INTEGER;

export const hasOpenEnds = ({ formerFilters = [] }: QueueImage): boolean =>
  formerFilters.some(({ ends }) => ends?.some(({ offset }) => offset === OPEN_END));

/**
 * The former filters of a queue that gets `filter`, so that no job which waits is dropped.
 *
 * @param older the filter of an old instance, whose jobs the queue is to take, too
 * @param backlogs they close open ends, and remove those that no job lies before
 * @throws ApiError if there would be too many
 */
export function formerFiltersAfter(
  image: MetadataImage,
  queue: QueueImage,
  { filter, older }: { readonly filter: QueueFilter; readonly older?: QueueFilter },
  backlogs: readonly JobRange[],
): readonly FormerFilter[] {
  if (metadataLevel(image) < KEPT_JOBS_LEVEL) return [];
  const isLeftOut = (each: FormerFilter): boolean => !covers(filter, each.filter);
  const before = (queue.formerFilters ?? []).filter(isLeftOut);
  const settle = settlerOf(image, { ...queue, filter }, backlogs);
  if (older !== undefined) {
    const kept = before.flatMap(settle);
    const isTaken = (each: FormerFilter): boolean => !each.ends && covers(each.filter, older);
    return [{ filter }, ...kept].some(isTaken) ? kept : [...kept, { filter: older }];
  }
  const open = partitionsOf(image, queue).map((place) => ({ ...place, offset: OPEN_END }));
  const ended = [...before, ...[{ filter: queue.filter }].filter(isLeftOut)];
  const after = ended
    .flatMap((each: FormerFilter) => (each.ends ? settle(each) : [{ ...each, ends: open }]))
    .filter((each) => hasJobs(each) || each.ends !== open);
  if (after.filter(hasJobs).length <= Math.max(MAX_FORMER_FILTERS, before.filter(hasJobs).length)) {
    const spent = after.filter((each) => !hasJobs(each));
    const forgotten = spent.slice(0, -MAX_FORMER_FILTERS);
    return after.filter((each) => !forgotten.includes(each));
  }
  const detail = `queue ${queue.name} still has jobs of ${MAX_FORMER_FILTERS} earlier filters; let its workers finish the oldest before you narrow it again`;
  throw new ApiError(Errors.POLICY_VIOLATION, detail);
}

/** The former filters of a queue whose leaders all know its filter, and then told `backlogs`. */
export const settledFilters = (
  image: MetadataImage,
  queue: QueueImage,
  backlogs: readonly JobRange[],
): FormerFilter[] => (queue.formerFilters ?? []).flatMap(settlerOf(image, queue, backlogs));

const hasJobs = ({ ends }: FormerFilter): boolean => ends?.length !== 0;

const onlyKeys = ({ keys }: QueueFilter): QueueFilter => ({ keys, headers: [] });

/**
 * Closes the open ends of a former filter, and removes those that no job lies before. On an event
 * store, a filter with other keys stays without ends, as it still takes their erase markers.
 */
function settlerOf(
  image: MetadataImage,
  { topics, filter }: QueueImage,
  backlogs: readonly JobRange[],
): (former: FormerFilter) => FormerFilter[] {
  const hasStore = topics.flatMap((name) => topicByName(image, name) ?? []).some(isEventStore);
  const ranges = new Map(backlogs.map((each) => [partitionName(each), each]));
  const settle = (end: End): End[] => {
    const { from = -1, to = OPEN_END } = ranges.get(partitionName(end)) ?? {};
    const offset = end.offset === OPEN_END ? to : end.offset;
    return offset > from && topics.includes(end.topic) ? [{ ...end, offset }] : [];
  };
  return (former) => {
    const ends = former.ends?.flatMap(settle);
    if (ends === undefined) return [former];
    const takesMarkers = hasStore && !covers(onlyKeys(filter), onlyKeys(former.filter));
    return ends.length > 0 || takesMarkers ? [{ ...former, ends }] : [];
  };
}

type End = NonNullable<FormerFilter['ends']>[number];

export const partitionsOf = (image: MetadataImage, { topics }: QueueImage): TopicPartition[] =>
  topics.flatMap((topic) =>
    (topicByName(image, topic)?.partitions ?? []).map((_, partition) => ({ topic, partition })),
  );

/** The offsets of a deleted topic say nothing about a new one of its name, unless that restores it. */
export function forgetEndsOfNewTopics(plan: ChangePlan): void {
  const { image } = plan;
  const names = new Set(
    plan.records.flatMap((each) =>
      each.type === 'topic' && !image.topics.get(each.topicId)?.restore ? each.name : [],
    ),
  );
  for (const queue of new Set([...names].flatMap((name) => queuesOf(image, name)))) {
    if (!queue.formerFilters?.some(({ ends }) => ends?.some(({ topic }) => names.has(topic))))
      continue;
    const formerFilters = queue.formerFilters.map(({ filter, ends }) => ({
      filter,
      ...(ends && { ends: ends.filter(({ topic }) => !names.has(topic)) }),
    }));
    plan.addWithoutLimit([{ type: 'queue', ...queue, formerFilters }]);
  }
}
