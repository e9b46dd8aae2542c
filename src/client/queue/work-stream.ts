import type { Random } from '../../base/env/ports.ts';
import { SerialMap } from '../../base/model/serial-map.ts';
import {
  ACCEPTED,
  MAX_CAPACITY,
  type Outcome,
  WORK_VERSION,
  workMethod,
} from '../../base/rpc/api/queue-service.ts';
import type { Queue } from '../../base/rpc/generated/varve/v1/admin.ts';
import {
  type Acknowledgement,
  AcknowledgeType,
  type Reclaim,
  type WorkRequest,
  type WorkResponse,
} from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import { BrokerStream, type StreamLink } from '../cluster/broker-stream.ts';
import type { VarveError } from '../errors.ts';
import type { Claims } from './claims.ts';
import { Delivery, type Holder } from './delivery.ts';
import { jobsOf } from './job-runs.ts';
import type { Source } from './share-capacity.ts';

/** The most acknowledgements in a request. They fit even with the longest error messages. */
const ACKNOWLEDGEMENTS_PER_REQUEST = 500;
/** The same with stack traces. */
const FAILURES_PER_REQUEST = 100;
/** The same in their short form. */
const ACCEPTED_PER_REQUEST = 2_000;
const HEARTBEATS_PER_LOCK = 10;
/** A broker that sends no job for so long, although it has a backlog, holds up the others no more. */
const SLOW_MS = 500;
/**
 * After about so long a slow broker is tried again, or a nearer broker could take every token of a
 * rate. Chance picks the moment, as a fixed one could always fall between two tokens.
 */
const RETRY_SLOW_BROKER_MS = 3_000;
const RELEASE: Outcome = { ...ACCEPTED, type: AcknowledgeType.release };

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
}

/** The stream of a worker to one broker, with the jobs that came by it. */
export class WorkStream extends BrokerStream<WorkRequest, WorkResponse> implements Holder, Source {
  /** The jobs for which the worker owes an outcome. */
  held = 0;
  backlog = 0;
  lastServed = 0;
  hasReturnedJob = false;
  readonly #owner: StreamOwner;
  readonly #deliveries = new SerialMap<Delivery>();
  readonly #unsent: Acknowledgement[] = [];
  /** The unsent ones in their short form. Undefined until a run shows that the broker reads it. */
  #accepted: number[] | undefined;
  #capacity = -1;
  #batchSize = 0;
  #holdsSuspect = false;
  #claimsVersion = 0;
  /** As the broker has told it; 0 until its first response. */
  #toldLockMs = 0;
  /** When the last heartbeat left, on the monotonic clock. */
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  #awaitsHeartbeat = false;
  /** How long the broker has had capacity and a backlog, and has sent no job in time. */
  #unservedMs = 0;
  /** False once it leaves, or is closed. */
  #isOpen = true;

  constructor(link: StreamLink, owner: StreamOwner) {
    super(link, workMethod);
    this.#owner = owner;
  }

  get limitMs(): number | undefined {
    return this.#awaitsHeartbeat ? this.#lockMs : undefined;
  }

  get deliveries(): Iterable<Delivery> {
    return this.#deliveries.values();
  }

  /** Also those whose outcome is not confirmed. */
  get hasJobs(): boolean {
    return this.#deliveries.size > 0;
  }

