import type { Random } from '../../env/ports.ts';
import { MAX_CAPACITY, WORK_VERSION, workMethod } from '../../rpc/api/queue-service.ts';
import type { Queue } from '../../rpc/generated/varve/v1/admin.ts';
import {
  type Acknowledgement,
  AcknowledgeType,
  type Reclaim,
  type WorkRequest,
  type WorkResponse,
} from '../../rpc/generated/varve/v1/queue.codec.ts';
import { openStream, type TypedStream, type TypedStreamEvents } from '../../rpc/method.ts';
import { type Channel, RpcCode, type RpcStatus } from '../../rpc/transport.ts';
import { SilenceWatch } from '../cluster/silence.ts';
import { errorOfStatus, type VarveError } from '../errors.ts';
import type { Claims } from './claims.ts';
import { Delivery, type Holder, type Outcome } from './delivery.ts';
import type { Source } from './share-capacity.ts';

/** The most acknowledgements in a request. They fit even with the longest error messages. */
const ACKNOWLEDGEMENTS_PER_REQUEST = 500;
/** The same with stack traces. */
const FAILURES_PER_REQUEST = 100;
const HEARTBEATS_PER_LOCK = 10;
/** A broker that sends no job for so long, although it has a backlog, holds up the others no more. */
const SLOW_MS = 500;
/**
 * After about so long a slow broker is tried again, or a nearer broker could take every token of a
 * rate. Chance picks the moment, as a fixed one could always fall between two tokens.
 */
const RETRY_SLOW_BROKER_MS = 3_000;
const RELEASE: Outcome = {
  type: AcknowledgeType.release,
  error: '',
  delayMs: undefined,
  crashed: false,
  skipped: false,
};

export interface StreamOwner {
  readonly workerId: string;
  readonly claims: Claims;
  readonly random: Random;
  queue(): Queue;
  onJobs(deliveries: readonly Delivery[]): void;
  /** These jobs may go to another worker. */
  onLost(deliveries: readonly Delivery[], why: string): void;
  /** The stream no longer has these jobs, and their next leader may grant them. */
  onOrphans(deliveries: readonly Delivery[], why: string): void;
  /** There is something new to send. */
  onChange(): void;
  onClosed(stream: WorkStream, error: VarveError): void;
}

/** The stream of a worker to one broker, with the jobs that came by it. */
export class WorkStream implements TypedStreamEvents<WorkResponse>, Holder, Source {
  readonly nodeId: number;
  /** The jobs for which the worker owes an outcome. */
  held = 0;
  backlog = 0;
  lastServed = 0;
  hasReturnedJob = false;
  readonly #name: string;
  readonly #owner: StreamOwner;
  readonly #stream: TypedStream<WorkRequest>;
  readonly #deliveries = new Map<number, Delivery>();
  readonly #unsent: Acknowledgement[] = [];
  #capacity = -1;
  #batchSize = 0;
  #holdsSuspect = false;
  #claimsVersion = 0;
  /** As the broker has told it; 0 until its first response. */
  #toldLockMs = 0;
  /** When the last heartbeat left, on the monotonic clock. */
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  /** Set while a heartbeat has no response. */
  #silence: SilenceWatch | undefined;
  /** How long the broker has had capacity and a backlog, and has sent no job in time. */
  #unservedMs = 0;
  #state: 'open' | 'leaving' | 'closed' = 'open';

  constructor(
    to: { readonly nodeId: number; readonly channel: Channel; readonly name: string },
    owner: StreamOwner,
  ) {
    this.nodeId = to.nodeId;
    this.#name = to.name;
    this.#owner = owner;
    this.#stream = openStream(to.channel, workMethod, this);
  }

  get deliveries(): Iterable<Delivery> {
    return this.#deliveries.values();
  }

  /** Also those whose outcome is not confirmed. */
  get hasJobs(): boolean {
    return this.#deliveries.size > 0;
  }

