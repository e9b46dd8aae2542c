import { ApiError, Errors } from '../../../base/model/errors.ts';
import { partitionName } from '../../../base/model/ids.ts';
import type { DescribeLedQueueResponse } from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { JobRange, Queue } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import type { FeatureContext } from '../../feature-services.ts';
import { ALL_RECORDS } from '../controller/filter-history.ts';
import { hasOpenEnds, OPEN_END, partitionsOf } from '../controller/former-filters.ts';

const NO_CHANGE = {
  addTopics: [],
  removeTopics: [],
  unset: [],
  priorities: [],
  starts: [],
  dropJobs: false,
  fromEarliest: false,
  validateOnly: false,
};

/**
 * The backlogs for a change of the filter. They tell only which former filters have no jobs left, as
 * another call may be narrowing the queue right now.
 */
export async function backlogsBefore(context: FeatureContext, name: string): Promise<JobRange[]> {
  if (!context.metadata.image.queues.get(name)?.formerFilters) return [];
  return (await backlogsOf(context, name)).map((range) => ({ ...range, to: OPEN_END }));
}

/**
 * Finishes a change of the filter. The former one takes records until all leaders know the new one.
 * Then it ends where their partitions end, unless the filter has changed again.
 *
 * @returns a partition whose leader has not answered, so that a former filter may go on there
 * @throws ApiError a retriable one
 */
export async function settleFilter(
  context: FeatureContext,
  { name, filter = ALL_RECORDS }: Queue,
): Promise<string | undefined> {
  await spreadFilter(context, name);
  const { image } = context.metadata;
  const queue = image.queues.get(name);
  if (queue === undefined || !hasOpenEnds(queue)) return undefined;
  const backlogs = await backlogsOf(context, name);
  const request = { ...NO_CHANGE, name, settledFilter: filter, backlogs };
  await context.controller.alterQueue(request, context.caller);
  await spreadFilter(context, name);
  const told = new Set(backlogs.map(partitionName));
  return partitionsOf(image, queue)
    .map(partitionName)
    .find((place) => !told.has(place));
}

/**
 * Waits until all leaders of a queue know its filter. A leader with an older one would pass over the
 * jobs that the caller is about to send. Whoever is elected later knows the filter by then.
 *
 * @throws ApiError a retriable one
 */
async function spreadFilter(context: FeatureContext, name: string): Promise<void> {
  const { controller, queues } = context;
  try {
    const position = await controller.currentPosition();
    await queues.service.reachMetadata({ position });
    const leaders = new Set(leadersOf(context, name).filter((id) => id !== null));
    await Promise.all(Array.from(leaders, (id) => queues.peerAt(id).reachMetadata({ position })));
  } catch (cause) {
    if (!(cause instanceof ApiError)) throw cause;
    const detail = `a leader may not know the filter of queue ${name} yet: ${cause.message}`;
    throw new ApiError(Errors.LEADER_NOT_AVAILABLE, detail, { cause });
  }
}

/** A leader that does not answer is left out. */
export async function askLeaders(
  context: FeatureContext,
  name: string,
): Promise<DescribeLedQueueResponse[]> {
  const leaders = new Set(leadersOf(context, name).filter((id) => id !== null));
  const responses = await Promise.allSettled(
    Array.from(leaders, async (id) => await context.queues.peerAt(id).describeLedQueue({ name })),
  );
  return responses.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
}

/** Where jobs may wait, as far as the leaders answer. */
async function backlogsOf(context: FeatureContext, name: string): Promise<JobRange[]> {
  return (await askLeaders(context, name)).flatMap(({ partitions, ends }) => {
    const starts = new Map(partitions.map((each) => [partitionName(each), each.startOffset]));
    return ends.map(({ offset: to, ...place }) => {
      const from = Math.max(0, starts.get(partitionName(place)) ?? 0);
      return { ...place, from, to };
    });
  });
}

const leadersOf = ({ metadata: { image } }: FeatureContext, name: string) =>
  (image.queues.get(name)?.topics ?? [])
    .flatMap((topic) => topicByName(image, topic)?.partitions ?? [])
    .map(({ leader }) => leader);
