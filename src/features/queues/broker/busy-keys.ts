import { delay } from '../../../base/env/abortable.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import type { FindBusyKeysResponse } from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import { startIn } from '../../../core/metadata/queues.ts';
import type { Job } from '../rules/job-chunks.ts';
import type { PartitionOwner, QueueDeps } from './queue-deps.ts';
import type { QueueRetrier } from './queue-retrier.ts';

// For jobs that wait for those of their key in other partitions.

const FIRST_CHECK_MS = 50;
const MAX_CHECK_MS = 1_000;
/** Each wait of a job is saved, so it is longer than that between two checks. */
const MAX_JOB_WAIT_MS = 5_000;

export const nextWaitMs = ({ waitMs }: Job): number =>
  Math.min(2 * waitMs + FIRST_CHECK_MS, MAX_JOB_WAIT_MS);

/**
 * The keys of the queue's unfinished jobs before these offsets of a topic. Only the stored state
 * counts, as a new leader would repeat all other jobs. Rejects with `ApiError`.
 */
export async function askBusyKeys(
  { queue }: PartitionOwner,
  deps: QueueDeps,
  topicId: TopicId,
  ends: readonly number[],
): Promise<FindBusyKeysResponse> {
  const { queueId, ordersKeys } = queue;
  const startEpochs = ends.map((_, at) => startIn(queue, topicId, at)?.epoch ?? 0);
  const coordinator = await deps.coordinatorOf(queueId);
  return await coordinator.findBusyKeys({ queueId, topicId, ends, ordersKeys, startEpochs });
}

/** Repeats `check` until it returns true, or the leadership ends. */
export async function checkUntilDone(
  check: () => Promise<boolean>,
  retrier: QueueRetrier,
  { signal }: PartitionOwner,
  { timers }: QueueDeps,
): Promise<void> {
  for (let ms = FIRST_CHECK_MS; !signal.aborted; ms = Math.min(2 * ms, MAX_CHECK_MS)) {
    try {
      const isDone = await check();
      retrier.succeeded();
      if (isDone) return;
      await delay(ms, timers, signal).catch(() => {});
    } catch (error) {
      await retrier.failed(error);
    }
  }
}
