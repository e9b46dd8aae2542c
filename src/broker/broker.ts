import type { SettingValue } from '../config/setting-values.ts';
import type { ControllerApi } from '../controller/api/controller-api.ts';
import type { QuorumApi } from '../controller/api/quorum-api.ts';
import type { BrokerRegistration } from '../controller/brokers/register-broker.ts';
import { ChangePlan } from '../controller/change-plan.ts';
import type { MetadataReplica } from '../controller/metadata-replica.ts';
import type { ElectedLeader, ElectionRequest } from '../controller/partitions/elect-leaders.ts';
import { alterBrokerConfigs } from '../controller/settings/alter-broker-configs.ts';
import type { ConfigChanges } from '../controller/settings/config-changes.ts';
import type { FeatureUpdate, UpgradedCluster } from '../controller/settings/feature-levels.ts';
import type {
  ChangedTopic,
  DeletedTopic,
  NewPartitions,
  TopicChoice,
} from '../controller/topics/change-topics.ts';
import type { CreatedTopic, NewTopic } from '../controller/topics/create-topics.ts';
import type { Clock, Random, Timers } from '../env/ports.ts';
import type { Log } from '../log/log.ts';
import type { LogDirectory } from '../log/log-directory.ts';
import type { TopicLogConfig } from '../log/topic-config.ts';
import {
  GROUPS_TOPIC,
  hasDynamicSettings,
  type MetadataImage,
  type TopicImage,
} from '../metadata/image.ts';
import { anonymousCaller } from '../model/caller.ts';
import { Errors, type ProtocolError } from '../model/errors.ts';
import {
  type BrokerEpoch,
  NO_BROKER_EPOCH,
  type NodeId,
  type Offset,
  type ProducerId,
  partitionName,
  type TopicPartition,
} from '../model/ids.ts';
import { type Refusal, refuse } from '../model/refusal.ts';
import type { IsrChange } from '../replication/isr-changes.ts';
import type { PartitionLookup } from '../replication/partition-lookup.ts';
import { ReplicaManager } from '../replication/replica-manager.ts';
import type { ReplicaNetwork } from '../replication/replica-network.ts';
import type { LogEndQuestion, ReplicaEnd } from '../replication/tail-checks.ts';
import type { Channel } from '../rpc/transport.ts';
import type { Background } from '../telemetry/background.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { Metrics } from '../telemetry/metrics.ts';
import type { BrokerConfig } from './broker-config.ts';
import { describeBrokerConfigs } from './broker-configs.ts';
import { BrokerLifecycle } from './broker-lifecycle.ts';
import { BrokerMeters } from './broker-meters.ts';
import type { ConfigEntry } from './config-entry.ts';
import { describeLogDirs, type LogDirDescription } from './describe-logs.ts';
import { describeProducers, type ProducersAnswer } from './describe-producers.ts';
import { describeReplicas, type ReplicasAnswer } from './describe-replicas.ts';
import { askLogEnds, clusterEndOffsets, type OffsetRange } from './end-offsets.ts';
import { FetchOnce, type FetchQuestion, type FetchTerms } from './fetch-once.ts';
import { type FetchLimits, FetchSession, type FetchSink } from './fetch-session.ts';
import { Departures } from './groups/departures.ts';
import type { GroupConfig } from './groups/group-config.ts';
import { GroupCoordinator } from './groups/group-coordinator.ts';
import { GroupMeters } from './groups/group-meters.ts';
import { MemoryBudget } from './memory-budget.ts';
import {
  deleteRecords,
  type EpochEnd,
  isStorageFailure,
  type KnownPartition,
  listOffset,
  type OffsetResult,
  type OffsetSpec,
  offsetForLeaderEpoch,
  refusedOffset,
} from './offsets.ts';
import { PartitionMeters } from './partition-meters.ts';
import { Produce, type ProduceItem, type ProduceOptions, type ProduceResult } from './produce.ts';
import { ProducerIds } from './producer-ids.ts';
import { RefusalLog } from './refusal-log.ts';
import { describeConfigs } from './topic-configs.ts';
import { UncleanElections } from './unclean-elections.ts';
import { checkFeatureUpdates } from './update-features.ts';