  get isSlow(): boolean {
    return this.#unservedMs > SLOW_MS || !this.#isOpen;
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
    if (isNew || hasNewClaims || this.#hasUnsent) this.#send(capacity);
  }

  /** Call it after `flush`. Only a request without acknowledgements is sure to be answered. */
  tick(ms: number, nowMs: number): void {
    if (this.#awaitsBacklog) this.#unservedMs += ms;
    const mayRetry = this.isSlow && !this.#awaitsHeartbeat;
    if (mayRetry && this.#owner.random.uint32() % RETRY_SLOW_BROKER_MS < ms) this.#unservedMs = 0;
    if (nowMs < this.#heartbeatMs + this.#lockMs / HEARTBEATS_PER_LOCK) return;
    this.#heartbeatMs = nowMs;
    this.#awaitsHeartbeat = true;
    this.#send(this.#capacity);
  }

  /**
   * The broker takes back the jobs without an outcome, confirms the others, and ends the stream.
   */
  leave(): void {
    if (!this.#isOpen) return;
    this.#send(0);
    this.#isOpen = false;
    this.wire.end();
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
    this.#deliveries.remove(delivery.id);
    if (delivery.isHeld) this.acknowledge(delivery.id, RELEASE);
  }

  onMessage(response: WorkResponse): void {
    const { runs, confirmed, lost, reclaims, lockMs, backlog } = response;
    const jobs = jobsOf(response);
    const owner = this.#owner;
    if (runs.length > 0) this.#accepted ??= [];
    this.#awaitsHeartbeat = false;
    this.silence.reset();
    if (lockMs > 0) this.#toldLockMs = lockMs;
    if (lockMs > 0 || backlog !== this.backlog) owner.onChange();
    // A broker whose jobs always come too late must not stay first in line for ever.
    if ((jobs.length > 0 && !this.hasReturnedJob) || backlog === 0) this.#unservedMs = 0;
    this.backlog = backlog;
    const queue = owner.queue();
    const arrived = this.#isOpen ? jobs.map((job) => new Delivery(job, queue, this)) : [];
    for (const delivery of arrived) this.#deliveries.set(delivery.id, delivery);
    this.held += arrived.length;
    if (reclaims.length > 0) this.#reclaim(reclaims);
    for (const id of confirmed) this.#deliveries.remove(id)?.confirmed();
    // A worker that closes waits for this, and asks for no jobs.
    if (confirmed.length > 0 && !this.hasJobs && this.#capacity === 0) owner.onChange();
    if (arrived.length > 0) owner.onJobs(arrived);
    const orphans = this.#remove(lost);
    if (orphans.length > 0)
      owner.onOrphans(orphans, 'its partition has a new leader, or was reset');
  }

  get #hasUnsent(): boolean {
    return this.#unsent.length + (this.#accepted?.length ?? 0) > 0;
  }

  get #awaitsBacklog(): boolean {
    return this.backlog > 0 && this.#capacity > this.held;
  }

  get #lockMs(): number {
    return this.#toldLockMs || this.#owner.queue().lockMs;
  }

  /** The broker gives the jobs of a stream that was abandoned to others. */
  protected override onClose(error: VarveError, isAbandoned: boolean): void {
    this.#isOpen = false;
    const left = this.#remove(Array.from(this.deliveries, ({ id }) => id));
    // The broker says so when the worker was silent for too long.
    const isLost = isAbandoned || error.code === 'REQUEST_TIMED_OUT';
    if (left.length > 0) this.#owner[isLost ? 'onLost' : 'onOrphans'](left, error.message);
  }

  #reclaim(reclaims: readonly Reclaim[]): void {
    const { claims } = this.#owner;
    // The broker takes the jobs back that a leaving worker is granted.
    if (!this.#isOpen) return;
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

  #queue(deliveryId: number, outcome: Outcome): void {
    const { type, error, delayMs, crashed, skipped, stack } = outcome;
    if (outcome === ACCEPTED && this.#accepted !== undefined) this.#accepted.push(deliveryId);
    else this.#unsent.push({ deliveryId, type, error, delayMs, crashed, skipped, stack });
    this.#owner.onChange();
  }

  /** It never waits for a drain: what a worker sends is bounded by the jobs that it holds. */
  #send(capacity: number): void {
    if (!this.#isOpen) return;
    const { workerId, claims } = this.#owner;
    const isFirst = this.#capacity < 0;
    this.#capacity = Math.max(0, capacity);
    const hasStacks = this.#unsent.some(({ stack }) => stack);
    do {
      const hasNewClaims = this.#claimsVersion !== claims.version;
      this.#claimsVersion = claims.version;
      this.wire.send({
        queue: isFirst ? this.#owner.queue().name : '',
        workerId: isFirst ? workerId : '',
        version: isFirst ? WORK_VERSION : 0,
        takesRuns: isFirst,
        capacity: this.#capacity,
        batchSize: this.#batchSize,
        acknowledgements: this.#unsent.splice(
          0,
          hasStacks ? FAILURES_PER_REQUEST : ACKNOWLEDGEMENTS_PER_REQUEST,
        ),
        accepted: this.#accepted?.splice(0, ACCEPTED_PER_REQUEST),
        holdsSuspect: this.#holdsSuspect,
        lockMs: this.#toldLockMs,
        claims: hasNewClaims ? { partitions: claims.list() } : undefined,
      });
    } while (this.#hasUnsent);
  }

  #remove(ids: readonly number[]): Delivery[] {
    const removed = ids.flatMap((id) => this.#deliveries.remove(id) ?? []);
    for (const delivery of removed) {
      if (delivery.isHeld) this.held--;
      delivery.holder = undefined;
    }
    return removed;
  }
}
