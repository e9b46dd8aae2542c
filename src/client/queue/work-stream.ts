import {
  type Acknowledgement,
  MAX_CAPACITY,
  type WorkRequest,
  type WorkResponse,
  workMethod,
} from '../../rpc/api/queue-service.ts';
import { openStream, type TypedStream, type TypedStreamEvents } from '../../rpc/method.ts';
import { type Channel, RpcCode, type RpcStatus } from '../../rpc/transport.ts';
import { Silence } from '../cluster/silence.ts';
import { errorOfStatus, type VarveError } from '../errors.ts';
import { Delivery } from './delivery.ts';

/** So many fit into a request also with the longest errors. */
const ACKNOWLEDGEMENTS_PER_REQUEST = 500;
export const HEARTBEATS_PER_LOCK = 10;

export interface WorkEvents {
  onJobs(deliveries: readonly Delivery[]): void;
  /** These jobs may go to another worker. */
  onLost(deliveries: readonly Delivery[], why: string): void;
  /** An outcome waits to be sent. */
  onAcknowledged(): void;
  onClosed(stream: WorkStream, error: VarveError): void;
}

/** The stream of a worker to one broker, with the jobs that came by it. */
export class WorkStream implements TypedStreamEvents<WorkResponse> {
  readonly nodeId: number;
  /** The jobs for which the worker owes an outcome. */
  held = 0;
  readonly #queue: string;
  readonly #name: string;
  readonly #events: WorkEvents;
  readonly #stream: TypedStream<WorkRequest>;
  readonly #deliveries = new Map<number, Delivery>();
  readonly #unsent: Acknowledgement[] = [];
  #capacity = -1;
  #holdsSuspect = false;
  /** When the next heartbeat is due, on the monotonic clock. */
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  readonly #silence = new Silence();
  #state: 'open' | 'leaving' | 'closed' = 'open';

  constructor(
    queue: string,
    to: { readonly nodeId: number; readonly channel: Channel; readonly name: string },
    events: WorkEvents,
  ) {
    this.nodeId = to.nodeId;
    this.#queue = queue;
    this.#name = to.name;
    this.#events = events;
    this.#stream = openStream(to.channel, workMethod, this);
  }

  /** Sends the outcomes, and tells the broker how many more jobs the worker would take. */
  flush(room: number, holdsSuspect: boolean): void {
    const capacity = Math.min(this.held + room, MAX_CAPACITY);
    const isNew = capacity !== this.#capacity || holdsSuspect !== this.#holdsSuspect;
    this.#holdsSuspect = holdsSuspect;
    if (isNew || this.#unsent.length > 0) this.#send(capacity);
  }

  /** Call it after `flush`. Only a request without acknowledgements is sure to be answered. */
  tick(ms: number, nowMs: number, lockMs: number): void {
    this.#silence.tick(ms, nowMs, lockMs);
    if (this.#silence.exceeds(lockMs)) this.abandon(`the broker was silent for ${lockMs} ms`);
    if (nowMs < this.#heartbeatMs) return;
    this.#heartbeatMs = nowMs + lockMs / HEARTBEATS_PER_LOCK;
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

  abandon(message: string): void {
    const status = { code: RpcCode.UNAVAILABLE, message };
    this.#stream.fail(status);
    this.onClose(status);
  }

  onMessage({ jobs, confirmed, lost }: WorkResponse): void {
    if (this.#state === 'closed') return;
    this.#silence.reset();
    const arrived =
      this.#state === 'open' ? jobs.map((job) => new Delivery(job, this.#acknowledge)) : [];
    for (const delivery of arrived) this.#deliveries.set(delivery.job.deliveryId, delivery);
    this.held += arrived.length;
    for (const id of confirmed) {
      this.#deliveries.get(id)?.confirmed();
      this.#deliveries.delete(id);
    }
    this.#lose(lost, 'its partition has a new leader, or was reset');
    if (arrived.length > 0) this.#events.onJobs(arrived);
  }

  /** What the worker sends is bounded by the jobs that it holds. */
  onDrain(): void {}

  onEnd(): void {
    // The close follows, and its status may tell of a refusal.
  }

  onClose(status: RpcStatus): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    const error = errorOfStatus(status, this.#name);
    this.#lose([...this.#deliveries.keys()], error.message);
    this.#events.onClosed(this, error);
  }

  readonly #acknowledge = (acknowledgement: Acknowledgement): void => {
    this.held--;
    this.#unsent.push(acknowledgement);
    this.#events.onAcknowledged();
  };

  #send(capacity: number): void {
    if (this.#state !== 'open') return;
    const queue = this.#capacity < 0 ? this.#queue : '';
    this.#capacity = Math.max(0, capacity);
    do {
      const acknowledgements = this.#unsent.splice(0, ACKNOWLEDGEMENTS_PER_REQUEST);
      this.#stream.send({
        queue,
        capacity: this.#capacity,
        acknowledgements,
        holdsSuspect: this.#holdsSuspect,
      });
    } while (this.#unsent.length > 0);
  }

  #lose(ids: readonly number[], why: string): void {
    const lost = ids.flatMap((id) => this.#deliveries.get(id) ?? []);
    if (lost.length === 0) return;
    for (const delivery of lost) {
      this.#deliveries.delete(delivery.job.deliveryId);
      if (delivery.isHeld) this.held--;
    }
    this.#events.onLost(lost, why);
  }
}
