import { CorruptError } from '../../../base/codec/reader.ts';
import { Semaphore, SerialQueue } from '../../../base/env/concurrency.ts';
import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import { nodeCaller } from '../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { NodeId, TopicId, TopicPartition } from '../../../base/model/ids.ts';
import type { Advice } from '../../../base/model/problems.ts';
import { orThrow } from '../../../base/model/refusal.ts';
import {
  DEFAULT_LISTED,
  repeats,
  scheduleEntryBytes,
  scheduleMethod,
} from '../../../base/rpc/api/schedule-service.ts';
import { toErrorMessage } from '../../../base/rpc/error-message.ts';
import type {
  SchedulerService,
  StoreScheduledResponse,
} from '../../../base/rpc/generated/varve/internal/v1/scheduler.ts';
import type {
  ListedSchedule,
  ListSchedulesRequest,
  ListSchedulesResponse,
  Repeat,
  ScheduleRequest,
  ScheduleResponse,
} from '../../../base/rpc/generated/varve/v1/schedule.ts';
import type { RequestMemory } from '../../../base/rpc/memory/request-memory.ts';
import { malformedRequest } from '../../../base/rpc/method.ts';
import { type MethodsOf, reflectedMethods } from '../../../base/rpc/protobuf/proto-codec.ts';
import type { Metrics } from '../../../base/telemetry/metrics.ts';
import type { BrokerConfig } from '../../../core/broker/broker-config.ts';
import type { GroupConfig } from '../../../core/broker/groups/group-config.ts';
import type { PeerChannels } from '../../../core/broker/peers/peer-channels.ts';
import { budgetOf, Peers } from '../../../core/broker/peers/peer-services.ts';
import { ITEM_OVERHEAD_BYTES } from '../../../core/broker/produce/produce.ts';
import type { TopicListener } from '../../../core/broker/topics/topic-listeners.ts';
import type { ControllerApi } from '../../../core/controller/api/controller-api.ts';
import { rethrow } from '../../../core/coordinator/shard-errors.ts';
import { ShardTopic } from '../../../core/coordinator/shard-topic.ts';
import {
  activeStandby,
  type MetadataImage,
  SCHEDULED_TOPIC,
  type TopicImage,
  topicByName,
  topicState,
} from '../../../core/metadata/image.ts';
import { STANDBY_ADVICE } from '../../../core/metadata/standby.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';
import { checkRequest, checkTopic } from '../rules/admission.ts';
import { cursorText, startOf } from '../rules/listed.ts';
import { type Now, SteadyClock } from '../rules/steady-clock.ts';
import { entryName, prefixOf } from '../rules/stored-records.ts';
import { scheduleMeters } from './schedule-meters.ts';
import { ScheduleShard, type ShardDeps } from './schedule-shard.ts';
import { ShardLister } from './shard-lister.ts';
import { Targets, type TargetsDeps } from './targets.ts';

/** The largest request has a scheduled record of the largest size. */
export const schedulePeerMethods: MethodsOf<SchedulerService> = reflectedMethods(
  'varve/internal/v1/scheduler.proto',
  budgetOf(8, 1),
);

const MAX_SHARDS = 16;
const CLOCK_CHECK_MS = 10_000;
const SEGMENT_BYTES = 64 * 1024 * 1024;
/**
 * A window is trimmed in one turn of the event loop, so it gets no more than its share among this
 * many.
 */
const MIN_SHARES = 4;
/** Leaves room beside a few targets that hang, each with a full outbox from every shard. */
const MIN_DELIVERY_BYTES = 16 * 1024 * 1024;
/**
 * A full window is trimmed in one turn of the event loop, which takes about 0.1 s at this size if
 * its entries are small.
 */
