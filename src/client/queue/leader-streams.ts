import type { Queue } from '../../rpc/generated/varve/v1/admin.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import type { EventLoopYielder } from '../consumer/event-loop-yielder.ts';
import type { VarveError } from '../errors.ts';
import type { ClientLogger } from '../warnings.ts';
import { Claims } from './claims.ts';
import type { Delivery } from './delivery.ts';
import { queueDirectoryOf } from './queue-directory.ts';
import { type StreamOwner, WorkStream } from './work-stream.ts';

export interface WorkerDeps {
  readonly env: ClientEnv;
  readonly channels: BrokerChannels;
  readonly logger: ClientLogger;
  readonly yielder: EventLoopYielder;
}

export interface LeaderEvents extends Pick<StreamOwner, 'onJobs' | 'onLost' | 'onChange'> {
  onDescribed?(queue: Queue): void;
  /** Called on a non-retriable error. */
  onFailed(error: unknown): void;
}

/** Keeps a stream to each broker that leads a partition of a queue. */
export class LeaderStreams {
  readonly streams: Set<WorkStream> = new Set();
  readonly claims: Claims;
  readonly #deps: WorkerDeps;
  readonly #events: LeaderEvents;
  readonly #workerId: string;
  readonly #unwatch: () => void;
  #queue: Queue | undefined;

  constructor(name: string, deps: WorkerDeps, events: LeaderEvents) {
    this.#deps = deps;
    this.#events = events;
    this.#workerId = Buffer.from(deps.env.random.bytes(6)).toString('hex');
    this.claims = new Claims(deps.env.clock, events);
    this.#unwatch = queueDirectoryOf(deps.channels, deps.env).watch(name, {
      onDescribed: (queue) => this.#follow(queue),
      onOutage: (err) => deps.logger.warn({ err }, 'a worker reaches no broker, and keeps trying'),
      onFailed: (error) => this.#fail(error),
    });
  }

  /** Opens no more streams, and stops reclaiming held jobs from new leaders. */
  stop(why: string): void {
    this.#unwatch();
    this.claims.end(why);
  }

  #follow(queue: Queue): void {
    this.#queue = queue;
    this.#events.onDescribed?.(queue);
    for (const nodeId of queue.leaderIds) this.#open(nodeId);
    for (const stream of this.streams) {
      if (queue.leaderIds.includes(stream.nodeId)) continue;
      // Reclaim the jobs from the new leader now: a hung old leader would never report the change.
      this.claims.add(stream.deliveries, queue);
      if (stream.held === 0) stream.leave();
    }
  }

  #open(nodeId: number): void {
    for (const stream of this.streams) if (stream.nodeId === nodeId) return;
    const { channels } = this.#deps;
    const channel = channels.channelOf(nodeId);
    if (channel === undefined) return;
    const owner: StreamOwner = {
      ...this.#events,
      workerId: this.#workerId,
      claims: this.claims,
      random: this.#deps.env.random,
      queue: () => this.#queue!,
      onOrphans: (deliveries, why) => this.#onOrphans(deliveries, why),
      onClosed: (stream, error) => this.#onClosed(stream, error),
    };
    this.streams.add(new WorkStream({ nodeId, channel, name: channels.streamName(nodeId) }, owner));
    this.#events.onChange();
  }

  #onOrphans(deliveries: readonly Delivery[], why: string): void {
    this.claims.addOrphans(deliveries, this.#queue!, why);
    queueDirectoryOf(this.#deps.channels, this.#deps.env).refreshSoon();
  }

  #onClosed(stream: WorkStream, error: VarveError): void {
    this.streams.delete(stream);
    queueDirectoryOf(this.#deps.channels, this.#deps.env).refreshSoon();
    // The next request tells whether the queue is really gone.
    if (!error.retriable && error.code !== 'UNKNOWN_QUEUE') this.#fail(error);
    this.#events.onChange();
  }

  #fail(error: unknown): void {
    this.stop(`${error}`);
    this.#events.onFailed(error);
  }
}
