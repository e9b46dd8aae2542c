import { ApiError, Errors } from '../../model/errors.ts';
import { isSuspect, type Job } from '../../queue/job-chunks.ts';
import {
  type Acknowledgement,
  AcknowledgeType,
  type DeliveredJob,
  MAX_CAPACITY,
  MAX_DELAY_MS,
  type WorkRequest,
  type WorkResponse,
} from '../../rpc/api/queue-service.ts';
import { bytesOf, type Offer } from './job-records.ts';
import type { QueuePartition } from './queue-partition.ts';
import { CHECKS_PER_LOCK, type Worker } from './worker.ts';

const MESSAGE_BYTES = 1024 * 1024;

/** The way to a worker. */
export interface WorkerSink {
  /** False if the worker does not keep up. Call `resume` when it does again. */
  send(news: WorkResponse): boolean;
  /** The session is over: with an error, or because the worker has left and knows all outcomes. */
  end(error?: ApiError): void;
}

/** What a listener does with a session. */
export type OpenWorker = Pick<WorkerSession, 'receive' | 'resume' | 'limit' | 'leave' | 'close'>;

interface Delivery {
  readonly partition: QueuePartition;
  readonly job: Job;
}

/** One worker of a queue at one broker, and the jobs that it holds. The session is their lock. */
export class WorkerSession implements Worker {
  isClosed = false;
  readonly #sink: WorkerSink;
  readonly #wake: () => void;
  readonly #held = new Map<number, Delivery>();
  readonly #unconfirmed = new Map<number, QueuePartition>();
  #jobs: DeliveredJob[] = [];
  #confirmed: number[] = [];
  #lost: number[] = [];
  #newsBytes = 0;
  #sliceBytes = Number.POSITIVE_INFINITY;
  #owesAnswer = false;
  #lastId = 0;
  #capacity = 0;
  #holdsSuspect = false;
  #holdsSuspectElsewhere = false;
  #keepsUp = true;
  #isLeaving = false;
  #silentChecks = 0;

  /** @param wake makes the queue hand out jobs, and call `flush` */
  constructor(sink: WorkerSink, wake: () => void) {
    this.#sink = sink;
    this.#wake = wake;
  }

  get hasRoom(): boolean {
    return this.#held.size < this.#capacity && this.#keepsUp && this.#newsBytes < this.#sliceBytes;
  }

  get maySuspect(): boolean {
    return !this.#holdsSuspect && !this.#holdsSuspectElsewhere;
  }

  reads(): boolean {
    return true;
  }

