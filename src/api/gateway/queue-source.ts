import { withTimeout } from '../../base/env/abortable.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import { boundedStack } from '../../base/model/stack-trace.ts';
import { ACCEPTED, MAX_DELAY_MS, type Outcome } from '../../base/rpc/api/queue-service.ts';
import { recordMethods } from '../../base/rpc/api/record-service.ts';
import type {
  FailedJob,
  Record,
  TakeRequest,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import { AcknowledgeType } from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { ConsumerRecord } from '../../client/api/records.ts';
import { VarveError } from '../../client/errors.ts';
import { type Delivery, errorText } from '../../client/queue/delivery.ts';
import { Worker } from '../../client/queue/worker.ts';
import { isRequestTo, readRequest } from '../../client/request/request-headers.ts';
import { type Call, demandOn } from './call.ts';
import { type CallerSuspects, suspectsNodeOf } from './caller-suspects.ts';
import { decodeLocks, encodeLocks, MAX_JOBS, settleLocks } from './job-locks.ts';
import { type Ending, type MemberRequest, Moved, type Source } from './member.ts';
import type { Subject } from './members.ts';
import { largestAfter, RESPONSE_BYTES, sizeOf } from './records.ts';
import type { NeedsPermit, ResponsePermit } from './response-permit.ts';
import { invalid } from './statuses.ts';

/**
 * Jobs that come after the call go back, so it must outlast two round trips: to their leader, and
 * from there to the coordinator of a rate or a concurrency.
 */
const MIN_WAIT_MS = 500;
/** How long a call for new jobs waits for the outcomes of those whose worker is gone. */
const SETTLE_WAIT_MS = 2_000;

export function queueOf(call: Call, request: TakeRequest, suspects: CallerSuspects): Subject {
  const { queue } = request;
  demandOn(call, 'queue', queue, 'Read');
  const open = (logger: Logger): Source => new QueueSource(call, queue, logger, suspects);
  return {
    name: `queue ${queue}`,
    topics: [],
    usualLimit: 1,
    grownLimit: 1,
    maxLimit: MAX_JOBS,
    minWaitMs: MIN_WAIT_MS,
    isExclusive: false,
    open,
    settle: (locks, checked) => settle(call, queue, locks, checked),
    leaveWith: (cursor) => ({
      path: recordMethods.take.path,
      request: recordMethods.take.request.encode({
        ...request,
        cursor,
        extend: false,
        leave: true,
      }),
    }),
  };
}

async function settle(
  call: Call,
  queue: string,
  encoded: readonly number[],
  { failed, extend, leave, leaseMs }: MemberRequest,
): Promise<boolean> {
  const locks = decodeLocks(encoded);
  const failures = outcomesOf(failed, new Set(locks.map(({ jobId }) => jobId)));
  const others = extend
    ? { ...ACCEPTED, type: AcknowledgeType.reserve, delayMs: leaseMs }
    : ACCEPTED;
  const settled = settleLocks(call, queue, locks, (jobId) => failures.get(jobId) ?? others);
  if (extend || leave)
    return await settled.catch((error) => Promise.reject(explained(error, queue)));
  // One partition without a leader must not keep the caller from the others, nor outlast the
  // deadline of each retry. The claims go on in the background.
  return await withTimeout(
    SETTLE_WAIT_MS,
    call.node.env.timers,
    () => settled.catch(() => false),
    false,
  );
}

/** By job id. The first entry for a job counts. */
function outcomesOf(
  failed: readonly FailedJob[],
  jobIds: { has(jobId: number): boolean },
): Map<number, Outcome> {
  const outcomes = new Map<number, Outcome>();
  for (const { jobId, error, stack, delayMs, reject, postpone } of failed.toReversed()) {
    if (!jobIds.has(jobId))
      throw invalid(
        `the cursor's answer has no job with job_id ${jobId}; list only its jobs in failed`,
      );
    if (delayMs !== undefined && (delayMs < 0 || delayMs > MAX_DELAY_MS))
      throw invalid(`delay_ms is ${delayMs}; give 0 to ${MAX_DELAY_MS}`);
    if (postpone && reject) throw invalid('set only one of reject and postpone');
    outcomes.set(jobId, {
      ...ACCEPTED,
      type: AcknowledgeType[reject ? 'reject' : postpone ? 'postpone' : 'retry'],
      error: errorText(error || 'the worker has given no reason'),
      stack: boundedStack(stack),
      delayMs: reject ? undefined : delayMs,
    });
  }
  return outcomes;
}

function explained(error: unknown, queue: string): unknown {
  if (!VarveError.is(error) || error.code !== 'UNKNOWN_QUEUE') return error;
  // The broker's own refusal names no call of the Node client.
  if (error.cause !== undefined) return error;
  return new VarveError(
    error.code,
    `queue ${queue} does not exist; create it with "varve queue create", or check the name`,
  );
}

/** The client's worker. It asks for jobs only while a call waits, so that it hoards none. */
class QueueSource implements Source {
  readonly isPlaced = true;
  readonly isRefetching = false;
  locks: readonly number[] = [];
  readonly #call: Call;
  readonly #queue: string;
  readonly #worker: Worker;
  /** By job id. */
  #inHand = new Map<number, Delivery>();
  #bytesInHand = 0;
  /** The size of the jobs that wait for a permit. */
  #bytesWaiting = 0;
  /** The jobs that were finished last. */
  #finished: readonly Delivery[] = [];
  #lastId = 0;
  /**
   * Brokers count jobs, not bytes. This many would fill a response, by the size of the last ones.
   */
  #fitting = 32;

  constructor(call: Call, queue: string, logger: Logger, shared: CallerSuspects) {
    const { node, client } = call;
    const { suspects, release } = shared.retain(call);
    this.#call = call;
    this.#queue = queue;
    this.#worker = new Worker(
      queue,
      {
        concurrency: 0,
        timeoutMs: Number.POSITIVE_INFINITY,
        suspects,
        asksOneBroker: true,
      },
      { ...client.deps, env: node.env, logger },
    );
    void this.#worker.closed.then(release);
  }

  get heldBytes(): number {
    return this.#bytesInHand + this.#bytesWaiting;
  }

  get hasLost(): boolean {
    return [...this.#inHand.values()].some(({ isHeld }) => !isHeld);
  }

  take(limit: number, permit: ResponsePermit): Record[] | NeedsPermit {
    const worker = this.#worker;
    if (worker.failure !== undefined) throw explained(worker.failure.error, this.#queue);
    worker.setConcurrency(Math.min(limit, this.#fitting));
    this.#bytesInHand = 0;
    const neededBytes = Math.min(worker.waitingBytes, RESPONSE_BYTES);
    this.#bytesWaiting = permit.tryTake(neededBytes) ? 0 : worker.waitingBytes;
    if (this.#bytesWaiting > 0) return { neededBytes };
    const jobs: Record[] = [];
    const { node } = this.#call;
    while (this.#bytesInHand < RESPONSE_BYTES) {
      const delivery = worker.begin(largestAfter(this.#bytesInHand));
      if (delivery === undefined) break;
      if (this.#isExpiredRequest(delivery)) {
        delivery.acknowledge(AcknowledgeType.accept, '', undefined, 'skipped');
        worker.finish(delivery, AcknowledgeType.accept);
        continue;
      }
      const nodeId = delivery.job.suspect ? suspectsNodeOf(this.#call) : node.nodeId;
      if (nodeId !== node.nodeId) {
        worker.finish(delivery, AcknowledgeType.release);
        this.giveBack();
        throw new Moved(nodeId);
      }
      const { record, topic, partition, attempt } = delivery.job;
      const { key, value, headers, timestampMs, offset } = record;
      const jobId = ++this.#lastId;
      const job = { key, value, headers, timestampMs, offset, topic, partition, attempt, jobId };
      // Only the response keeps the content, so that the node can drop it during the job.
      delivery.dropContent();
      this.#inHand.set(jobId, delivery);
      jobs.push(job);
      this.#bytesInHand += sizeOf(job);
    }
    if (jobs.length > 0)
      this.#fitting = Math.ceil((jobs.length * RESPONSE_BYTES) / this.#bytesInHand);
    this.locks = encodeLocks(this.#inHand);
    return jobs;
  }

  /** Its caller has been told of a timeout. A redrive is to run the job, whenever it comes. */
  #isExpiredRequest({ job: { topic, record, redrivePartition } }: Delivery): boolean {
    const job = { topic, headers: record.headers as ConsumerRecord['headers'] };
    if (redrivePartition !== undefined || !isRequestTo(this.#queue, job)) return false;
    const request = readRequest(job);
    const nowMs = unskippedMs(this.#call.node.env.clock);
    return typeof request !== 'string' && nowMs > request.deadlineMs;
  }

  changed(): Promise<unknown> {
    return this.#worker.changed();
  }

  rest(): void {
    this.#bytesWaiting = 0;
    this.#worker.setConcurrency(this.#inHand.size);
  }

  finish(failed: readonly FailedJob[]): void {
    const failures = outcomesOf(failed, this.#inHand);
    for (const [jobId, outcome] of failures) this.#inHand.get(jobId)!.settle(outcome);
    this.#finished = [...this.#inHand.values()];
    for (const delivery of this.#finished) this.#worker.finish(delivery, AcknowledgeType.accept);
    [this.#inHand, this.locks] = [new Map(), []];
  }

  reserve(leaseMs: number): void {
    for (const delivery of this.#inHand.values())
      delivery.acknowledge(AcknowledgeType.reserve, '', leaseMs);
  }

  giveBack(): void {
    for (const delivery of this.#inHand.values())
      this.#worker.finish(delivery, AcknowledgeType.release);
    [this.#inHand, this.locks] = [new Map(), []];
  }

  /** A worker without capacity soon gives back the jobs that have not begun. */
  drop(): void {
    this.#bytesInHand = 0;
    this.rest();
  }

  async close(why: Ending): Promise<void> {
    const worker = this.#worker;
    // The brokers then look for a job that kills workers.
    for (const delivery of why === 'vanished' ? this.#inHand.values() : [])
      delivery.acknowledge(
        AcknowledgeType.retry,
        'the lease of the worker has run out',
        0,
        'crashed',
      );
    const type = why === 'left' ? AcknowledgeType.retry : AcknowledgeType.release;
    for (const delivery of this.#inHand.values())
      worker.finish(delivery, type, 'the worker has left during the job');
    worker.stop();
    await worker.closed;
    await Promise.all(this.#finished.map(confirmationOf));
  }
}

function confirmationOf(delivery: Delivery): Promise<void> {
  // A worker that has failed has given the job back, which finishes nothing.
  const { type = AcknowledgeType.release } = delivery;
  return delivery.confirmation(type === AcknowledgeType.release ? AcknowledgeType.accept : type);
}
