import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import type { Clock, Timers } from '../../../base/env/ports.ts';
import { skippedRateMs } from '../../../base/env/test-time.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { NodeId, TopicId, TopicPartition } from '../../../base/model/ids.ts';
import type { Advice } from '../../../base/model/problems.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import { longestClaimMs } from '../../../base/rpc/api/queue-service.ts';
import type {
  AllowJobsRequest,
  AllowJobsResponse,
  FindBusyKeysRequest,
  FindBusyKeysResponse,
  LoadQueueStateRequest,
  LoadQueueStateResponse,
  QueueLeader,
  SaveQueueStateRequest,
  SaveQueueStateResponse,
} from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type { GroupConfig } from '../../../core/broker/groups/group-config.ts';
import type { CoordinatorRuntime } from '../../../core/coordinator/coordinator-runtime.ts';
import type { KeyedBytes } from '../../../core/coordinator/partition-log.ts';
import { ShardHost, type ShardHostDeps } from '../../../core/coordinator/shard-host.ts';
import { type MetadataImage, topicByName } from '../../../core/metadata/image.ts';
import {
  controlsOf,
  jobTopicsOf,
  QUEUE_STATE_TOPIC,
  type QueueImage,
} from '../../../core/metadata/queues.ts';
import { Allowances, type QueueFacts } from '../rules/allowances.ts';
import { freeForStoredJobs, StateKind } from '../rules/queue-memory.ts';
import {
  findBusyKeys,
  type IsGone,
  isPlaceGone,
  loadState,
  type QueueStates,
  removeStates,
  type StateRecord,
  saveState,
  stateShard,
} from '../rules/state-shard.ts';

const MAX_SHARDS = 16;
/** A save of the most jobs that a partition can change at once must fit into a segment. */
const SEGMENT_BYTES = 16 * 1024 * 1024;
const SWEEP_MS = 60_000;
const SWEEP_RECORDS = 10_000;

export interface QueueCoordinatorDeps extends Omit<ShardHostDeps, 'topic'> {
  readonly groupConfig: GroupConfig;
  image(): MetadataImage;
}

/**
 * Stores which jobs are unfinished, for the queues whose partition of `__queue_state` this broker
 * leads. It also shares their limits among the leaders.
 */
export class QueueCoordinator {
  readonly #host: ShardHost<QueueStates, StateRecord, QueueShard>;
  readonly #budget: StateBudget;