  /** @throws ApiError INVALID_REQUEST */
  receive({ capacity, holdsSuspect, acknowledgements }: WorkRequest): void {
    if (this.isClosed || this.#isLeaving) return;
    if (capacity < 0 || capacity > MAX_CAPACITY)
      throw invalid(`the capacity of a worker must be from 0 to ${MAX_CAPACITY}, not ${capacity}`);
    const isSame = capacity === this.#capacity && holdsSuspect === this.#holdsSuspectElsewhere;
    this.#capacity = capacity;
    this.#holdsSuspectElsewhere = holdsSuspect;
    this.#silentChecks = 0;
    this.#owesAnswer ||= acknowledgements.length === 0;
    // A wake looks at all workers of the queue, which a mere heartbeat is not worth.
    if (isSame && acknowledgements.length === 0) this.flush();
    else this.#wake();
    for (const acknowledgement of acknowledgements) this.#acknowledge(acknowledgement);
  }

  resume(): void {
    this.#keepsUp = true;
    this.#wake();
  }

  /**
   * For a quota: the next message gets no further job once it has so many bytes. Heartbeats are
   * answered also with 0.
   */
  limit(bytes: number): void {
    if (bytes > 0 && Number.isFinite(Math.min(bytes, this.#sliceBytes))) this.#wake();
    this.#sliceBytes = bytes;
  }

  /** The worker takes no more jobs, and has begun none of those that it holds. */
  leave(): void {
    this.#isLeaving = true;
    this.#giveBack(({ partition, job }) => partition.release(job));
  }

  /** @param loss why the worker is gone; without it the attempts of its jobs do not count */
  close(loss?: string): void {
    this.isClosed = true;
    this.#giveBack(({ partition, job }) =>
      loss === undefined ? partition.release(job) : partition.lose(job, loss),
    );
  }

  /** Ends the session, and tells the worker why. */
  fail(error: ApiError, loss?: string): void {
    if (this.isClosed) return;
    this.close(loss);
    this.#sink.end(error);
  }

  /** Ends the session if the worker has been silent for the time of a lock. */
  check(lockMs: number): void {
    if (++this.#silentChecks <= CHECKS_PER_LOCK) return;
    const loss = `the worker was silent for ${lockMs} ms`;
    this.fail(new ApiError(Errors.REQUEST_TIMED_OUT, `${loss}, so its jobs go to others`), loss);
  }

  deliver(from: QueuePartition, { job, topic, partition, record }: Offer): void {
    const deliveryId = ++this.#lastId;
    const suspect = isSuspect(job);
    this.#held.set(deliveryId, { partition: from, job });
    this.#holdsSuspect ||= suspect;
    this.#jobs.push({ deliveryId, attempt: job.failures + 1, topic, partition, record, suspect });
    this.#newsBytes += bytesOf(record) + topic.length;
    if (this.#newsBytes >= MESSAGE_BYTES) this.flush();
  }

  /** This broker no longer leads the partition. */
  forget(ended: QueuePartition): void {
    for (const [id, delivery] of this.#held) {
      if (delivery.partition !== ended) continue;
      this.#unhold(id, delivery);
      this.#lost.push(id);
    }
    for (const [id, partition] of this.#unconfirmed)
      if (partition === ended && this.#unconfirmed.delete(id)) this.#lost.push(id);
  }

  /** Sends what is new. */
  flush(): void {
    if (this.isClosed) return;
    const news = { jobs: this.#jobs, confirmed: this.#confirmed, lost: this.#lost };
    const hasNews = news.jobs.length + news.confirmed.length + news.lost.length > 0;
    // A worker that does not read gets no answers to its heartbeats, as they would pile up.
    if (hasNews || (this.#owesAnswer && this.#keepsUp)) {
      [this.#jobs, this.#confirmed, this.#lost] = [[], [], []];
      this.#newsBytes = 0;
      this.#owesAnswer = false;
      if (!this.#sink.send(news)) this.#keepsUp = false;
    }
    if (!this.#isLeaving || this.#unconfirmed.size > 0) return;
    this.isClosed = true;
    this.#sink.end();
  }

  #acknowledge(acknowledgement: Acknowledgement): void {
    const { deliveryId: id, type, delayMs = 0 } = acknowledgement;
    if (type < AcknowledgeType.accept || type > AcknowledgeType.release)
      throw invalid(
        `an acknowledgement has type ${type}; it must accept, retry, reject or release`,
      );
    if (delayMs < 0 || delayMs > MAX_DELAY_MS)
      throw invalid(`the delay of a retry must be from 0 to ${MAX_DELAY_MS} ms, not ${delayMs}`);
    const delivery = this.#held.get(id);
    if (delivery === undefined) return;
    const { partition, job } = delivery;
    this.#unhold(id, delivery);
    if (type === AcknowledgeType.release) {
      partition.release(job);
      this.#confirmed.push(id);
      return;
    }
    this.#unconfirmed.set(id, partition);
    partition.acknowledge(job, acknowledgement, () => {
      if (this.#unconfirmed.delete(id)) this.#confirmed.push(id);
    });
  }

  #unhold(id: number, { job }: Delivery): void {
    this.#held.delete(id);
    if (isSuspect(job)) this.#holdsSuspect = false;
  }

  #giveBack(give: (delivery: Delivery) => void): void {
    this.#capacity = 0;
    for (const delivery of this.#held.values()) give(delivery);
    this.#held.clear();
    this.#wake();
  }
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);
