import { ApiError, Errors } from '../../../base/model/errors.ts';
import { SerialMap } from '../../../base/model/serial-map.ts';
import {
  ACCEPTED,
  MAX_CAPACITY,
  MAX_DELAY_MS,
  MAX_RESERVE_MS,
  type Outcome,
  WORK_VERSION,
} from '../../../base/rpc/api/queue-service.ts';
import {
  AcknowledgeType,
  type DeliveredJob,
  type JobRun,
  type PartitionClaims,
  type Reclaim,
  type WorkRequest,
  type WorkResponse,
} from '../../../base/rpc/generated/varve/v1/queue.codec.ts';
import { isSuspect, type Job } from '../rules/job-chunks.ts';
import { bytesOf, type Offer } from './job-records.ts';
import type { QueuePartition } from './queue-partition.ts';
import {
  type Backlog,
  CHECKS_PER_LOCK,
  type Worker,
  type WorkerHost,
  type WorkerIdentity,
} from './worker.ts';

const MESSAGE_BYTES = 1024 * 1024;
/** About the size of the numbers of a run in a message. */
const RUN_BYTES = 64;
const MAX_WORKER_ID = 100;
/** A worker of version 2 that holds no job may be silent for this many locks. */
const IDLE_LOCKS = 3;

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

/** The outcomes of one request in one partition. One save stores them all. */
interface Unconfirmed {
  readonly partition: QueuePartition;
  readonly ids: number[];
  onSaved(): void;
}

/** One worker of a queue at one broker, and the jobs that it holds. The session is their lock. */
export class WorkerSession implements Worker {
  identity: WorkerIdentity;
  batchSize = 1;
  isClosed = false;
  readonly #sink: WorkerSink;
  readonly #host: WorkerHost;
  #held = new SerialMap<Delivery>();
  readonly #unconfirmed = new Set<Unconfirmed>();
  /** Those of the request that it is reading. */
  readonly #latest = new Map<QueuePartition, Unconfirmed>();
  /** The claims that are not answered yet. */
  #claims: readonly PartitionClaims[] = [];
  #jobs: DeliveredJob[] = [];
  #runs: JobRun[] = [];
  #confirmed: number[] = [];
  #lost: number[] = [];
  #reclaims: Reclaim[] = [];
  #newsBytes = 0;
  #sliceBytes = Number.POSITIVE_INFINITY;
  #owesResponse = false;
  #lastId = 0;
  /** The first request is news also without capacity, as the worker must hear of the backlog. */
  #capacity = -1;
  #isVersion2 = false;
  #takesRuns = false;
  #suspects = 0;
  /** The least that one of these suspects allows. */
  #maxSuspects = Number.POSITIVE_INFINITY;
  #refusesSuspects = false;
  #backlog = 0;
  #toldBacklog = 0;
  #toldLockMs = 0;
  /** The longest lock by which the worker may time its heartbeats. */
  #lockMs: number;
  #silentMs = 0;
  #keepsUp = true;
  #isLeaving = false;

  constructor(identity: WorkerIdentity, sink: WorkerSink, host: WorkerHost) {
    this.identity = identity;
    this.#sink = sink;
    this.#host = host;
    this.#lockMs = host.queue.lockMs;
  }