  get isSlow(): boolean {
    return this.#unservedMs > SLOW_MS || this.#state !== 'open';
  }

  /** How long it needs no tick, while the worker has no job. */
  get restMs(): number {
    if (this.hasJobs || this.#awaitsBacklog) return 0;
    // Just over a lock, so that one tick without a response is enough to replace the stream.
    return this.#toldLockMs > 0 ? this.#toldLockMs + 1 : this.#lockMs / HEARTBEATS_PER_LOCK;
  }

  /** Sends the outcomes and claims, and tells the broker how many more jobs the worker would take. */
  flush(freeCapacity: number, batchSize: number, holdsSuspect: boolean): void {
    const capacity = Math.min(this.held + freeCapacity, MAX_CAPACITY);
    const isNew = capacity !== this.#capacity || holdsSuspect !== this.#holdsSuspect;
    const hasNewClaims = this.#claimsVersion !== this.#owner.claims.version;
    this.#batchSize = batchSize;
    this.#holdsSuspect = holdsSuspect;
    if (isNew || hasNewClaims || this.#unsent.length > 0) this.#send(capacity);
  }

  /** Call it after `flush`. Only a request without acknowledgements is sure to be answered. */
  tick(ms: number, nowMs: number): void {
    const lockMs = this.#lockMs;
    if (this.#awaitsBacklog) this.#unservedMs += ms;
    const mayRetry = this.isSlow && this.#silence === undefined;
    if (mayRetry && this.#owner.random.uint32() % RETRY_SLOW_BROKER_MS < ms) this.#unservedMs = 0;
    this.#silence?.tick(ms, nowMs, lockMs);
    if (this.#silence?.exceeds(lockMs)) this.abandon(`the broker was silent for ${lockMs} ms`);
    if (nowMs < this.#heartbeatMs + lockMs / HEARTBEATS_PER_LOCK) return;
    this.#heartbeatMs = nowMs;
    this.#silence ??= new SilenceWatch();
    this.#send(this.#capacity);
  }

  /**
   * The broker takes back the jobs without an outcome, confirms the others, and ends the stream.
   */
  leave(): void {
    if (this.#state !== 'open') return;
    this.#send(0);
    this.#state = 'leaving';
    this.#stream.end();
  }

  /** Breaks the stream. The broker then gives its jobs to others. */
  abandon(message: string): void {
    const status = { code: RpcCode.UNAVAILABLE, message };
    this.#close(status, true);
    this.#stream.fail(status);
  }

  began(sequence: number): void {
    this.lastServed = sequence;
    this.hasReturnedJob = false;
    this.#unservedMs = 0;
  }

  acknowledge(deliveryId: number, outcome: Outcome): void {
    if (outcome.type === AcknowledgeType.release) this.hasReturnedJob = true;
    this.held--;
    this.#queue(deliveryId, outcome);
  }

  giveUp(delivery: Delivery): void {
    this.#deliveries.delete(delivery.id);
    if (delivery.isHeld) this.acknowledge(delivery.id, RELEASE);
  }

  onMessage({ jobs, confirmed, lost, reclaims, lockMs, backlog }: WorkResponse): void {
    if (this.#state === 'closed') return;
    const owner = this.#owner;
    this.#silence = undefined;
    if (lockMs > 0) this.#toldLockMs = lockMs;
    if (lockMs > 0 || backlog !== this.backlog) owner.onChange();
    // A broker whose jobs always come too late must not stay first in line for ever.
    if ((jobs.length > 0 && !this.hasReturnedJob) || backlog === 0) this.#unservedMs = 0;
    this.backlog = backlog;
    const queue = owner.queue();
    const arrived = this.#state === 'open' ? jobs.map((job) => new Delivery(job, queue, this)) : [];
    for (const delivery of arrived) this.#deliveries.set(delivery.id, delivery);
    this.held += arrived.length;
    if (reclaims.length > 0) this.#reclaim(reclaims);
    for (const id of confirmed) {
      this.#deliveries.get(id)?.confirmed();
      this.#deliveries.delete(id);
    }
    // A worker that closes waits for this, and asks for no jobs.
    if (confirmed.length > 0 && !this.hasJobs && this.#capacity === 0) owner.onChange();
    if (arrived.length > 0) owner.onJobs(arrived);
    const orphans = this.#remove(lost);
    if (orphans.length > 0)
      owner.onOrphans(orphans, 'its partition has a new leader, or was reset');
  }

  /** What the worker sends is bounded by the jobs that it holds. */
  onDrain(): void {}

  onEnd(): void {
    // The close follows, and its status may tell of a refusal.
  }

  onClose(status: RpcStatus): void {
    this.#close(status, false);
  }

  get #awaitsBacklog(): boolean {
    return this.backlog > 0 && this.#capacity > this.held;
  }

  get #lockMs(): number {
    return this.#toldLockMs || this.#owner.queue().lockMs;
  }

  #close(status: RpcStatus, isGivenUp: boolean): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    const error = errorOfStatus(status, this.#name);
    const left = this.#remove([...this.#deliveries.keys()]);
    // The broker says so when the worker was silent for too long.
    const isLost = isGivenUp || error.code === 'REQUEST_TIMED_OUT';
    if (left.length > 0) this.#owner[isLost ? 'onLost' : 'onOrphans'](left, error.message);
    this.#owner.onClosed(this, error);
  }

  #reclaim(reclaims: readonly Reclaim[]): void {
    const { claims } = this.#owner;
    // The broker takes the jobs back that a leaving worker is granted.
    if (this.#state !== 'open') return;
    for (const { lockId, deliveryId } of reclaims) {
      if (deliveryId === 0) continue;
      const delivery = claims.granted(lockId);
      if (delivery === undefined) {
        this.#queue(deliveryId, RELEASE);
        continue;
      }
      delivery.holder?.giveUp(delivery);
      [delivery.holder, delivery.id] = [this, deliveryId];
      this.#deliveries.set(deliveryId, delivery);
      if (delivery.outcome === undefined) this.held++;
      else this.#queue(deliveryId, delivery.outcome);
    }
    claims.refused(reclaims.flatMap(({ lockId, deliveryId }) => (deliveryId === 0 ? lockId : [])));
    this.#owner.onChange();
  }

  #queue(deliveryId: number, { type, error, delayMs, crashed, skipped, stack }: Outcome): void {
    this.#unsent.push({ deliveryId, type, error, delayMs, crashed, skipped, stack });
    this.#owner.onChange();
  }

  #send(capacity: number): void {
    if (this.#state !== 'open') return;
    const { workerId, claims } = this.#owner;
    const isFirst = this.#capacity < 0;
    this.#capacity = Math.max(0, capacity);
    const hasStacks = this.#unsent.some(({ stack }) => stack);
    do {
      const hasNewClaims = this.#claimsVersion !== claims.version;
      this.#claimsVersion = claims.version;
      this.#stream.send({
        queue: isFirst ? this.#owner.queue().name : '',
        workerId: isFirst ? workerId : '',
        version: isFirst ? WORK_VERSION : 0,
        capacity: this.#capacity,
        batchSize: this.#batchSize,
        acknowledgements: this.#unsent.splice(
          0,
          hasStacks ? FAILURES_PER_REQUEST : ACKNOWLEDGEMENTS_PER_REQUEST,
        ),
        holdsSuspect: this.#holdsSuspect,
        lockMs: this.#toldLockMs,
        claims: hasNewClaims ? { partitions: claims.list() } : undefined,
      });
    } while (this.#unsent.length > 0);
  }

  #remove(ids: readonly number[]): Delivery[] {
    const removed = ids.flatMap((id) => this.#deliveries.get(id) ?? []);
    for (const delivery of removed) {
      this.#deliveries.delete(delivery.id);
      if (delivery.isHeld) this.held--;
      delivery.holder = undefined;
    }
    return removed;
  }
}
