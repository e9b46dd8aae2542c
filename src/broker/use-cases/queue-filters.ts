import { topicByName } from '../../metadata/image.ts';
import { hasDeploysLevel } from '../../metadata/store-copies.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { Context } from './use-case.ts';

/**
 * Waits until all leaders of a queue know its filter. A leader with an older one would pass over the
 * jobs that the caller is about to send. Whoever is elected later knows the filter by then.
 *
 * @throws ApiError a retriable one
 */
export async function spreadFilter(
  context: Context,
  name: string,
  isChanged = false,
): Promise<void> {
  const { controller, metadata, queues } = context;
  if (!hasDeploysLevel(metadata.image)) return;
  try {
    const position = await controller.currentPosition();
    await queues.service.reachMetadata({ position });
    // An earlier attempt or another instance may have made the change, so any change ever counts.
    if (!isChanged && !metadata.image.queues.get(name)?.filterHistory) return;
    const leaders = new Set(leadersOf(context, name).filter((id) => id !== null));
    await Promise.all(Array.from(leaders, (id) => queues.peerAt(id).reachMetadata({ position })));
  } catch (cause) {
    if (!(cause instanceof ApiError)) throw cause;
    const detail = `a leader may not know the filter of queue ${name} yet: ${cause.message}`;
    throw new ApiError(Errors.LEADER_NOT_AVAILABLE, detail, { cause });
  }
}

/** False if that is not known. */
export async function hasNoWaitingJobs(context: Context, name: string): Promise<boolean> {
  const leaders = leadersOf(context, name);
  const asked = Array.from(
    new Set(leaders.filter((id) => id !== null)),
    async (id) => await context.queues.peerAt(id).describeLedQueue({ name }),
  );
  const topics = context.metadata.image.queues.get(name)?.topics ?? [];
  const empty = (await Promise.allSettled(asked))
    .flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value.partitions : []))
    .filter((each) => topics.includes(each.topic) && each.startOffset >= 0 && each.waiting === 0);
  return empty.length === leaders.length;
}

const leadersOf = ({ metadata: { image } }: Context, name: string) =>
  (image.queues.get(name)?.topics ?? [])
    .flatMap((topic) => topicByName(image, topic)?.partitions ?? [])
    .map(({ leader }) => leader);
