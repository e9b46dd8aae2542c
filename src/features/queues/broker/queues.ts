import { delay, nextTurn, withTimeout } from '../../../base/env/abortable.ts';
import { Semaphore } from '../../../base/env/concurrency.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import { type Caller, MAX_CLIENT_ID, nodeCaller } from '../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { type NodeId, partitionName, type TopicId } from '../../../base/model/ids.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import type {
  AppendDeadLettersRequest,
  QueueStateService,
  RecallJobsRequest,
  RecallJobsResponse,
} from '../../../base/rpc/generated/varve/internal/v1/queue_state.ts';
import type {
  QueuePartition as Description,
  KeyBacklog,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { JobPartition } from '../../../base/rpc/generated/varve/v1/job.ts';
import { type MethodsOf, reflectedMethods } from '../../../base/rpc/protobuf/proto-codec.ts';
import type { Metrics } from '../../../base/telemetry/metrics.ts';
import type { GroupConfig } from '../../../core/broker/groups/group-config.ts';
import type { PeerChannels } from '../../../core/broker/peers/peer-channels.ts';
import { budgetOf, Peers } from '../../../core/broker/peers/peer-services.ts';
import type { Produce } from '../../../core/broker/produce/produce.ts';
import type { TopicListener } from '../../../core/broker/topics/topic-listeners.ts';
import type { ControllerApi } from '../../../core/controller/api/controller-api.ts';
import { readGates } from '../../../core/log/read/read-gates.ts';
import {
  isEventStore,
  type TopicImage,
  topicByName,
  topicState,
} from '../../../core/metadata/image.ts';
import { queuesOf } from '../../../core/metadata/queue-index.ts';
import {
  hasDeadLetters,
  holdsRetentionOf,
  jobTopicsOf,
  newlyEnded,
  QUEUE_STATE_TOPIC,
  type QueueImage,
} from '../../../core/metadata/queues.ts';
import { linkOf } from '../../../core/metadata/store-copies.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { ReplicaManager } from '../../../core/replication/replica-manager.ts';
import { SteadyClock } from '../../schedules/rules/steady-clock.ts';
import { unknownQueue } from '../controller/queues.ts';
import { QueueMemory } from '../rules/queue-memory.ts';
import { CompactionHolds } from './compaction-holds.ts';
import { Dispatcher } from './dispatcher.ts';
import { GrowthAnswers } from './growth-answers.ts';
import { findLedStarts, ledEnds } from './led-starts.ts';
import { type LedTopic, ledTopic } from './led-topics.ts';
import { LoadLine } from './load-line.ts';
import { QueueCoordinator } from './queue-coordinator.ts';
import type { QueueDeps } from './queue-deps.ts';
import { declareQueueMeters, type QueueMeters } from './queue-meters.ts';
import type { QueuePartition } from './queue-partition.ts';
import type { Worker, WorkerHost, WorkerIdentity } from './worker.ts';
import { WorkerSession, type WorkerSink } from './worker-session.ts';

/** The largest request has a dead letter of the largest size. */
export const queuePeerMethods: MethodsOf<QueueStateService> = reflectedMethods(
  'varve/internal/v1/queue_state.proto',
  budgetOf(32, 16),
);

const DRAIN_MS = 1_000;
const CATCH_UP_MS = 2_000;
const BETWEEN_MEASUREMENTS_MS = 5_000;
/** Each may take some megabytes, and thousands of partitions may want one at the same moment. */
const READS_AT_A_TIME = 16;
const COPIES_AT_A_TIME = 8;

export interface QueuesDeps
  extends Pick<QueueDeps, 'clock' | 'timers' | 'random' | 'logger' | 'background' | 'erasures'> {
  readonly nodeId: NodeId;
  readonly metrics: Metrics;
  readonly stateBudget: StateBudget;
  readonly groupConfig: GroupConfig;
  readonly controller: Pick<ControllerApi, 'createTopics'>;
  readonly replicas: Pick<ReplicaManager, 'image' | 'partition' | 'find'>;
  readonly metadata: { reached(position: number, signal: AbortSignal): Promise<void> };
  readonly produce: Produce;
  readonly findGroupProgress: QueueStateService['findGroupProgress'];
  readonly peerChannels: PeerChannels;
}

/**
 * The queues of a broker. It hands out the jobs of the partitions that it leads, and stores the
 * states of some queues.
 */
export class Queues implements TopicListener {
  readonly coordinator: QueueCoordinator;
  /** What this broker does for the partitions of queues, its own and those of others. */
  readonly service: QueueStateService;
  readonly compactionHolds: CompactionHolds;
  readonly #deps: QueuesDeps;
  readonly #queueDeps: Omit<QueueDeps, 'meters' | 'memory'>;
  readonly #metersOf: (queue: string) => QueueMeters;
  readonly #peers: Peers<QueueStateService>;
  readonly #dispatchers = new Map<string, Dispatcher>();
  /** The queues that each change of the metadata may concern. */
  readonly #unsettled = new Set<string>();
  readonly #steady: SteadyClock;
  readonly #slices: TimeSlices;
  readonly #queueCount = (): number => this.#dispatchers.size;
  #workerCount = 0;
  #isMeasuring = false;
  readonly #stopping = new AbortController();

  constructor(deps: QueuesDeps) {
    const { replicas, controller, metrics } = deps;
    this.#deps = deps;
    this.#slices = new TimeSlices(deps.clock, deps.timers);
    this.#steady = new SteadyClock(deps.clock.wallMs(), deps.clock.monotonicMs());
    this.coordinator = new QueueCoordinator({
      ...deps,
      image: () => replicas.image,
      partition: (index) => replicas.partition(QUEUE_STATE_TOPIC, index),
      createTopic: async (topic) =>
        (await controller.createTopics([topic], false, nodeCaller))[0]?.error,
    });
    this.service = {
      loadQueueState: (request) => this.coordinator.load(request),
      saveQueueState: (request) => this.coordinator.save(request),
      appendDeadLetters: (request) => this.#appendHere(request).then(() => ({})),
      describeLedQueue: async ({ name }) => ({
        hasWorkers: this.workersOf(name).some((each) => each instanceof WorkerSession),
        partitions: await this.describe(name),
        backlogs: [],
        overtaken: await this.#dispatcherOf(name).listOvertaken(),
        ends: ledEnds(replicas, name),
      }),
      allowJobs: (request) => this.coordinator.allow(request),
      findBusyKeys: (request) => this.coordinator.findBusyKeys(request),
      reachMetadata: ({ position }) => this.#reach(position).then(() => ({})),
      recallJobs: (request) => this.#recallHere(request),
      findGroupProgress: deps.findGroupProgress,
      findHold: async (place) => ({ offset: this.compactionHolds.atLeader(place) }),
      findQueueStarts: async (request) => ({ starts: await findLedStarts(replicas, request) }),
    };
    this.#peers = new Peers(queuePeerMethods, this.service, deps);
    this.compactionHolds = new CompactionHolds({
      ...deps,
      isHeld: (topic) => queuesOf(replicas.image, topic).some((queue) => this.#holds(queue, topic)),
      retainedFrom: (partition) => this.retainedFrom(partition),
      leaderOf: (topic, partition) => this.#peers.atLeader(topic, partition),
    });
    this.#metersOf = declareQueueMeters(metrics);
    this.#queueDeps = {
      ...deps,
      loads: new LoadLine(deps.background),
      growthAnswers: new GrowthAnswers(deps.clock),
      reads: readGates(() => new Semaphore(READS_AT_A_TIME)),
      copies: new Semaphore(COPIES_AT_A_TIME),
      coordinatorOf: async (queueId) => this.#peers.at(await this.coordinator.find(queueId)),
      nowMs: () => this.nowMs(),
      holdsRetention: (queue, topic) => this.#holds(replicas.image.queues.get(queue), topic),
      recallCopies: this.#recallCopies.bind(this),
      appendDeadLetters: (topic, spread, records) => this.#appendAnywhere(topic, spread, records),
    };
  }

  follow(touched: ReadonlySet<string>): void {
    if (this.#stopping.signal.aborted) return;
    const { queues } = this.#deps.replicas.image;
    this.coordinator.follow();
    const names = [...new Set([...touched, ...this.#unsettled])];
    this.#unsettled.clear();
    // First, as new queues may need their memory.
    for (const name of names) {
      const dispatcher = this.#dispatchers.get(name);
      if (queues.get(name)?.queueId === dispatcher?.queue.queueId) continue;
      dispatcher?.end(unknownQueue(name));
      this.#dispatchers.delete(name);
    }
    const topics = new Map<string, LedTopic>();
    const lookUp = (topic: string): LedTopic => {
      if (!topics.has(topic)) topics.set(topic, ledTopic(this.#deps, topic));
      return topics.get(topic)!;
    };
    for (const queue of names.flatMap((name) => queues.get(name) ?? [])) {
      const { name } = queue;
      const dispatcher =
        this.#dispatchers.get(name) ??
        new Dispatcher(queue, {
          ...this.#queueDeps,
          meters: this.#metersOf(name),
          memory: new QueueMemory(name, this.#deps.stateBudget, this.#queueCount),
        });
      this.#dispatchers.set(name, dispatcher);
      const ended = newlyEnded(dispatcher.queue, queue);
      if (ended.length > 0)
        this.#deps.logger.warn(
          { queue: name, topics: ended },
          'nobody may work on these jobs any more, so retention no longer waits for them',
        );
      dispatcher.follow(queue, jobTopicsOf(queue).map(lookUp));
      if (!dispatcher.isSettled) this.#unsettled.add(name);
    }
    if (!this.#isMeasuring && this.#dispatchers.size > 0)
      this.#deps.background('measure the queues', this.#measure());
  }

  /** The queues no longer read a deleted store, so no erase marker will recall its redriven jobs. */
  onDeleted(topic: TopicImage): void {
    if (isEventStore(topic)) for (const each of this.#dispatchers.values()) each.recheckCopies();
  }

  /** Comes before a planned stop. A job whose lock is not stored would run again at the next leader. */
  async drain(): Promise<void> {
    const saves = [...this.#dispatchers.values()].flatMap((dispatcher) => dispatcher.drain());
    await withTimeout(DRAIN_MS, this.#deps.timers, () => Promise.allSettled(saves), []);
  }

  stop(): void {
    this.#stopping.abort();
    for (const dispatcher of this.#dispatchers.values())
      dispatcher.end(new ApiError(Errors.BROKER_STOPPING));
    this.coordinator.stop();
  }

  retainedFrom(partition: Partition): number {
    const { topic } = partition.topicPartition;
    const starts = queuesOf(this.#deps.replicas.image, topic)
      .filter((queue) => this.#holds(queue, topic))
      .map(({ name }) => this.#dispatchers.get(name)?.startOffsetOf(partition) ?? 0);
    return Math.min(...starts);
  }

  /** @throws ApiError here and below: UNKNOWN_QUEUE or BROKER_STOPPING */
  openWorker(name: string, caller: Caller, sink: WorkerSink): WorkerSession {
    return this.addWorker(
      name,
      caller,
      (identity, host) => new WorkerSession(identity, sink, host),
    );
  }

  addWorker<Made extends Worker>(
    name: string,
    { clientId, principal, host }: Pick<Caller, 'clientId' | 'principal' | 'host'>,
    make: (identity: WorkerIdentity, host: WorkerHost) => Made,
  ): Made {
    const dispatcher = this.#dispatcherOf(name);
    const identity = {
      workerId: `broker-${this.#deps.nodeId}-stream-${++this.#workerCount}`,
      clientId: clientId.slice(0, MAX_CLIENT_ID),
      principal,
      host,
      sinceMs: this.#deps.clock.wallMs(),
    };
    const worker = make(identity, dispatcher);
    dispatcher.add(worker);
    return worker;
  }

  workersOf(name: string): Worker[] {
    return [...this.#dispatcherOf(name).workers].filter(({ isClosed }) => !isClosed);
  }

  /** @throws ApiError also UNKNOWN_TOPIC_OR_PARTITION or NOT_LEADER_OR_FOLLOWER */
  partitionAt(place: JobPartition): QueuePartition {
    const dispatcher = this.#dispatcherOf(place.queue);
    const lead = dispatcher.leadAt(place);
    const partition = lead?.open();
    if (partition !== undefined) return partition;
    const name = partitionName(place);
    const obstacle = lead?.isResting ? 'it has no memory to open them' : lead?.obstacle;
    throw dispatcher.has(place)
      ? new ApiError(
          Errors.NOT_LEADER_OR_FOLLOWER,
          `this broker has not loaded the jobs of ${name}${obstacle ? `: ${obstacle}` : ''}`,
        )
      : new ApiError(
          Errors.UNKNOWN_TOPIC_OR_PARTITION,
          `queue ${place.queue} does not read ${name}`,
        );
  }

  /** Like `partitionAt`, but only for reading, so it ends no rest. */
  viewAt(place: JobPartition): QueuePartition {
    return this.#dispatcherOf(place.queue).leadAt(place)?.view() ?? this.partitionAt(place);
  }

  /** See `QueueDeps.nowMs`. After a jump, one of the steady clock's two times is the old one. */
  nowMs(): number {
    if (this.#deps.clock.test) return this.#deps.clock.test.runningMs();
    const wallMs = this.#deps.clock.wallMs();
    const { earliestMs, latestMs } = this.#steady.now(wallMs, this.#deps.clock.monotonicMs());
    return earliestMs === wallMs ? latestMs : earliestMs;
  }

  peerAt(nodeId: NodeId): QueueStateService {
    return this.#peers.at(nodeId);
  }

  describe(name: string): Promise<Description[]> {
    return this.#dispatcherOf(name).describe();
  }

  /**
   * Whether this broker sees nothing that health would report: the queue's topics serve, and the
   * partitions that it leads are loaded, make progress and hold no retention back.
   */
  isSound(name: string): Promise<boolean> {
    return this.#slices.run(async () => {
      const { nodeId, replicas } = this.#deps;
      const dispatcher = this.#dispatchers.get(name);
      if (dispatcher === undefined) return false;
      const { queue } = dispatcher;
      const topics = [queue.deadLetters, ...jobTopicsOf(queue)].map((topic) =>
        topicByName(replicas.image, topic),
      );
      if (topics.some((topic) => topicState(topic) !== 'live')) return false;
      const ofJobs = topics.slice(1).flatMap((topic) => topic!.partitions);
      // A partition without a leader is never described, and nobody else would miss it.
      const expected = ofJobs.filter(({ leader }) => leader === nodeId || leader === null);
      const described = await dispatcher.describe();
      return (
        described.length === expected.length &&
        described.every(({ obstacle, holdsRetention }) => obstacle === '' && !holdsRetention)
      );
    });
  }

  backlogs(name: string): Promise<KeyBacklog[]> {
    return this.#dispatcherOf(name).backlogs();
  }

  /** Whether retention must keep the unfinished jobs of a queue in a topic. */
  #holds(queue: QueueImage | undefined, topic: string): boolean {
    const known = topicByName(this.#deps.replicas.image, topic);
    if (queue === undefined || known === undefined) return false;
    return jobTopicsOf(queue).includes(topic) && holdsRetentionOf(queue, known);
  }

  /** The age of a job takes a read, which a scrape cannot wait for. */
  async #measure(): Promise<void> {
    const { timers } = this.#deps;
    const { signal } = this.#stopping;
    this.#isMeasuring = true;
    try {
      while (this.#dispatchers.size > 0) {
        await delay(BETWEEN_MEASUREMENTS_MS, timers, signal).catch(() => {});
        if (signal.aborted) return;
        for (const dispatcher of [...this.#dispatchers.values()]) {
          if (dispatcher.isMeasured) continue;
          // Its jobs cannot finish without their coordinator, so they must not keep that out.
          if (this.coordinator.lacksMemoryFor(dispatcher.queue.queueId)) dispatcher.unload();
          await dispatcher.measure();
          await nextTurn(timers);
        }
      }
    } finally {
      this.#isMeasuring = false;
    }
  }

  async #reach(position: number): Promise<void> {
    const { metadata, timers, nodeId } = this.#deps;
    const reach = (late: AbortSignal) => metadata.reached(position, late).then(() => true);
    if (await withTimeout(CATCH_UP_MS, timers, reach, false)) return;
    throw new ApiError(Errors.REQUEST_TIMED_OUT, `broker ${nodeId} lags behind the controller`);
  }

  #dispatcherOf(name: string): Dispatcher {
    if (this.#stopping.signal.aborted) throw new ApiError(Errors.BROKER_STOPPING);
    const dispatcher = this.#dispatchers.get(name);
    if (dispatcher === undefined) throw unknownQueue(name);
    return dispatcher;
  }

  async #recallCopies(
    queue: QueueImage,
    marked: TopicId,
    keyHashes: readonly number[],
  ): Promise<number[]> {
    const { image } = this.#deps.replicas;
    const isRead = ({ name }: TopicImage): boolean => queue.topics.includes(name);
    const source = linkOf(image, image.topics.get(marked), isRead)?.source;
    const running: number[] = [];
    for (const name of jobTopicsOf(queue)) {
      const topic = topicByName(image, name);
      if (topic === undefined || !(topic === source || hasDeadLetters(topic))) continue;
      for (const partition of topic.partitions.keys()) {
        const request = { queue: queue.name, topic: name, partition, keyHashes };
        const response = await this.#peers.atLeader(topic, partition).recallJobs(request);
        running.push(...response.runningKeyHashes);
      }
    }
    return running;
  }

  async #recallHere(request: RecallJobsRequest): Promise<RecallJobsResponse> {
    const partition = this.#deps.replicas.partition(request.topic, request.partition);
    if (partition === undefined || !(await partition.isConfirmedLeader()))
      throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, `the leader of ${request.topic} changes`);
    return {
      runningKeyHashes: this.#dispatcherOf(request.queue).recall(partition, request.keyHashes),
    };
  }

  async #appendAnywhere(topic: string, spread: number, records: Uint8Array): Promise<void> {
    const known = topicByName(this.#deps.replicas.image, topic);
    if (known === undefined) {
      const detail = `topic ${topic} does not exist; create the queue again, which creates it`;
      throw new ApiError(Errors.UNKNOWN_TOPIC_OR_PARTITION, detail);
    }
    const partition = spread % known.partitions.length;
    await this.#peers.atLeader(known, partition).appendDeadLetters({ topic, partition, records });
  }

  async #appendHere({ topic, partition, records }: AppendDeadLettersRequest): Promise<void> {
    // The log keeps the bytes, and wants no `Buffer`.
    const item = { topic, partition, topicId: new Uint8Array(0), records: new Uint8Array(records) };
    await this.#deps.produce.appendOwn(item);
  }
}