  constructor(deps: QueueCoordinatorDeps) {
    this.#budget = deps.stateBudget;
    const { offsetsPartitions, offsetsReplicationFactor, commitTimeoutMs } = deps.groupConfig;
    const topic = {
      name: QUEUE_STATE_TOPIC,
      keeps: 'the states of queues',
      partitionCount: Math.min(offsetsPartitions, MAX_SHARDS),
      replicationFactor: offsetsReplicationFactor,
      segmentBytes: SEGMENT_BYTES,
    };
    const obsolete = () => {
      const isGone = goneIn(deps.image());
      return ({ place }: StateRecord) => isPlaceGone(place, isGone);
    };
    this.#host = new ShardHost(
      {
        topic,
        shard: { ...stateShard, obsolete },
        stateKind: StateKind.stored,
        commitTimeoutMs,
        open: (runtime, timers) => new QueueShard(runtime, timers, deps),
      },
      { ...deps, topic: () => topicByName(deps.image(), QUEUE_STATE_TOPIC) },
    );
  }

  follow(): void {
    this.#host.follow();
  }

  stop(): void {
    this.#host.stop();
  }

  whyStopped(partition: TopicPartition): Advice<string> | undefined {
    return this.#host.whyStopped(partition);
  }

  /** Whether this broker is to store the jobs of the queue, and waits for the memory to load them. */
  lacksMemoryFor(queueId: number): boolean {
    return this.#host.isWaiting(`${queueId}`);
  }

  /** @throws ApiError here and below */
  find(queueId: number): Promise<NodeId> {
    return this.#host.find(`${queueId}`);
  }

  async load(request: LoadQueueStateRequest): Promise<LoadQueueStateResponse> {
    const shard = await this.#shardOf(request.leader);
    return await shard.runtime.write((states) => loadState(states, request));
  }

  async save(request: SaveQueueStateRequest): Promise<SaveQueueStateResponse> {
    if (request.progress === undefined) throw new ApiError(Errors.INVALID_REQUEST);
    const shard = await this.#shardOf(request.leader);
    await shard.runtime.write((states) => ({
      records: saveState(states, request),
      response: undefined,
    }));
    return { freeBytes: freeForStoredJobs(this.#budget) };
  }

  async findBusyKeys(request: FindBusyKeysRequest): Promise<FindBusyKeysResponse> {
    const { runtime } = await this.#host.shardOf(`${request.queueId}`);
    return findBusyKeys(runtime.committed, request);
  }

  async allow(request: AllowJobsRequest): Promise<AllowJobsResponse> {
    return (await this.#host.shardOf(`${request.queueId}`)).allow(request);
  }

  #shardOf(leader: QueueLeader | undefined): Promise<QueueShard> {
    if (leader === undefined) throw new ApiError(Errors.INVALID_REQUEST);
    return this.#host.shardOf(`${leader.queueId}`);
  }
}

/** A shard in service. Now and then it deletes the states of queues and topics that are gone. */
class QueueShard {
  readonly runtime: CoordinatorRuntime<QueueStates, StateRecord, KeyedBytes>;
  readonly #image: () => MetadataImage;
  readonly #clock: Clock;
  /** By queue id. */
  readonly #allowances = new Map<number, Allowances>();
  readonly #sweep: PeriodicTask;

  constructor(
    runtime: QueueShard['runtime'],
    timers: Timers,
    { clock, image }: QueueCoordinatorDeps,
  ) {
    this.#clock = clock;
    this.runtime = runtime;
    this.#image = image;
    // The shard's timers end the shard if a run throws.
    const sweep = { name: 'forget queues', intervalMs: SWEEP_MS, run: () => this.#removeGone() };
    this.#sweep = new PeriodicTask({ timers }, sweep).start();
  }

  allow(request: AllowJobsRequest): AllowJobsResponse {
    const image = this.#image();
    const queue = image.queues.get(request.name);
    if (queue?.queueId !== request.queueId) throw new ApiError(Errors.UNKNOWN_QUEUE);
    const nowMs = this.#clock.monotonicMs();
    const allowances = this.#allowances.get(queue.queueId) ?? new Allowances(nowMs);
    this.#allowances.set(queue.queueId, allowances);
    const rateMs = nowMs + skippedRateMs(this.#clock);
    const allowance = allowances.allow(request, factsOf(image, queue), nowMs, rateMs);
    if (allowance === undefined) throw new ApiError(Errors.REQUEST_TIMED_OUT);
    return allowance;
  }

  end(): void {
    this.#sweep.stop();
  }

  #removeGone(): void {
    const isGone = goneIn(this.#image());
    for (const queueId of this.#allowances.keys())
      if (isGone(queueId, '')) this.#allowances.delete(queueId);
    try {
      this.runtime.append(removeStates(this.runtime.latest, isGone, SWEEP_RECORDS));
    } catch (error) {
      // The next sweep tries again.
      if (!(error instanceof ApiError)) throw error;
    }
  }
}

function goneIn({ position, queues, removedTopics }: MetadataImage): IsGone {
  const known = new Set(Array.from(queues.values(), ({ queueId }) => queueId));
  // This broker may not have heard of a new queue yet.
  return (queueId, topicId) =>
    (queueId < position && !known.has(queueId)) || removedTopics.has(topicId as TopicId);
}

function factsOf(image: MetadataImage, queue: QueueImage): QueueFacts {
  const all = jobTopicsOf(queue).flatMap((topic) => topicByName(image, topic)?.partitions ?? []);
  const leaders = all.flatMap(({ leader }) => leader ?? []);
  return {
    ...controlsOf(queue),
    leaderIds: new Set(leaders),
    partitions: all.length,
    claimMs: longestClaimMs(queue.lockMs, false),
  };
}
