import { VarveError } from '../client/errors.ts';
import type { Delivery } from '../client/queue/delivery.ts';
import { Suspects } from '../client/queue/suspects.ts';
import { Worker } from '../client/queue/worker.ts';
import { AcknowledgeType, MAX_DELAY_MS } from '../rpc/api/queue-service.ts';
import type { FailedJob, Record } from '../rpc/generated/varve/records/v1/records.ts';
import type { Logger } from '../telemetry/logger.ts';
import { type Call, demandOn } from './call.ts';
import type { NeedsPermit, Permit } from './large-responses.ts';
import type { Ending, Source } from './member.ts';
import type { Subject } from './members.ts';
import { RESPONSE_BYTES, sizeOf } from './records.ts';
import { invalid } from './statuses.ts';

const MAX_JOBS = 1_000;
/**
 * Jobs that come after the call go back, so it must outlast two round trips: to their leader, and
 * from there to the coordinator of a rate or a concurrency.
 */
const MIN_WAIT_MS = 500;

export function queueOf(call: Call, queue: string): Subject {
  demandOn(call, 'queue', queue, 'Read');
  const open = (logger: Logger): Source => new QueueSource(call, queue, logger);
  return {
    name: `queue ${queue}`,
    topics: [],
    usualLimit: 1,
    maxLimit: MAX_JOBS,
    minWaitMs: MIN_WAIT_MS,
    isExclusive: false,
    open,
  };
}

/** The client's worker. It asks for jobs only while a call waits, so that it hoards none. */
class QueueSource implements Source {
  readonly isPlaced = true;
  readonly isRefetching = false;
  readonly #queue: string;
  readonly #worker: Worker;
  /** By job id. */
  #inHand = new Map<number, Delivery>();
  #bytesInHand = 0;
  /** The size of the jobs that wait for a permit. */
  #bytesWaiting = 0;
  /** The confirmations of the jobs that were finished last. */
  #confirmations: readonly Promise<void>[] = [];
  #lastId = 0;
  /**
   * Brokers count jobs, not bytes. This many would fill a response, by the size of the last ones.
   */
  #fitting = 32;

  constructor({ node, client }: Call, queue: string, logger: Logger) {
    this.#queue = queue;
    this.#worker = new Worker(
      queue,
      {
        concurrency: 0,
        timeoutMs: Number.POSITIVE_INFINITY,
        suspects: new Suspects(),
        asksOneBroker: true,
      },
      { ...client.deps, env: node.env, logger },
    );
  }

  get heldBytes(): number {
    return this.#bytesInHand + this.#bytesWaiting;
  }

  get hasLost(): boolean {
    return [...this.#inHand.values()].some(({ isHeld }) => !isHeld);
  }

  take(limit: number, permit: Permit): Record[] | NeedsPermit {
    const worker = this.#worker;
    if (worker.failure !== undefined) throw this.#explained(worker.failure.error);
    worker.setConcurrency(Math.min(limit, this.#fitting));
    this.#bytesInHand = 0;
    const neededBytes = Math.min(worker.waitingBytes, RESPONSE_BYTES);
    this.#bytesWaiting = permit.tryTake(neededBytes) ? 0 : worker.waitingBytes;
    if (this.#bytesWaiting > 0) return { neededBytes };
    const jobs: Record[] = [];
    while (this.#bytesInHand < RESPONSE_BYTES) {
      const delivery = worker.begin();
      if (delivery === undefined) break;
      const { record, topic, partition, attempt } = delivery.job;
      const job = { ...record, topic, partition, attempt, jobId: ++this.#lastId };
      // Only the response keeps the content, so that the node can drop it during the job.
      delivery.dropContent();
      this.#inHand.set(job.jobId, delivery);
      jobs.push(job);
      this.#bytesInHand += sizeOf(job);
    }
    if (jobs.length > 0)
      this.#fitting = Math.ceil((jobs.length * RESPONSE_BYTES) / this.#bytesInHand);
    return jobs;
  }

  changed(): Promise<unknown> {
    return this.#worker.changed();
  }

  rest(): void {
    this.#bytesWaiting = 0;
    this.#worker.setConcurrency(this.#inHand.size);
  }

  finish(failed: readonly FailedJob[]): void {
    for (const { jobId, delayMs = 0, reject, postpone } of failed) {
      if (!this.#inHand.has(jobId))
        throw invalid(
          `the cursor's answer has no job with job_id ${jobId}; list only its jobs in failed`,
        );
      if (delayMs < 0 || delayMs > MAX_DELAY_MS)
        throw invalid(`delay_ms is ${delayMs}; give 0 to ${MAX_DELAY_MS}`);
      if (postpone && reject) throw invalid('set only one of reject and postpone');
      if (postpone && this.#inHand.get(jobId)!.holder?.isVersion2 === false)
        throw invalid('the leader of the job is too old for postpone; update all nodes');
    }
    for (const { jobId, error, delayMs, reject, postpone } of failed)
      this.#inHand
        .get(jobId)!
        .acknowledge(
          AcknowledgeType[reject ? 'reject' : postpone ? 'postpone' : 'retry'],
          error || 'the worker has given no reason',
          reject ? undefined : delayMs,
        );
    this.#confirmations = Array.from(this.#inHand.values(), (delivery) => {
      this.#worker.finish(delivery, AcknowledgeType.accept);
      // A worker that has failed has given the job back, which finishes nothing.
      const { type = AcknowledgeType.release } = delivery;
      return delivery.confirmation(
        type === AcknowledgeType.release ? AcknowledgeType.accept : type,
      );
    });
    this.#inHand = new Map();
  }

  giveBack(): void {
    for (const delivery of this.#inHand.values())
      this.#worker.finish(delivery, AcknowledgeType.release);
    this.#inHand = new Map();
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
    await Promise.all(this.#confirmations);
  }

  #explained(error: unknown): unknown {
    if (!VarveError.is(error) || error.code !== 'UNKNOWN_QUEUE') return error;
    return new VarveError(
      error.code,
      `queue ${this.#queue} does not exist; create it with "varve queue create", or check the name`,
    );
  }
}