/** The parts that a broker is made of. */
export interface BrokerParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  /** The active one, wherever it is. */
  readonly controller: ControllerApi;
  readonly quorum: QuorumApi;
  /** As they are on this node. */
  readonly metadata: Pick<MetadataReplica, 'image' | 'onImage' | 'reached' | 'leaderId'>;
  readonly logs: LogDirectory;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly background: Background;
  readonly groupConfig: GroupConfig;
  /** The controller fences a broker that it has not heard of for so long. */
  readonly sessionTimeoutMs: number;
  /** All settings of the node, for who asks what they are. */
  readonly settings: readonly SettingValue[];
  /** A connection of its own to another node; undefined while it is not known where that is. */
  connect(nodeId: NodeId): Channel | undefined;
  /** Another process has taken this broker's place; it serves nothing any more. Called once. */
  onReplaced(error: Error): void;
}

type PlacementApi = Pick<
  ControllerApi,
  'reassignPartitions' | 'unregisterBroker' | 'replaceBroker' | 'beginPartitionAnew'
>;

/** How long a deletion of records waits for the other replicas: longer than a slow one stays in sync. */
const DELETE_TIMEOUT_MS = 30_000;

/**
 * A broker: it follows the metadata, leads what it is told to lead, and serves the use cases that
 * the doors translate to.
 */
export class Broker {
  readonly config: BrokerConfig;
  readonly nodeId: NodeId;
  readonly #topicDefaults: TopicLogConfig;
  readonly #parts: BrokerParts;
  readonly #replicas: ReplicaManager;
  readonly #meters: BrokerMeters;
  readonly #produce: Produce;
  /**
   * What requests and answers take in memory: the doors charge what arrives and leaves, and read no
   * further while it is used up.
   */
  readonly memory: MemoryBudget;
  readonly #producerIds: ProducerIds;
  readonly groups: GroupCoordinator;
  readonly departures: Departures;
  readonly refusals: RefusalLog;
  readonly #unclean: UncleanElections;
  readonly #lookup: PartitionLookup = (claim) => this.#replicas.find(claim);
  #unfollow: (() => void) | undefined;
  /** Of this incarnation, once it follows. */
  #brokerEpoch: BrokerEpoch = NO_BROKER_EPOCH;
  /** Missing while the broker is alone in its cluster. */
  #lifecycle: BrokerLifecycle | undefined;
  /** Ends what a start still waits for. */
  readonly #ending = new AbortController();
  #hasLeftService = false;
  #controllerHeardMs = Number.POSITIVE_INFINITY;