const MAX_WINDOW_BYTES = 16 * 1024 * 1024;
/** A page ends when its shards have read this much of their logs. */
const PAGE_BYTES = 16 * 1024 * 1024;
const CONFIGS = {
  // An uncleanly elected leader would deliver records again.
  'unclean.leader.election.enable': 'false',
  // Each delivery leaves a tombstone, which a new leader reads.
  'delete.retention.ms': '300000',
  'min.compaction.lag.ms': '0',
  // Tombstones are small, so cancelled records alone may never make the log dirty enough.
  'max.compaction.lag.ms': '86400000',
};

/** Hears of the ids that now repeat, each with its rule, and of those that have ceased to. */
export type OnRepeats = (changes: { id: string; repeat: Repeat | null }[]) => void;

export interface SchedulesDeps
  extends TargetsDeps,
    Pick<ShardDeps, 'timers' | 'random' | 'logger' | 'background' | 'producerIds' | 'stateBudget'> {
  readonly nodeId: NodeId;
  readonly config: BrokerConfig;
  readonly groupConfig: GroupConfig;
  readonly metrics: Metrics;
  readonly memory: RequestMemory;
  readonly controller: Pick<ControllerApi, 'createTopics' | 'currentPosition'>;
  readonly replicas: Pick<ReplicaManager, 'image' | 'partition'>;
  readonly peerChannels: PeerChannels;
}

/**
 * The scheduled records of a broker. It brings each entry to the leader of its shard, and hosts the
 * shards that it leads.
 */
export class Schedules implements TopicListener {
  /** What this broker does for others. */
  readonly service: SchedulerService;
  readonly #deps: SchedulesDeps;
  readonly #shardDeps: ShardDeps;
  readonly #topic: ShardTopic;
  readonly #peers: Peers<SchedulerService>;
  readonly #shards = new Map<number, ScheduleShard>();
  readonly #clockWatch: PeriodicTask;
  #isStopped = false;

