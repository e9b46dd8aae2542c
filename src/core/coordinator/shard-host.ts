import { nextTurn, withTimeout } from '../../base/env/abortable.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { NodeId, TopicPartition } from '../../base/model/ids.ts';
import { type Advice, adviceText } from '../../base/model/problems.ts';
import type { StateAccount } from '../../base/model/state-account.ts';
import type { StateBudget } from '../../base/model/state-budget.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { CoordinatorRuntime } from './coordinator-runtime.ts';
import type { KeyedBytes, LedPartition } from './partition-log.ts';
import { type PartitionedShard, PartitionShard } from './partition-shard.ts';
import { ShardMemory } from './shard-memory.ts';
import {
  partitionOfKey,
  ShardTopic,
  type ShardTopicDeps,
  type ShardTopicSettings,
} from './shard-topic.ts';

/** Most requests to one shard that wait for a commit. */
const MAX_WAITING = 100_000;
/** How long a request waits for a shard that still reads its log. */
const LOAD_MAX_WAIT_MS = 1_000;

/** Answers the requests for the keys of one shard, and keeps what lives only in memory. */
export interface ShardService {
  /** The host calls it once, when this broker no longer coordinates the shard. */
  end(): void;
}

/** Defines one kind of coordinator for its host. */
export interface ShardKind<State, Rec, Service extends ShardService> {
  readonly topic: ShardTopicSettings;
  readonly shard: PartitionedShard<State, Rec>;
  /** What metrics and health call its state. */
  readonly stateKind: string;
  /** How long callers wait for a commit. */
  readonly commitTimeoutMs: number;
  /**
   * Starts the service of a shard that has read its log.
   *
   * @param timers an error in one of these ends the shard instead of the process
   * @param index the partition of the shard
   * @param memory tells when to refuse new things. The host charges it
   */
  open(
    runtime: CoordinatorRuntime<State, Rec, KeyedBytes>,
    timers: Timers,
    index: number,
    memory: StateAccount,
  ): Service;
}

export interface ShardHostDeps extends ShardTopicDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly background: Background;
  readonly stateBudget: StateBudget;
  /** The replica of a partition of the internal topic on this broker. */
  partition(index: number): (LedPartition & { readonly isLed: boolean }) | undefined;
}

/** Lets a client see whether the lists of all brokers together cover the internal topic. */
export interface Coverage {
  /** Whether a partition has no leader. */
  readonly lacksCoordinator: boolean;
  readonly listedPartitions: readonly number[];
  readonly partitionCount: number;
}

/** One partition of the internal topic while this broker leads it. */
interface Hosted<State, Rec, Service> {
  readonly shard: PartitionShard<State, Rec>;
  readonly loading: Promise<Service>;
  service: Service | null;
}

/**
 * Hosts the shards of one kind of coordinator: one for each partition of its internal topic that
 * this broker leads. A shard loads when the leadership begins, and ends with it.
 */
