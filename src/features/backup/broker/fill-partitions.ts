import { CorruptError } from '../../../base/codec/reader.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { offset, type TopicId } from '../../../base/model/ids.ts';
import type {
  RestoreBatchesRequest,
  RestoreBatchesResponse,
  RestoreJobsRequest,
} from '../../../base/rpc/generated/varve/v1/backup.ts';
import { NO_ARRIVALS, withArrival } from '../../../core/log/arrivals.ts';
import { isBeingImported } from '../../../core/metadata/backups.ts';
import {
  activeStandby,
  liveTopic,
  type MetadataImage,
  type TopicImage,
  topicState,
} from '../../../core/metadata/image.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import type { OffsetWaiter } from '../../../core/replication/offset-waiters.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { FeatureServices } from '../../feature-services.ts';
import { decodeJobs } from '../../queues/rules/job-chunks.ts';
import { mustAwaitUploads } from './upload-wait.ts';

const COMMIT_TIMEOUT_MS = 20_000;

/**
 * Appends batches at the offsets that they have, under this leader's epoch. Batches that do not
 * continue the log are a repeat, or follow some that a failover has lost. The response tells where
 * to go on in both cases.
 *
 * @throws ApiError here and below
 */
export async function restoreBatches(
  services: FeatureServices,
  { place, batches, unchecked, startOffset, arrivals }: RestoreBatchesRequest,
): Promise<RestoreBatchesResponse> {
  const { replicas, clock } = services;
  const { topicId = '', partition: index = 0 } = place ?? {};
  const topic = runningRestore(replicas.image, topicId, index);
  const partition = replicas.partition(topic.name, index);
  if (partition?.isLed !== true) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
  const { log } = partition;
  // A standby and an import keep the times that the records had.
  if (activeStandby(replicas.image) === undefined && !isBeingImported(topic)) log.arriveAnew();
  else if (arrivals.length > 0) log.arrivals = arrivals.reduce(withArrival, NO_ARRIVALS);
  partition.leader?.offsetsMoved();
  // The new batches reach the disks while the next ones are on their way.
  const safeOffset = log.logEndOffset;
  append(partition, batches, unchecked);
  const endOffset = log.logEndOffset;
  const deadlineMs = clock.monotonicMs() + COMMIT_TIMEOUT_MS;
  await settled((settle) => partition.whenSafe('all', { offset: safeOffset, deadlineMs, settle }));
  if (startOffset > 0 && startOffset <= safeOffset) {
    if (!partition.isLed) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
    const start = offset(startOffset);
    await log.advanceLogStart(start);
    await settled((settle) => partition.whenStarted({ offset: start, deadlineMs, settle }));
  }
  return { endOffset, awaitsUploads: await mustAwaitUploads(services, partition) };
}

function append(partition: Partition, bytes: Uint8Array, isUnchecked: boolean): void {
  // The log keeps the bytes, and wants no `Buffer`.
  const records = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  const isNext = orInvalid(() => {
    const batches = splitBatches(records);
    if (batches[0]?.baseOffset !== partition.log.logEndOffset) return false;
    for (const batch of batches) {
      // The batches of a new producer with that id would pass for repeats.
      if (batch.hasProducer) throw new CorruptError('a restored batch must name no producer');
      if (batch.isTransactional && !batch.isControl)
        throw new CorruptError('a restored batch must belong to no transaction');
      batch.assignOffset(batch.baseOffset, partition.leaderEpoch);
    }
    return true;
  });
  if (!isNext) return;
  // The log checks them as it checks those of a leader: offsets, epochs and checksums.
  const outcome = orInvalid(() =>
    partition.append(records, isUnchecked ? 'leader-of-old' : 'leader'),
  );
  if (!outcome.ok) throw new ApiError(outcome.error, outcome.detail);
}

/** No leader loads the jobs of a topic while it is restored, so this is the only writer. */
export async function restoreJobs(
  { replicas: { image }, queues }: FeatureServices,
  { queue, topicId, partition, nextOffset, chunks }: RestoreJobsRequest,
): Promise<void> {
  runningRestore(image, topicId, partition);
  const queueId = image.queues.get(queue)?.queueId;
  if (queueId === undefined)
    throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, 'the broker has not heard of the queue yet');
  if (nextOffset < 0) throw new ApiError(Errors.INVALID_REQUEST, `${nextOffset} is not an offset`);
  orInvalid(() => chunks.map(decodeJobs));
  // Every leader has a later epoch, and fences this writer.
  const leader = { queueId, topicId, partition, leaderEpoch: 0 };
  const coordinator = queues.peerAt(await queues.coordinator.find(queueId));
  const { stateEpoch } = await coordinator.loadQueueState({ leader, startEpoch: 0 });
  const progress = { nextOffset, epochs: [], chunks };
  await coordinator.saveQueueState({ leader, stateEpoch, serial: 1, progress });
}

function runningRestore(image: MetadataImage, topicId: string, partition: number): TopicImage {
  const topic = liveTopic(image, topicId as TopicId);
  if (topic === undefined)
    throw new ApiError(Errors.UNKNOWN_TOPIC_ID, `there is no topic of id ${topicId.slice(0, 22)}`);
  // A standby adds partitions, so the caller must retry.
  if (topic.partitions[partition] === undefined)
    throw new ApiError(
      Errors.UNKNOWN_TOPIC_OR_PARTITION,
      `topic ${topic.name} has no partition ${partition}`,
    );
  if (topicState(topic) === 'restoring') return topic;
  throw new ApiError(Errors.INVALID_REQUEST, `topic ${topic.name} is not being restored`);
}

function orInvalid<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    throw new ApiError(Errors.INVALID_RECORD, error.message);
  }
}

const settled = (wait: (settle: OffsetWaiter['settle']) => void): Promise<void> =>
  new Promise((resolve, reject) =>
    wait((error: ProtocolError | null) =>
      error === null ? resolve() : reject(new ApiError(error)),
    ),
  );
