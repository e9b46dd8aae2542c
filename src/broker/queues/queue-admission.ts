import { type MetadataImage, topicByName } from '../../metadata/image.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { StateBudget } from '../../model/state-budget.ts';
import { queuesFit } from '../../queue/queue-memory.ts';

/**
 * Refuses a new queue if even the idle queues would not fit after the loss of a broker. It takes
 * the other brokers to be as large as this one.
 *
 * @throws ApiError POLICY_VIOLATION
 */
export function demandRoomForQueue(
  image: MetadataImage,
  budget: StateBudget,
  topics: readonly string[],
): void {
  const readers = new Map<string, number>();
  for (const queue of [...image.queues.values(), { topics }])
    for (const name of queue.topics) readers.set(name, (readers.get(name) ?? 0) + 1);
  const queues = image.queues.size + 1;
  // Each queue also reads its redrive topic.
  let partitions = queues;
  for (const [name, count] of readers)
    partitions += count * (topicByName(image, name)?.partitions.length ?? 0);
  if (queuesFit(budget, queues, partitions / Math.max(1, image.brokers.size - 1))) return;
  throw new ApiError(
    Errors.POLICY_VIOLATION,
    `the brokers have too little memory for ${queues} queues that read ${partitions} partitions in all; delete a queue, or give them more memory`,
  );
}