export class ShardHost<State, Rec, Service extends ShardService> {
  readonly #kind: ShardKind<State, Rec, Service>;
  readonly #deps: ShardHostDeps;
  readonly #topic: ShardTopic;
  readonly #hosted = new Map<number, Hosted<State, Rec, Service>>();
  #turns: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(kind: ShardKind<State, Rec, Service>, deps: ShardHostDeps) {
    this.#kind = kind;
    this.#deps = deps;
    this.#topic = new ShardTopic(kind.topic, deps);
  }

  /** Begins to load the partitions that this broker has come to lead. */
  follow(): void {
    for (const index of this.#deps.topic()?.partitions.keys() ?? []) this.#host(index);
  }

  stop(): void {
    this.#isStopped = true;
    for (const { shard } of this.#hosted.values()) shard.end(Errors.NOT_LEADER_OR_FOLLOWER);
  }

  /** The broker that coordinates a key; see `ShardTopic.coordinatorOf`. */
  find(key: string): Promise<NodeId> {
    return this.#topic.coordinatorOf(key);
  }

  /** @throws ApiError NOT_COORDINATOR if the topic does not exist */
  partitionOf(key: string): number {
    return this.#topic.partitionOf(key);
  }

  /** @throws ApiError here and below: NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS */
  async shardOf(key: string): Promise<Service> {
    return await this.shardAt(this.#topic.partitionOf(key));
  }

  async shardAt(index: number): Promise<Service> {
    const hosted = this.#host(index);
    if (hosted === undefined) throw new ApiError(Errors.NOT_COORDINATOR);
    return hosted.service ?? (await this.#whenLoaded(hosted));
  }

  /** The shards of all partitions that this broker leads. */
  all(): Promise<Service[]> {
    this.follow();
    return Promise.all([...this.#hosted.values()].map((hosted) => this.#whenLoaded(hosted)));
  }

  /** What `all` covers if it is called in this turn. */
  coverage(): Coverage {
    this.follow();
    const partitions = this.#deps.topic()?.partitions ?? [];
    return {
      lacksCoordinator: partitions.some(({ leader }) => leader === null),
      listedPartitions: [...this.#hosted.keys()],
      partitionCount: partitions.length,
    };
  }

  /** The shards that are in service now. */
  get loaded(): Service[] {
    return [...this.#hosted.values()].flatMap(({ service }) => service ?? []);
  }

  /** Why the shard of a partition has failed; undefined if it has not, or is of another kind. */
  whyStopped({ topic, partition }: TopicPartition): Advice<string> | undefined {
    if (topic !== this.#kind.topic.name) return undefined;
    return this.#hosted.get(partition)?.shard.whyStopped;
  }

  /** Whether this broker hosts the shard of a key, and that waits for memory. */
  isWaiting(key: string): boolean {
    const count = this.#deps.topic()?.partitions.length ?? 1;
    return this.#hosted.get(partitionOfKey(key, count))?.shard.whyWaiting !== undefined;
  }

  /** Lets one shard continue its long-running work per turn of the event loop. */
  readonly nextTurn = (): Promise<void> => {
    const { timers } = this.#deps;
    this.#turns = this.#turns.then(() => nextTurn(timers));
    return this.#turns;
  };

  /** Undefined if this broker does not lead the partition. */
  #host(index: number): Hosted<State, Rec, Service> | undefined {
    const known = this.#hosted.get(index);
    if (known !== undefined && !known.shard.isEnded) return known;
    this.#hosted.delete(index);
    const partition = this.#deps.partition(index);
    if (partition?.isLed !== true || this.#isStopped) return undefined;
    const { commitTimeoutMs, topic, stateKind } = this.#kind;
    const { clock, timers, background, stateBudget } = this.#deps;
    const memory = new ShardMemory(stateBudget, stateKind, { topic: topic.name, partition: index });
    const settings = { maxWaiting: MAX_WAITING, commitTimeoutMs };
    const shard = new PartitionShard(settings, partition, this.#kind.shard, {
      clock,
      timers,
      memory,
      nextTurn: this.nextTurn,
      onEnded: () => {
        hosted.service?.end();
        // Another leadership may have begun in its place.
        if (this.#hosted.get(index) === hosted) this.#hosted.delete(index);
      },
      // The error is wrapped, as a broken invariant would end the process there.
      onFailed: (cause) =>
        background(
          `coordinate ${topic.keeps}`,
          Promise.reject(new Error(`${topic.name}-${index} has failed`, { cause })),
        ),
    });
    const loading = shard.loaded.then((runtime) => {
      // Nothing would ever end a service that begins after its shard has ended.
      if (shard.isEnded) throw new ApiError(Errors.NOT_COORDINATOR);
      hosted.service = this.#kind.open(runtime, shard.timers, index, memory);
      return hosted.service;
    });
    const hosted: Hosted<State, Rec, Service> = { shard, loading, service: null };
    this.#hosted.set(index, hosted);
    loading.catch((error: unknown) => {
      // The next request makes another attempt.
      if (!shard.isEnded && shard.whyUnreadable === undefined) shard.fail(error);
    });
    return hosted;
  }

  async #whenLoaded({ shard, loading }: Hosted<State, Rec, Service>): Promise<Service> {
    const { whyWaiting } = shard;
    if (whyWaiting !== undefined)
      throw new ApiError(Errors.COORDINATOR_LOAD_IN_PROGRESS, adviceText(whyWaiting));
    const service = await withTimeout(
      LOAD_MAX_WAIT_MS,
      this.#deps.timers,
      () => loading,
      undefined,
    );
    if (service === undefined) throw new ApiError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    return service;
  }
}
