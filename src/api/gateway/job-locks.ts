import { ApiError, Errors } from '../../base/model/errors.ts';
import type { Outcome } from '../../base/rpc/api/queue-service.ts';
import type { Queue } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { DeliveredJob } from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import { Delivery } from '../../client/queue/delivery.ts';
import { LeaderStreams } from '../../client/queue/leader-streams.ts';
import { type Call, TIMEOUT_MS } from './call.ts';
import { invalid } from './statuses.ts';
import { hashOf } from './tokens.ts';

/** The most jobs of a response. */
export const MAX_JOBS = 1_000;
/** In place of the hash of a topic, for a redriven job. */
const REDRIVE = 2 ** 32;

/** What any node needs to claim a job from its leader. */
export interface JobLock {
  readonly jobId: number;
  readonly topicHash: number;
  readonly partition: number;
  readonly lockId: number;
}

/** For a cursor: the first of the consecutive job ids, and then three numbers for each job. */
export function encodeLocks(byJobId: ReadonlyMap<number, Delivery>): number[] {
  const numbers = byJobId.keys().take(1).toArray();
  let [name, hash] = ['', 0];
  for (const { job } of byJobId.values()) {
    const { topic, partition, redrivePartition, lockId } = job;
    if (topic !== name) [name, hash] = [topic, hashOf(topic)];
    if (redrivePartition === undefined) numbers.push(hash, partition, lockId);
    else numbers.push(REDRIVE, redrivePartition, lockId);
  }
  return numbers;
}

/** @throws ApiError */
export function decodeLocks([firstId = 0, ...rest]: readonly number[]): JobLock[] {
  const length = rest.length / 3;
  if (length % 1 > 0 || length > MAX_JOBS || rest.some((n, at) => at % 3 === 1 && n >= 2 ** 31))
    throw invalid('the cursor is damaged; give that of the last response, or none to begin');
  return Array.from({ length }, (_, at) => ({
    jobId: firstId + at,
    topicHash: rest[3 * at]!,
    partition: rest[3 * at + 1]!,
    lockId: rest[3 * at + 2]!,
  }));
}

/**
 * Claims jobs whose worker is gone, and stores their outcomes. False if a job has gone to others.
 * It keeps no session, so the caller's next call may go to any node.
 */
export async function settleLocks(
  { node: { env }, client }: Call,
  name: string,
  locks: readonly JobLock[],
  outcomeOf: (jobId: number) => Outcome,
): Promise<boolean> {
  const described = Promise.withResolvers<Queue>();
  const failure = Promise.withResolvers<never>();
  const flush = (): void => {
    for (const stream of leaders.streams.all) stream.flush(0, 0, false);
  };
  const leaders = new LeaderStreams(
    name,
    { ...client.deps, env },
    {
      onDescribed: described.resolve,
      onFailed: failure.reject,
      onChange: () => env.timers.nextTurn(flush),
      onJobs() {},
      onLost(deliveries, why) {
        for (const delivery of deliveries) delivery.lost(why);
      },
    },
  );
  const timer = env.timers.after(TIMEOUT_MS, () =>
    failure.reject(new ApiError(Errors.REQUEST_TIMED_OUT, 'a leader of the jobs is out of reach')),
  );
  const release = client.retain();
  try {
    const queue = await Promise.race([described.promise, failure.promise]);
    const topics = new Map(queue.topics.map((topic) => [hashOf(topic), topic]));
    topics.set(REDRIVE, queue.redriveTopic);
    const deliveries = locks.map(({ jobId, topicHash, partition, lockId }) => {
      const job = { ...UNKNOWN_JOB, topic: topics.get(topicHash) ?? '', partition, lockId };
      const delivery = new Delivery(job, queue, undefined);
      delivery.outcome = outcomeOf(jobId);
      return delivery;
    });
    leaders.claims.addOrphans(deliveries, queue, 'its worker is gone');
    const stored = Promise.allSettled(deliveries.map((each) => each.confirmation(each.type!)));
    const results = await Promise.race([stored, failure.promise]);
    return results.every(({ status }) => status === 'fulfilled');
  } finally {
    timer.cancel();
    leaders.abandon('the call has ended');
    release();
  }
}

/** The fields that neither a claim nor an outcome needs. */
const UNKNOWN_JOB: Omit<DeliveredJob, 'topic' | 'partition' | 'lockId'> = {
  deliveryId: 0,
  attempt: 0,
  record: { key: undefined, value: undefined, headers: [], timestampMs: 0, offset: -1 },
  suspect: false,
  maxSuspects: 0,
  redrivePartition: undefined,
  holdsKey: false,
};
