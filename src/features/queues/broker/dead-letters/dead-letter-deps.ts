import { withTimeout } from '../../../../base/env/abortable.ts';
import type { Clock, Timers } from '../../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type { RequestMemory } from '../../../../base/rpc/memory/request-memory.ts';
import type { Background } from '../../../../base/telemetry/background.ts';
import type { PeerDeps } from '../../../../core/broker/peers/peer-services.ts';
import type { ControllerApi } from '../../../../core/controller/api/controller-api.ts';
import type { MetadataReplica } from '../../../../core/controller/metadata-replica.ts';
import {
  type MetadataImage,
  type TopicImage,
  topicByName,
  topicState,
} from '../../../../core/metadata/image.ts';
import { type QueueImage, redriveTopicOf } from '../../../../core/metadata/queues.ts';
import type { PartitionLookup } from '../../../../core/replication/partition-lookup.ts';
import type { ReplicaManager } from '../../../../core/replication/replica-manager.ts';
import type { RedriveFence } from '../../../event-stores/broker/erasures/redrive-fence.ts';
import { unknownQueue } from '../../controller/queues.ts';

/** A wait ends before the call of the broker that has asked. */
export const WAIT_MS = 4_000;

export interface DeadLetterDeps extends PeerDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly background: Background;
  readonly controller: Pick<ControllerApi, 'noteSettledLetters' | 'currentPosition'>;
  readonly metadata: Pick<MetadataReplica, 'image' | 'reached'>;
  readonly replicas: Pick<ReplicaManager, 'image' | 'partition'>;
  readonly lookup: PartitionLookup;
  readonly redriveFence: RedriveFence;
  readonly memory: RequestMemory;
}

/** @throws ApiError here and below */
export function queueIn(image: MetadataImage, name: string): QueueImage {
  const queue = image.queues.get(name);
  if (queue === undefined) throw unknownQueue(name);
  return queue;
}

export const deadLettersOf = (image: MetadataImage, name: string): TopicImage =>
  topicOf(image, name, queueIn(image, name).deadLetters);

export const redrivenOf = (image: MetadataImage, name: string): TopicImage =>
  topicOf(image, name, redriveTopicOf(name));

function topicOf(image: MetadataImage, queue: string, name: string): TopicImage {
  const topic = topicByName(image, name);
  if (topic === undefined) {
    const detail = `${name} was deleted; create queue ${queue} again, which creates it and keeps its jobs`;
    throw new ApiError(Errors.UNKNOWN_TOPIC_OR_PARTITION, detail);
  }
  if (topicState(topic) !== 'restoring') return topic;
  throw new ApiError(Errors.LEADER_NOT_AVAILABLE, `${name} is being restored`);
}

/**
 * Waits for the metadata up to a position, by default for all that are committed.
 *
 * @throws ApiError
 */
export async function awaitMetadata(
  { timers, metadata, controller }: DeadLetterDeps,
  position?: number,
): Promise<MetadataImage> {
  const reach = async (late: AbortSignal): Promise<boolean> => {
    await metadata.reached(position ?? (await controller.currentPosition(late)), late);
    return true;
  };
  if (await withTimeout(WAIT_MS, timers, reach, false)) return metadata.image;
  throw new ApiError(Errors.REQUEST_TIMED_OUT, 'the broker cannot get the newest metadata');
}
