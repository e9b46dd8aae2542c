import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import type { NoteSettledLettersRequest } from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { ChangePlan } from '../../../core/controller/change-plan.ts';
import { type MetadataImage, topicByName } from '../../../core/metadata/image.ts';
import type { QueueRecord } from '../../../core/metadata/metadata-records.ts';
import { redriveTopicOf } from '../../../core/metadata/queues.ts';
import {
  joinRanges,
  rangesFrom,
  sharedEndOf,
} from '../../../core/metadata/settled-dead-letters.ts';
import { storeQueue, unknownQueue } from './queues.ts';

/**
 * Adds ranges to those of a queue, and forgets those whose dead letters are deleted. A repeated or
 * late call takes nothing back.
 *
 * @throws ApiError
 */
export function noteSettledLetters(plan: ChangePlan, request: NoteSettledLettersRequest): void {
  const { image } = plan;
  const queue = image.queues.get(request.queue);
  if (queue === undefined) throw unknownQueue(request.queue);
  const { redriveTopicId: topicId, leaderEpoch, offset } = request;
  const redrive = topicByName(image, redriveTopicOf(queue.name));
  if (redrive?.topicId !== topicId || redrive.partitions[0]!.leaderEpoch !== leaderEpoch)
    throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, 'the redriven jobs have another leader');
  const { ranges: known = [], checkpoint: last } = queue.settled ?? {};
  const isLate =
    last?.topicId === topicId && last.leaderEpoch === leaderEpoch && last.offset > offset;
  const deadLetters = topicByName(image, queue.deadLetters);
  // The queue may go back to an earlier topic of dead letters, and a deleted one may come back.
  const all = joinRanges([...known, ...request.ranges]).filter(
    (range) =>
      deadLetters === undefined ||
      image.topics.has(range.topicId as TopicId) ||
      sharedEndOf(deadLetters, range.topicId, range.partition) > 0,
  );
  const ranges =
    deadLetters?.topicId === request.topicId ? rangesFrom(all, deadLetters, request.starts) : all;
  const checkpoint = isLate ? last : { topicId, leaderEpoch, offset };
  storeQueue(plan, { ...queue, settled: { ranges, checkpoint } });
}

/**
 * A backup reads the metadata after its cut. So a dead letter may count as redriven although the
 * backup lacks its job. Then the queue forgets the ranges, and finds them again in the restored
 * jobs.
 */
export function withRestoredDeadLetters(image: MetadataImage, record: QueueRecord): QueueRecord {
  const { settled, ...queue } = record;
  const redrive = topicByName(image, redriveTopicOf(queue.name));
  if (settled === undefined || redrive === undefined) return queue;
  const { topicId, offset } = settled.checkpoint;
  return offset <= sharedEndOf(redrive, topicId, 0) ? record : queue;
}
