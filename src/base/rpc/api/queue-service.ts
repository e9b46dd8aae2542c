import * as queue from '../generated/varve/v1/queue.codec.ts';
import type { Method } from '../method.ts';
import { generatedCodec } from '../protobuf/generated-codec.ts';
import { requestHeapBytes } from '../protobuf/protobuf.ts';

/** The newest `version` of a worker. */
export const WORK_VERSION = 2;

/** What has become of a job. */
export type Outcome = Omit<queue.Acknowledgement, 'deliveryId'>;

/** The outcome of the jobs in `accepted` of a request. */
export const ACCEPTED: Outcome = {
  type: queue.AcknowledgeType.accept,
  error: '',
  delayMs: undefined,
  crashed: false,
  skipped: false,
};

/** The most jobs that one stream holds. */
export const MAX_CAPACITY = 10_000;
/** A new leader keeps running jobs so long. A worker needs up to 3 s to find it, if the old one hangs. */
export const GRACE_MS = 5_000;
/** The longest time for which a worker can reserve a job. */
export const MAX_RESERVE_MS = 3_600_000;

/**
 * How long a worker goes on with a job that no broker has granted it. The next job of a key must
 * find this one stopped. Any other job loses nothing by waiting for a broker that restarts.
 */
export const longestClaimMs = (lockMs: number, holdsKey: boolean): number =>
  holdsKey ? GRACE_MS - 1_000 : Math.max(lockMs, 2 * GRACE_MS);

/** The longest wait for a retry: a year. */
export const MAX_DELAY_MS: number = 366 * 24 * 3_600_000;
/** The most keys whose backlog the description of a queue has. */
export const MAX_BACKLOGS = 10;

/** The stream of `varve.v1.QueueService`. */
export const workMethod: Method<queue.WorkRequest, queue.WorkResponse> = {
  path: '/varve.v1.QueueService/Work',
  request: generatedCodec(queue.workRequestMessage, {
    heapBytes: requestHeapBytes,
  }),
  response: generatedCodec(queue.workResponseMessage),
};
