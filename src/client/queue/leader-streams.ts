import type { Queue } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { ClientEnv } from '../client-env.ts';
import { BrokerStreams, type ClusterDeps } from '../cluster/broker-streams.ts';
import type { EventLoopYielder } from '../consumer/event-loop-yielder.ts';
import type { VarveError } from '../errors.ts';
import { Claims } from './claims.ts';
import { type QueueDirectory, queueDirectoryOf } from './queue-directory.ts';
import { type StreamOwner, WorkStream } from './work-stream.ts';

export interface WorkerDeps extends Omit<ClusterDeps, 'metadata'> {
  readonly env: ClientEnv;
  readonly yielder: EventLoopYielder;
}

export interface LeaderEvents extends Pick<StreamOwner, 'onJobs' | 'onLost' | 'onChange'> {
  onDescribed?(queue: Queue): void;
  /** Called on a non-retriable error. */
  onFailed(error: unknown): void;
}

/** Keeps a stream to each broker that leads a partition of a queue. */
export class LeaderStreams {
  readonly streams: BrokerStreams<WorkStream>;
  readonly claims: Claims;
  readonly #directory: QueueDirectory;
  readonly #events: LeaderEvents;
  readonly #owner: StreamOwner;
  readonly #unwatch: () => void;
  #queue: Queue | undefined;

  constructor(name: string, deps: WorkerDeps, events: LeaderEvents) {
    const { env, channels } = deps;
    this.#events = events;
    this.#directory = queueDirectoryOf(channels, env);
    this.claims = new Claims(env.clock, events);
    this.streams = new BrokerStreams(env.clock, {
      channels,
      onLost: (_, error) => this.#onClosed(error),
    });
    this.#owner = {
      ...events,
      workerId: Buffer.from(env.random.bytes(6)).toString('hex'),
      claims: this.claims,
      random: env.random,
      queue: () => this.#queue!,
      onOrphans: (deliveries, why) => {
        this.claims.addOrphans(deliveries, this.#queue!, why);
        this.#directory.refreshSoon();
      },
    };
    this.#unwatch = this.#directory.watch(name, {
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

  /** Breaks the streams, as the death of a worker does. */
  abandon(why: string): void {
    this.stop(why);
    for (const stream of this.streams.all) stream.abandon(why);
  }

  #follow(queue: Queue): void {
    this.#queue = queue;
    this.#events.onDescribed?.(queue);
    for (const nodeId of queue.leaderIds) this.#open(nodeId);
    for (const stream of this.streams.all) {
      if (queue.leaderIds.includes(stream.nodeId)) continue;
      // Reclaim the jobs from the new leader now: a hung old leader would never report the change.
      this.claims.add(stream.deliveries, queue);
      if (stream.held === 0) stream.leave();
    }
  }

  #open(nodeId: number): void {
    if (this.streams.to(nodeId) !== undefined) return;
    const stream = this.streams.open(nodeId, (link) => new WorkStream(link, this.#owner));
    if (stream instanceof WorkStream) this.#events.onChange();
  }

  #onClosed(error: VarveError): void {
    this.#directory.refreshSoon();
    // The next request tells whether the queue is really gone.
    if (!error.retriable && error.code !== 'UNKNOWN_QUEUE') this.#fail(error);
    this.#events.onChange();
  }

  #fail(error: unknown): void {
    this.stop(`${error}`);
    this.#events.onFailed(error);
  }
}