  constructor(deps: SchedulesDeps) {
    const { clock, timers, config, groupConfig, replicas, controller } = deps;
    this.#deps = deps;
    this.service = {
      storeScheduled: async ({ shard, request }) => this.#storeHere(shard, decodeRequest(request)),
      listScheduled: async (request) => this.#led(request.shard).list(request).catch(rethrow),
      deliverScheduled: (request) => targets.appendHere(request).then(() => ({})),
    };
    this.#peers = new Peers(schedulePeerMethods, this.service, deps);
    const targets: Targets = new Targets(deps, this.#peers);
    this.#topic = new ShardTopic(
      {
        name: SCHEDULED_TOPIC,
        keeps: 'scheduled records',
        segmentBytes: SEGMENT_BYTES,
        partitionCount: Math.min(groupConfig.offsetsPartitions, MAX_SHARDS),
        replicationFactor: groupConfig.offsetsReplicationFactor,
      },
      {
        topic: () => topicByName(replicas.image, SCHEDULED_TOPIC),
        async createTopic(topic) {
          const topics = [{ ...topic, configs: { ...topic.configs, ...CONFIGS } }];
          return (await controller.createTopics(topics, false, nodeCaller))[0]?.error;
        },
      },
    );
    const steady = new SteadyClock(clock.wallMs(), clock.monotonicMs());
    const now = (): Now => {
      if (clock.test === undefined) return steady.now(clock.wallMs(), clock.monotonicMs());
      const nowMs = clock.test.runningMs();
      return { earliestMs: nowMs, latestMs: nowMs };
    };
    // A jump is doubted for a while after it is noticed, so a broker must notice it before it leads
    // a shard.
    const watch = { name: 'watch the clock', intervalMs: CLOCK_CHECK_MS, run: now };
    this.#clockWatch = new PeriodicTask(deps, watch).start();
    this.#shardDeps = {
      ...deps,
      targets,
      lister: new ShardLister(deps),
      scans: new SerialQueue(),
      refills: new SerialQueue(),
      deliveries: new Semaphore(Math.max(MIN_DELIVERY_BYTES, config.scheduleMemoryBytes)),
      slices: new TimeSlices(clock, timers),
      meters: scheduleMeters(deps.metrics, () => [...this.#shards.values()]),
      maxWeight: config.schedulePartitionBytes,
      budgetBytes: () =>
        Math.min(
          MAX_WINDOW_BYTES,
          config.scheduleMemoryBytes / Math.max(MIN_SHARES, this.#shards.size),
        ),
      bytesUnder: (prefix) =>
        this.#shards.values().reduce((sum, shard) => sum + shard.bytesUnder(prefix), 0),
      now,
    };
  }

  follow(): void {
    const topic = topicByName(this.#deps.replicas.image, SCHEDULED_TOPIC);
    for (const index of topic?.partitions.keys() ?? []) this.#shardAt(index);
  }

  onPurged({ topicId }: TopicImage): void {
    for (const shard of this.#shards.values()) shard.purged(topicId);
  }

  whyStopped({ topic, partition }: TopicPartition): Advice<string> | undefined {
    return topic === SCHEDULED_TOPIC ? this.#shards.get(partition)?.whyStopped : undefined;
  }

  stop(): void {
    this.#isStopped = true;
    this.#clockWatch.stop();
    for (const shard of this.#shards.values()) shard.end();
  }

  /** @throws ApiError */
  async schedule(request: ScheduleRequest, onRepeats: OnRepeats): Promise<ScheduleResponse> {
    const { metadata, memory } = this.#deps;
    checkRequest(request);
    checkOpen(metadata.image, request);
    let bytes = 0;
    for (const entry of request.entries) bytes += scheduleEntryBytes(entry) + ITEM_OVERHEAD_BYTES;
    bytes = Math.min(bytes, Math.floor(memory.queued.limitBytes));
    if (!memory.tryTake(bytes)) throw new ApiError(Errors.BROKER_OVERLOADED);
    try {
      return await this.#distribute(request, onRepeats);
    } finally {
      memory.give(bytes);
    }
  }

  /** @throws ApiError */
  async list(request: ListSchedulesRequest): Promise<ListSchedulesResponse> {
    const { image } = this.#deps.metadata;
    // An empty list would tell a program that it has nothing to cancel.
    if (activeStandby(image) !== undefined)
      throw new ApiError(
        Errors.POLICY_VIOLATION,
        `this cluster is a standby, so it cannot list scheduled records; ${STANDBY_ADVICE}`,
      );
    let { repeating, shard, position } = startOf(request);
    const topic = topicByName(image, request.topic);
    orThrow(checkTopic({ topic: request.topic, topicId: new Uint8Array(0) }, topic));
    const { id } = request;
    const prefix = prefixOf(topic!);
    const ofTopic = { topicId: topic!.topicId, prefix, partitionCount: topic!.partitions.length };
    const schedules: ListedSchedule[] = [];
    const shards = topicByName(image, SCHEDULED_TOPIC);
    let [limit, maxBytes] = [request.limit || DEFAULT_LISTED, PAGE_BYTES];
    for (; shards !== undefined; shard++, position = '') {
      if (shard >= shards.partitions.length) {
        if (!repeating) break;
        [repeating, shard, position] = [false, 0, ''];
      }
      if (id !== '' && shard !== this.#topic.partitionOf(entryName(prefix, id))) continue;
      const asked = { shard, ...ofTopic, repeating, position, id, limit, maxBytes };
      const part = await this.#peers.atLeader(shards, shard).listScheduled(asked);
      schedules.push(...part.schedules);
      if (id !== '' && schedules.length > 0) break;
      if (part.position !== undefined)
        return { schedules, cursor: cursorText({ repeating, shard, position: part.position }) };
      limit -= part.schedules.length;
      maxBytes = Math.max(0, maxBytes - part.readBytes);
    }
    return { schedules, cursor: '' };
  }

  async #distribute(request: ScheduleRequest, onRepeats: OnRepeats): Promise<ScheduleResponse> {
    const { entries } = request;
    // The first call creates the topic.
    if (!topicByName(this.#deps.replicas.image, SCHEDULED_TOPIC))
      await this.#topic.coordinatorOf('');
    const { image } = this.#deps.metadata;
    const wantedId = Buffer.from(request.topicId).toString('base64url') as TopicId;
    // A repeat must reach the shards of its first attempt, also if the topic was deleted since.
    const topic = image.topics.get(wantedId) ?? topicByName(image, request.topic);
    const stale = checkTopic(request, topic);
    if (stale !== null) return { error: toErrorMessage(stale.error, stale.detail), refusals: [] };
    // A shard that knows another topic of this name refuses, as that topic has other shards.
    const topicId = Buffer.from(topic!.topicId, 'base64url');
    const prefix = prefixOf(topic!);
    const nameAt = (index: number): string => entryName(prefix, entries[index]!.id);
    const byShard = Map.groupBy(entries.keys(), (index) => this.#topic.partitionOf(nameAt(index)));
    const responses = await Promise.all(
      Array.from(byShard, async ([shard, indexes]) => {
        const leader = await this.#topic.coordinatorOf(nameAt(indexes[0]!));
        const part = { ...request, topicId, entries: indexes.map((index) => entries[index]!) };
        const { response, endedIds } = await this.#storeAt(leader, shard, part);
        const { error, refusals } = response!;
        if (error === undefined && refusals.length === 0)
          onRepeats([
            ...endedIds.map((id) => ({ id, repeat: null })),
            ...part.entries.filter(repeats).map(({ id, repeat }) => ({ id, repeat: repeat! })),
          ]);
        return {
          error,
          refusals: refusals.map((each) => ({ ...each, index: indexes[each.index]! })),
        };
      }),
    );
    const error = responses.find((response) => response.error !== undefined)?.error;
    return { error, refusals: responses.flatMap(({ refusals }) => refusals) };
  }

  async #storeAt(
    leader: NodeId,
    shard: number,
    part: ScheduleRequest,
  ): Promise<StoreScheduledResponse> {
    if (leader === this.#deps.nodeId) return await this.#storeHere(shard, part);
    const request = scheduleMethod.request.encode(part) as Uint8Array;
    return await this.#peers.at(leader).storeScheduled({ shard, request });
  }

  #storeHere(index: number, request: ScheduleRequest): Promise<StoreScheduledResponse> {
    return this.#shardDeps.slices.run(() => this.#led(index).store(request).catch(rethrow));
  }

  #led(index: number): ScheduleShard {
    const shard = this.#shardAt(index);
    if (shard === undefined) throw new ApiError(Errors.NOT_COORDINATOR);
    return shard;
  }

  /** Undefined if this broker does not lead the partition. */
  #shardAt(index: number): ScheduleShard | undefined {
    const { replicas } = this.#deps;
    const known = this.#shards.get(index);
    if (known?.isEnded === false) return known;
    this.#shards.delete(index);
    const partition = replicas.partition(SCHEDULED_TOPIC, index);
    if (this.#isStopped || !partition?.isLed) return undefined;
    const shard = new ScheduleShard(partition, this.#shardDeps);
    this.#shards.set(index, shard);
    return shard;
  }
}

function decodeRequest(bytes: Uint8Array): ScheduleRequest {
  try {
    return scheduleMethod.request.decode(bytes);
  } catch (error) {
    throw error instanceof CorruptError ? malformedRequest(error) : error;
  }
}

/**
 * A restore writes the entries of its backup, which would undo a client's cancellation or
 * replacement. Only its own requests have a `restoreEpoch`. Clients retry this error.
 */
function checkOpen(image: MetadataImage, { topic, restoreEpoch }: ScheduleRequest): void {
  if (restoreEpoch === undefined && topicState(topicByName(image, topic)) === 'restoring')
    throw new ApiError(
      Errors.COORDINATOR_LOAD_IN_PROGRESS,
      `topic ${topic} is closed, as this cluster is a standby or is restoring it; connect to the active cluster, or complete "varve backup restore" or "varve kafka import"`,
    );
}