  get freeCapacity(): number {
    const isOpen = this.#keepsUp && this.#newsBytes < this.#sliceBytes;
    return isOpen ? Math.max(0, this.#capacity - this.#held.size) : 0;
  }

  get maySuspect(): boolean {
    return this.#suspects < this.#maxSuspects && !this.#refusesSuspects;
  }

  heldJobs(): Iterable<Job> {
    return this.#held.values().map(({ job }) => job);
  }

  reads(): boolean {
    return true;
  }

  /** @throws ApiError INVALID_REQUEST */
  receive(request: WorkRequest): void {
    if (this.isClosed || this.#isLeaving) return;
    const { capacity, holdsSuspect, acknowledgements, accepted = [], claims, lockMs } = request;
    const hasOutcomes = acknowledgements.length + accepted.length > 0;
    if (capacity < 0 || capacity > MAX_CAPACITY)
      throw invalid(`the capacity of a worker must be from 0 to ${MAX_CAPACITY}, not ${capacity}`);
    this.#introduce(request);
    if (claims !== undefined) this.#claim(claims.partitions);
    if (lockMs === this.#host.queue.lockMs) this.#lockMs = lockMs;
    const isSame = capacity === this.#capacity && holdsSuspect === this.#refusesSuspects;
    this.#capacity = capacity;
    this.batchSize = Math.max(1, request.batchSize ?? 1);
    this.#refusesSuspects = holdsSuspect;
    this.#silentMs = 0;
    this.#owesResponse ||= !hasOutcomes;
    // A wake looks at all workers of the queue, which a mere heartbeat is not worth.
    if (isSame && !hasOutcomes) this.flush();
    else this.#host.wake();
    let crashed = 0;
    for (const each of acknowledgements) if (each.crashed) crashed++;
    for (const each of acknowledgements) this.#acknowledge(each.deliveryId, each, crashed);
    for (const id of accepted) this.#acknowledge(id, ACCEPTED, crashed);
    if (hasOutcomes) this.#latest.clear();
  }

  resume(): void {
    this.#keepsUp = true;
    this.#host.wake();
  }

  /**
   * For a quota: the next message gets no further job once it has this many bytes. Heartbeats are
   * answered also with 0.
   */
  limit(bytes: number): void {
    if (bytes > 0 && Number.isFinite(Math.min(bytes, this.#sliceBytes))) this.#host.wake();
    this.#sliceBytes = bytes;
  }

  /** The stream ends in order. A node that forwards it does that, too, when it stops. */
  leave(): void {
    this.#isLeaving = true;
    this.#giveBack(undefined, this.#capacity > 0);
  }

  /**
   * @param loss why the worker is gone; without it the attempts of its jobs do not count
   * @param mayReturn whether its jobs wait for it to reclaim them
   */
  close(loss?: string, mayReturn: boolean = loss === undefined): void {
    this.isClosed = true;
    this.#giveBack(loss, mayReturn);
  }

  /** Ends the session, and tells the worker why. */
  fail(error: ApiError, loss?: string): void {
    if (this.isClosed) return;
    this.close(loss);
    this.#sink.end(error);
  }

  /** Ends the session if the worker has been silent for the time of a lock. */
  check(lockMs: number): void {
    this.#lockMs = Math.max(this.#lockMs, lockMs);
    this.#silentMs += lockMs / CHECKS_PER_LOCK;
    const limitMs = this.#lockMs * (this.#isIdle ? IDLE_LOCKS : 1);
    if (this.#silentMs <= limitMs) return;
    const loss = `the worker was silent for ${limitMs} ms`;
    this.fail(new ApiError(Errors.REQUEST_TIMED_OUT, `${loss}, so its jobs go to others`), loss);
  }

  deliver(from: QueuePartition, { job, topic, partition, record }: Offer): void {
    const suspect = isSuspect(job);
    if (this.#isVersion2) from.lock(job);
    else if (suspect) job.maxSuspects = 1;
    this.#jobs.push({
      deliveryId: this.#hold(from, job),
      attempt: job.failures + 1,
      topic,
      partition,
      record,
      suspect,
      maxSuspects: suspect ? job.maxSuspects : 0,
      lockId: job.lockId,
      redrivePartition: from.records.isRedrive ? from.source.topicPartition.partition : undefined,
      holdsKey: job.keyHash !== undefined || job.startedKeyHash !== undefined,
    });
    this.#grow(bytesOf(record) + topic.length);
  }

  takeRun(from: QueuePartition, most: number): number {
    const freeBytes = Math.min(MESSAGE_BYTES, this.#sliceBytes) - this.#newsBytes;
    const run = this.#takesRuns ? from.takeRun(most, freeBytes) : undefined;
    if (run === undefined) return 0;
    const { jobs, batch, records } = run;
    const { topic, partition } = from.source.topicPartition;
    const deliveryId = this.#lastId + 1;
    for (const job of jobs) {
      from.lock(job);
      this.#hold(from, job);
    }
    this.#runs.push({
      deliveryId,
      lockId: jobs[0]!.lockId,
      topic,
      partition,
      count: jobs.length,
      records,
      baseOffset: batch.baseOffset,
      lastOffset: batch.lastOffset,
      baseTimestampMs: batch.baseTimestamp,
      appendTimeMs: batch.timestampType === 'append' ? batch.maxTimestamp : undefined,
    });
    this.#grow(RUN_BYTES + topic.length + records.length);
    return jobs.length;
  }

  /** This broker no longer leads the partition. */
  forget(ended: QueuePartition): void {
    for (const [id, delivery] of this.#held.entries()) {
      if (delivery.partition !== ended) continue;
      this.#unhold(id, delivery);
      this.#lost.push(id);
    }
    for (const each of this.#unconfirmed)
      if (each.partition === ended && this.#unconfirmed.delete(each)) this.#lost.push(...each.ids);
  }

  /** Sends what is new. */
  flush(backlog?: Backlog): void {
    if (this.isClosed) return;
    if (this.#claims.length > 0) this.#respondToClaims();
    const { lockMs } = this.#host.queue;
    const hasNewLock = this.#isVersion2 && lockMs !== this.#toldLockMs;
    const hasNewBacklog = this.#isVersion2 && backlog !== undefined && this.#follow(backlog);
    const news = {
      jobs: this.#jobs,
      runs: this.#runs,
      confirmed: this.#confirmed,
      lost: this.#lost,
      reclaims: this.#reclaims,
      lockMs: hasNewLock ? lockMs : 0,
      backlog: this.#backlog,
    };
    const count = news.jobs.length + news.runs.length + news.confirmed.length + news.lost.length;
    // A worker that does not read gets no responses to its heartbeats, as they would pile up.
    const mayWait = this.#owesResponse || hasNewLock || hasNewBacklog;
    if (count + news.reclaims.length > 0 || (mayWait && this.#keepsUp)) {
      [this.#jobs, this.#runs, this.#confirmed, this.#lost, this.#reclaims] = [[], [], [], [], []];
      [this.#toldLockMs, this.#toldBacklog] = [lockMs, this.#backlog];
      this.#newsBytes = 0;
      this.#owesResponse = false;
      if (!this.#sink.send(news)) this.#keepsUp = false;
    }
    if (!this.#isLeaving || this.#unconfirmed.size > 0) return;
    this.isClosed = true;
    this.#sink.end();
  }

  get #isIdle(): boolean {
    return this.#isVersion2 && this.#held.size === 0;
  }

  #grow(newsBytes: number): void {
    this.#newsBytes += newsBytes;
    if (this.#newsBytes >= MESSAGE_BYTES) this.flush();
  }

  #introduce({ workerId = '', version = 0, takesRuns = false }: WorkRequest): void {
    this.#isVersion2 ||= version >= WORK_VERSION;
    this.#takesRuns ||= takesRuns && this.#isVersion2;
    if (workerId === '') return;
    if (workerId.length > MAX_WORKER_ID)
      throw invalid(`a worker id may have ${MAX_WORKER_ID} characters, not ${workerId.length}`);
    this.identity = { ...this.identity, workerId };
  }

  /**
   * Whether the worker must hear of the backlog now. A rise matters only if no other worker takes
   * it, and a fall only if this one waits in vain. So no job costs a message to every worker.
   */
  #follow({ jobs, suspects, isTaken }: Backlog): boolean {
    const isThrottled = this.#sliceBytes === 0;
    const backlog = isThrottled ? 0 : Math.max(jobs, this.maySuspect ? suspects : 0);
    this.#backlog = isTaken ? Math.min(backlog, this.#toldBacklog) : backlog;
    if (this.#backlog > this.#toldBacklog) return true;
    return this.#backlog < this.#toldBacklog && this.#capacity > this.#held.size;
  }

  /** A worker also claims the jobs that it holds on a stream that hangs, as at a paused gateway. */
  #claim(claims: readonly PartitionClaims[]): void {
    this.#claims = claims;
    const lockIds = new Set(claims.flatMap((each) => (this.#host.find(each) ? each.lockIds : [])));
    for (const other of lockIds.size > 0 ? this.#host.workers : [])
      if (other !== this && #held in other && other.identity.principal === this.identity.principal)
        other.#surrender(lockIds);
  }

  #surrender(lockIds: ReadonlySet<number>): void {
    // A stream without capacity is only there to report outcomes. Two streams that both yielded
    // could take a job from each other for ever.
    if (this.#capacity === 0) return;
    for (const [id, delivery] of this.#held.entries()) {
      const { partition, job } = delivery;
      if (job.lockId === 0 || !lockIds.has(job.lockId)) continue;
      this.#unhold(id, delivery);
      this.#lost.push(id);
      partition.reserve([job], () => partition.release(job));
      this.#host.wake();
    }
  }

  #respondToClaims(): void {
    // The responses to a worker that does not read would pile up.
    if (!this.#keepsUp) return;
    this.#claims = this.#claims.flatMap((claims) => {
      const partition = this.#host.find(claims);
      if (this.#host.awaits(claims)) return claims;
      const lockIds = claims.lockIds.filter((lockId) => {
        const job = partition?.reclaim(lockId);
        if (job === 'later') return true;
        this.#reclaims.push({ lockId, deliveryId: job ? this.#hold(partition!, job) : 0 });
        return false;
      });
      return lockIds.length === 0 ? [] : { ...claims, lockIds };
    });
  }

  /** @param crashed how many jobs the worker loses by a crash */
  #acknowledge(id: number, acknowledgement: Outcome, crashed: number): void {
    const { type, delayMs = 0 } = acknowledgement;
    if (type < AcknowledgeType.accept || type > AcknowledgeType.reserve)
      throw invalid(
        `an acknowledgement has type ${type}; it must accept, retry, reject, release, postpone or reserve`,
      );
    if (delayMs < 0 || delayMs > MAX_DELAY_MS)
      throw invalid(`the delay of a retry must be from 0 to ${MAX_DELAY_MS} ms, not ${delayMs}`);
    const delivery = this.#held.get(id);
    if (delivery === undefined) return;
    const { partition, job } = delivery;
    if (type === AcknowledgeType.reserve && (job.lockId === 0 || delayMs > MAX_RESERVE_MS))
      throw invalid(
        `only a job with a lock_id can be reserved, and for up to ${MAX_RESERVE_MS} ms`,
      );
    this.#unhold(id, delivery);
    if (type === AcknowledgeType.release) {
      partition.release(job);
      this.#confirmed.push(id);
      return;
    }
    const { ids, onSaved } = this.#latest.get(partition) ?? this.#awaitSave(partition);
    ids.push(id);
    const isCrash = type === AcknowledgeType.retry && acknowledgement.crashed;
    // A gateway that was paused does not know that another has extended the lease.
    const leaseMs = isCrash ? partition.leaseLeftMs(job) : 0;
    if (acknowledgement.skipped) partition.reader.keys.refund(job);
    if (leaseMs > 0) partition.lease(job, leaseMs, onSaved);
    else if (isCrash)
      partition.lose(job, acknowledgement.error, crashed, onSaved, acknowledgement.stack);
    else if (type === AcknowledgeType.reserve) partition.lease(job, delayMs, onSaved);
    else partition.acknowledge(job, acknowledgement, onSaved);
    if (acknowledgement.skipped) this.#host.skipped();
  }

  #awaitSave(partition: QueuePartition): Unconfirmed {
    const ids: number[] = [];
    const onSaved = (): void => {
      if (ids.length > 0 && this.#unconfirmed.delete(unconfirmed))
        this.#confirmed.push(...ids.splice(0));
    };
    const unconfirmed = { partition, ids, onSaved };
    this.#unconfirmed.add(unconfirmed);
    this.#latest.set(partition, unconfirmed);
    return unconfirmed;
  }

  /** Returns the id of the delivery. */
  #hold(partition: QueuePartition, job: Job): number {
    if (this.#isIdle) this.#silentMs = 0;
    this.#held.set(++this.#lastId, { partition, job });
    if (isSuspect(job)) {
      this.#suspects++;
      this.#maxSuspects = Math.min(this.#maxSuspects, job.maxSuspects);
    }
    return this.#lastId;
  }

  #unhold(id: number, { job }: Delivery): void {
    this.#held.remove(id);
    if (isSuspect(job) && --this.#suspects === 0) this.#maxSuspects = Number.POSITIVE_INFINITY;
  }

  #giveBack(loss: string | undefined, mayReturn: boolean): void {
    const held = [...this.#held.values()];
    this.#capacity = 0;
    this.#claims = [];
    this.#held = new SerialMap();
    for (const [partition, own] of Map.groupBy(held, ({ partition }) => partition)) {
      const end = (job: Job): void =>
        loss === undefined ? partition.release(job) : partition.lose(job, loss, held.length);
      const jobs = own.map(({ job }) => job);
      const waits = ({ lockId }: Job): boolean => mayReturn && lockId > 0;
      partition.reserve(jobs.filter(waits), end);
      for (const job of jobs) if (!waits(job)) end(job);
    }
    this.#host.wake();
  }
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);