  constructor(
    config: BrokerConfig,
    nodeId: NodeId,
    topicDefaults: TopicLogConfig,
    parts: BrokerParts,
  ) {
    this.config = config;
    this.nodeId = nodeId;
    this.#topicDefaults = topicDefaults;
    this.#parts = parts;
    this.departures = new Departures(parts.clock);
    this.refusals = new RefusalLog(parts.clock, parts.logger);
    const { replicaLagMaxMs: lagMaxMs, copyBytesPerSecond } = config;
    const servesNearby = config.replicaSelector !== 'leader';
    const { controller, metadata, sessionTimeoutMs } = parts;
    const logEnds = async (id: NodeId, questions: readonly LogEndQuestion[]) =>
      id === nodeId ? this.logEnds(questions) : await askLogEnds(parts.connect(id), questions);
    this.#replicas = new ReplicaManager(
      { nodeId, topicDefaults, lagMaxMs, copyBytesPerSecond, servesNearby, sessionTimeoutMs },
      {
        ...{ ...parts, logEnds },
        controller: { changeIsr: (changes) => this.#changeIsr(changes) },
        handOver: (handOvers) => controller.handOver(nodeId, handOvers),
        catchUp: async (signal) =>
          metadata.reached(await controller.currentPosition(signal), signal),
        controllerHeardMs: () => this.#controllerHeardMs,
        onLed: () => this.groups.follow(),
      },
    );
    const byPartition = new PartitionMeters(parts.metrics, config.meteredPartitionsMax, () =>
      parts.logs.logs(),
    );
    this.#meters = new BrokerMeters(parts.metrics, parts.clock, byPartition);
    this.#producerIds = new ProducerIds((count) => parts.controller.allocateProducerIds(count));
    this.memory = new MemoryBudget(config.requestMemoryBytes);
    this.#produce = new Produce(parts.clock, this.#lookup, this.memory, byPartition);
    this.#unclean = new UncleanElections({
      ...parts,
      image: () => this.image,
      isActive: () => this.controllerId === nodeId,
      logEnds,
    });
    this.groups = new GroupCoordinator(parts.groupConfig, {
      ...parts,
      meters: new GroupMeters(parts.metrics),
      image: () => this.image,
      endOffsets: (partitions) => clusterEndOffsets(this, parts.connect, partitions),
      partition: (index) => this.#replicas.partition(GROUPS_TOPIC, index),
    });
  }

  /** The committed metadata, as far as this broker has carried it out. */
  get image(): MetadataImage {
    return this.#replicas.image;
  }

  get clusterId(): string {
    return this.image.cluster?.clusterId ?? '';
  }

  /** The node of the active controller; -1 while none is known. */
  get controllerId(): number {
    return this.#parts.metadata.leaderId ?? -1;
  }

  /** The streams by which replicas get their records; undefined until the broker is registered. */
  get replicaNetwork(): ReplicaNetwork | undefined {
    return this.#replicas.network;
  }

  /** Names of partitions that have a replica here and are not served, by nobody or by this broker. */
  get unservedPartitions(): string[] {
    return this.#replicas.unserved().map(partitionName);
  }

  /** Where replicas are, and who leads. */
  get placement(): PlacementApi {
    return this.#parts.controller;
  }

  /** Administration of the metadata quorum. */
  get quorum(): QuorumApi {
    return this.#parts.quorum;
  }

  /** Number of partitions that this broker leads. */
  get leaderCount(): number {
    let count = 0;
    for (const partition of this.#replicas.partitions()) {
      if (partition.isLed) count++;
    }
    return count;
  }

  /**
   * Registers this incarnation and starts to lead. The registration raises the leader epoch of every
   * partition that the incarnation before led, so nothing is led, and
   * nothing appended, under an epoch that was granted before a crash.
   */
  async start(registration: Omit<BrokerRegistration, 'nodeId'>): Promise<void> {
    const { controller, metadata, logger } = this.#parts;
    const { signal } = this.#ending;
    const presented = { nodeId: this.nodeId, ...registration };
    const brokerEpoch = await controller
      .registerBroker(presented, signal)
      .catch(unlessAborted(signal));
    if (brokerEpoch !== undefined) {
      await metadata.reached(brokerEpoch + 1, signal).catch(unlessAborted(signal));
    }
    // Meanwhile the disk may have failed, or the broker been stopped: then it does not come into service.
    if (this.#hasLeftService || brokerEpoch === undefined) return;
    this.#brokerEpoch = brokerEpoch;
    if (this.#isReplaced(metadata.image)) return;
    this.#unfollow = metadata.onImage((before, image) => {
      if (this.#isReplaced(image)) return;
      this.departures.follow(before, image);
      this.#replicas.follow(image);
      this.groups.follow();
    });
    this.#replicas.start(brokerEpoch, metadata.image);
    this.#unclean.start();
    this.groups.follow();
    if (registration.isFenced && !signal.aborted) await this.#live(brokerEpoch);
    logger.info({ brokerEpoch, leaders: this.leaderCount }, 'broker registered');
  }

  /** Asks the controller to take the broker out of service before it stops; `patienceMs` at most. */
  async leave(patienceMs: number): Promise<void> {
    await this.#lifecycle?.leave(patienceMs);
  }

  /** Undefined for a partition that this broker does not lead. */
  offsetRange({ topic, partition }: TopicPartition): OffsetRange | undefined {
    const replica = this.#replicas.partition(topic, partition);
    if (!replica?.isLed || !replica.knowsSafeRecords) return undefined;
    return { start: replica.log.logStartOffset, end: replica.highWatermark };
  }

  /** Where the logs of this broker end; nothing while it is out of service. */
  logEnds(questions: readonly LogEndQuestion[]): ReplicaEnd[] {
    return this.#replicas.logEnds(questions);
  }

  electLeaders(request: ElectionRequest, signal?: AbortSignal): Promise<readonly ElectedLeader[]> {
    if (request.isUnclean) return this.#unclean.elect(request, signal);
    return this.#parts.controller.electLeaders(request, anonymousCaller(signal));
  }

  /** Appends batches; see `Produce.run`. */
  produce(items: readonly ProduceItem[], options: ProduceOptions): Promise<ProduceResult[]> {
    const beganMs = this.#meters.produceBegun(items);
    return this.#produce.run(items, options).then((results) => {
      this.#meters.produceEnded(beganMs, results);
      results.forEach((result, at) => {
        this.refusals.notePartition('Produce', result, items[at]!);
      });
      return results;
    });
  }

  /** Opens a session that reads partitions into `sink`. */
  openFetch(limits: FetchLimits, sink: FetchSink): FetchSession {
    const ports = { timers: this.#parts.timers, memory: this.memory };
    return new FetchSession(limits, ports, this.#lookup, {
      send: (fetched) => {
        for (const each of fetched) {
          this.#meters.fetched(each, each.batches);
          this.refusals.notePartition('Fetch', each, each);
        }
        return sink.send(fetched);
      },
      end: () => sink.end(),
      failed: (error) => sink.failed(error),
    });
  }

  /** Reads partitions once; see `FetchOnce`. */
  fetchOnce(questions: readonly FetchQuestion[], terms: FetchTerms): FetchOnce {
    const { timers, clock } = this.#parts;
    const fetch = new FetchOnce(
      timers,
      clock,
      (claim) => this.#replicas.findById(claim),
      questions,
      terms,
    );
    // The caller handles errors.
    fetch.answered.then(
      (answers) => {
        answers.forEach((answer, at) => {
          if (answer.source !== undefined) this.#meters.fetched(answer.source, answer.batches);
          this.refusals.notePartition('Fetch', answer, questions[at]!);
        });
      },
      () => {},
    );
    return fetch;
  }

  listOffset(
    topic: string,
    partition: number,
    spec: OffsetSpec,
    known: KnownPartition = {},
  ): Promise<OffsetResult> {
    const listed = listOffset(this.#lookup, topic, partition, spec, known);
    return this.#orRefused('list an offset', listed);
  }

  offsetForLeaderEpoch(
    topic: string,
    partition: number,
    currentLeaderEpoch: number,
    leaderEpoch: number,
  ): EpochEnd {
    const topicPartition = { topic, partition };
    return offsetForLeaderEpoch(this.#lookup, topicPartition, currentLeaderEpoch, leaderEpoch);
  }

  deleteRecords(topic: string, partition: number, before: number): Promise<OffsetResult> {
    const deadlineMs = this.#parts.clock.monotonicMs() + DELETE_TIMEOUT_MS;
    const isRepair = topic === GROUPS_TOPIC && this.groups.hasFailed(partition);
    const deleted = deleteRecords(this.#lookup, topic, partition, before, deadlineMs, isRepair);
    return this.#orRefused('delete records', deleted);
  }

  /**
   * @param signal here and below: the caller has gone, and nothing is begun any more. It may have asked another broker,
   * and the topics of these names be others by the time that a controller is found.
   */
  createTopics(
    topics: readonly NewTopic[],
    validateOnly: boolean,
    signal?: AbortSignal,
  ): Promise<CreatedTopic[]> {
    return this.#parts.controller.createTopics(topics, validateOnly, anonymousCaller(signal));
  }

  async deleteTopics(
    choices: readonly TopicChoice[],
    signal?: AbortSignal,
  ): Promise<DeletedTopic[]> {
    const { controller } = this.#parts;
    if (this.config.deleteTopicEnabled)
      return await controller.deleteTopics(choices, anonymousCaller(signal));
    const error = refuse('TOPIC_DELETION_DISABLED', 'delete.topic.enable is false on this broker');
    return choices.map((choice) => ({ name: '', ...choice, error }));
  }

  createPartitions(
    topics: readonly NewPartitions[],
    validateOnly: boolean,
    signal?: AbortSignal,
  ): Promise<ChangedTopic[]> {
    return this.#parts.controller.createPartitions(topics, validateOnly, anonymousCaller(signal));
  }

  alterTopicConfigs(
    changes: readonly ConfigChanges[],
    validateOnly: boolean,
    signal?: AbortSignal,
  ): Promise<ChangedTopic[]> {
    return this.#parts.controller.alterTopicConfigs(changes, validateOnly, anonymousCaller(signal));
  }

  upgradeCluster(validateOnly: boolean): Promise<UpgradedCluster> {
    return this.#parts.controller.upgradeCluster(validateOnly, undefined, anonymousCaller());
  }

  /** Upgrades the cluster if it takes that to get to these levels of features. Returns why they cannot be had. */
  async updateFeatures(
    updates: readonly FeatureUpdate[],
    validateOnly: boolean,
  ): Promise<Refusal | undefined> {
    const upgrade = checkFeatureUpdates(this.image, updates);
    if (typeof upgrade === 'object') return upgrade;
    // The metadata version is the only feature.
    if (upgrade === 'is needed')
      await this.#parts.controller.upgradeCluster(
        validateOnly,
        updates[0]!.level,
        anonymousCaller(),
      );
    return undefined;
  }

  describeConfigs(topic: TopicImage): ConfigEntry[] {
    return describeConfigs(this.image, topic, this.#topicDefaults);
  }

  describeBrokerConfigs(): ConfigEntry<string | null>[] {
    return describeBrokerConfigs(this.#parts.settings, this.image, this.nodeId);
  }

  async alterBrokerConfigs(
    changes: readonly ConfigChanges[],
    validateOnly: boolean,
    signal?: AbortSignal,
  ): Promise<ChangedTopic[]> {
    const { image } = this;
    // An older controller does not know the call. Nothing can change before the upgrade, so any node can answer.
    if (!hasDynamicSettings(image))
      return alterBrokerConfigs(new ChangePlan(image, image.position), changes);
    return await this.#parts.controller.alterBrokerConfigs(
      changes,
      validateOnly,
      anonymousCaller(signal),
    );
  }

  describeLogDirs(): Promise<LogDirDescription[]> {
    return describeLogDirs(this.#parts.logs);
  }

  describeProducers(topic: string, partition: number): ProducersAnswer {
    return describeProducers(this.#lookup, { topic, partition });
  }

  describeReplicas(topic: string, partition: number): ReplicasAnswer {
    return describeReplicas(this.#lookup, { topic, partition });
  }

  /** A producer id that nobody had before. */
  allocateProducerId(): Promise<ProducerId> {
    return this.#producerIds.next();
  }

  /** Up to where retention may delete records: only the leader does, and the others come after. */
  highWatermark(log: Log): Offset {
    const { topic, partition } = log.topicPartition;
    const replica = this.#replicas.partition(topic, partition);
    return replica?.log === log && replica.isLed ? replica.highWatermark : log.logStartOffset;
  }

  /** Reports what no use case expected; the caller answers UNKNOWN_SERVER_ERROR. */
  reportUnexpected(what: string, err: unknown): void {
    this.#parts.logger.error({ err, what }, 'unexpected error');
  }

  /** The disk is out of service: nothing can be led any more. */
  storageFailed(): void {
    this.#leaveService(Errors.KAFKA_STORAGE_ERROR);
  }

  /** Stops leading; who waits is told to try elsewhere. */
  stop(): void {
    this.#leaveService(Errors.NOT_LEADER_OR_FOLLOWER);
  }

  /** Resolves when the controller has brought the broker into service. */
  async #live(brokerEpoch: BrokerEpoch): Promise<void> {
    const { timers, logger, controller, metadata } = this.#parts;
    const identity = { nodeId: this.nodeId, brokerEpoch };
    this.#lifecycle = new BrokerLifecycle(identity, this.config.heartbeatIntervalMs, {
      ...{ timers, logger },
      heartbeat: async (beat) => {
        const answer = await controller.heartbeat(beat);
        this.#controllerHeardMs = this.#parts.clock.monotonicMs();
        return answer;
      },
      position: () => metadata.image.position,
      wantsFence: () => this.#parts.logs.isStalled && this.#replicas.canBeTakenOver,
      damaged: () => this.#replicas.damaged(),
      onReplaced: (error) => this.#replaced(error),
    });
    await this.#lifecycle.start().catch(unlessAborted(this.#ending.signal));
  }

  #replaced(error: Error): void {
    this.stop();
    this.#parts.onReplaced(error);
  }

  /** For good: the metadata is not followed any more, or it could make this broker lead again. */
  #leaveService(error: ProtocolError): void {
    this.#hasLeftService = true;
    this.#ending.abort();
    this.#lifecycle?.stop();
    this.#unclean.stop();
    this.#unfollow?.();
    this.groups.stop();
    this.#replicas.stop(error);
  }

  /** A failure of the disk is the outcome of one partition. The rest of the request goes on. */
  async #orRefused(what: string, result: Promise<OffsetResult>): Promise<OffsetResult> {
    try {
      return await result;
    } catch (err) {
      if (!isStorageFailure(err)) throw err;
      this.#parts.logger.error({ err, what }, 'the disk could not do what was asked');
      const error = Errors.KAFKA_STORAGE_ERROR;
      return refusedOffset(error, error.message);
    }
  }

  /**
   * Whether the metadata know another incarnation of this broker; then it ends. What they grant to that one is not for
   * this one: only one of the two may append.
   */
  #isReplaced(image: MetadataImage): boolean {
    const known = image.brokers.get(this.nodeId)?.brokerEpoch ?? NO_BROKER_EPOCH;
    if (known === this.#brokerEpoch) return false;
    const is = `broker ${this.nodeId} has broker epoch ${this.#brokerEpoch}`;
    this.#replaced(new Error(`${is}, and the metadata know it by ${known}`));
    return true;
  }

  #changeIsr(changes: readonly IsrChange[]): Promise<readonly ProtocolError[]> {
    const broker = { nodeId: this.nodeId, brokerEpoch: this.#brokerEpoch };
    return this.#parts.controller.changeIsr({ ...broker, changes });
  }
}

/** A start that was ended is no failure. */
const unlessAborted =
  (signal: AbortSignal) =>
  (error: unknown): undefined => {
    if (!signal.aborted) throw error;
  };
