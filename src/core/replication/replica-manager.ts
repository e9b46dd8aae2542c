import type { PauseStats } from '../../base/env/pause-watch.ts';
import type { Clock, Random, Timer, Timers } from '../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import { hiddenName, isHiddenName } from '../../base/model/hidden-name.ts';
import {
  type BrokerEpoch,
  type DamagedReplica,
  type LeaderEpoch,
  type NodeId,
  type Offset,
  type PartitionId,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../../base/model/ids.ts';
import { type Advice, adviceText } from '../../base/model/problems.ts';
import type { SeedService, SeedSource } from '../../base/rpc/generated/varve/internal/v1/tier.ts';
import type { Channel } from '../../base/rpc/transport.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Log } from '../log/log.ts';
import type { LogDirectory } from '../log/log-directory.ts';
import type { TopicLogConfig } from '../log/topic-config.ts';
import { isBeingImported } from '../metadata/backups.ts';
import { isSpared } from '../metadata/degraded-replicas.ts';
import {
  activeStandby,
  emptyImage,
  isActive,
  liveTopics,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
  topicByName,
} from '../metadata/image.ts';
import { changedTopics } from '../metadata/image-delta.ts';
import { lastUncleanEpoch } from '../metadata/recovery-gaps.ts';
import { marksOf } from '../metadata/repair-state.ts';
import { STANDBY_ADVICE } from '../metadata/standby.ts';
import { pointerOf } from '../metadata/tiers.ts';
import { minInSyncOf } from '../metadata/topic-safety.ts';
import { Backlog } from './backlog.ts';
import { type ConfirmationDeps, Confirmations } from './confirmations.ts';
import { CopyThrottle } from './copy-throttle.ts';
import { DamagedReplicas } from './damaged-replicas.ts';
import { diskUseOf } from './disk-use.ts';
import { mayBeLastCopy } from './divergence.ts';
import {
  AUTOMATIC_MOVE_RATE,
  copyRateSetting,
  logConfigOf,
  moveRateSetting,
  rateOf,
} from './dynamic-settings.ts';
import { IsrChanges, type IsrController } from './isr-changes.ts';
import { type LogEndRequest, NO_LOG, type ReplicaEnd } from './log-ends.ts';
import { Partition } from './partition.ts';
import {
  type FoundPartition,
  findPartition,
  findPartitionById,
  type LookupState,
  type NearbyClaim,
  type PartitionClaim,
} from './partition-lookup.ts';
import { ReplicaNetwork } from './replica-network.ts';
import { replicaSnapshotService } from './replica-snapshots.ts';
import { type TailCheckDeps, TailChecks } from './tail-checks.ts';

/**
 * How often waiting requests are checked for passed deadlines, in ms. A timeout is at most this
 * late.
 */
const TICK_MS = 500;
/**
 * How many partitions are visited before yielding to the event loop: a few milliseconds of work.
 */
const VISITED_PER_TURN = 5_000;

export interface ReplicaManagerSettings {
  readonly nodeId: NodeId;
  /** Defaults of settings that a topic does not have itself. */
  readonly topicDefaults: TopicLogConfig;
  /** A follower that is behind for longer is no longer in sync. */
  readonly lagMaxMs: number;
  /**
   * The most bytes of old records a second for all out-of-sync followers together; 0 for no limit.
   */
  readonly copyBytesPerSecond: number;
  /** The controller fences a broker after this long without a heartbeat. */
  readonly sessionTimeoutMs: number;
  /** Readers are served by a follower in their rack. */
  readonly servesNearby: boolean;
}

export interface ReplicaManagerDeps
  extends Pick<ConfirmationDeps, 'catchUp'>,
    Pick<TailCheckDeps, 'logEnds' | 'handOver'> {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logs: LogDirectory;
  readonly logger: Logger;
  readonly background: Background;
  readonly controller: IsrController;
  readonly pauseStats: PauseStats;
  /** When the controller last answered a heartbeat, in monotonic ms. */
  controllerHeardMs(): number;
  /** Called inside each change in which a replica begins to lead in a new epoch. */
  readonly onLeaderEpoch?: (topic: string) => void;
  /** Opens a separate connection to a node; undefined while its address is unknown. */
  connect(nodeId: NodeId): Channel | undefined;
  replicaSnapshotsOf(leader: NodeId): SeedService;
}

/** A topic whose logs have another name than it has. */
interface Renaming {
  readonly topic: TopicImage;
  readonly from: string;
}

/** A broker leads nothing before it is registered, not even what it led before. */
const NOT_STARTED = Errors.LEADER_NOT_AVAILABLE;

/**
 * The replicas of a broker. It leads and follows partitions as the metadata say, and finds the
 * partition for a request.
 */
export class ReplicaManager implements LookupState {
  readonly nodeId: NodeId;
  /** For the followers of the partitions that this broker leads. */
  readonly replicaSnapshots: SeedService;
  readonly #settings: ReplicaManagerSettings;
  readonly #deps: ReplicaManagerDeps;
  readonly #isrChanges: IsrChanges;
  readonly #throttle: CopyThrottle;
  readonly #moveThrottle: CopyThrottle;
  /** For automatic moves, while no setting limits them. */
  readonly #automaticThrottle: CopyThrottle;
  /** Opens, renames and removes the replicas of topics. */
  readonly #backlog: Backlog;
  readonly #confirmations: Confirmations;
  readonly #tailChecks: TailChecks;
  readonly #damaged: DamagedReplicas;
  /** By topic name, then by partition index, so that a request builds no key. */
  readonly #partitions = new Map<string, (Partition | undefined)[]>();
  /** The partitions that the next tick visits. All others are idle. */
  #busy = new Set<Partition>();
  /** Why topics are out of service, by name. */
  readonly #unusable = new Map<string, Advice<string>>();
  /** The `retention.ms` of topics that a restore is filling. Clients must not take them for whole. */
  readonly #restoring = new Map<string, number>();
  #image: MetadataImage = emptyImage;
  #network: ReplicaNetwork | undefined;
  #outOfService: ProtocolError | null = NOT_STARTED;
  #tickTimer: Timer | undefined;
  #lastTickMs = 0;

  constructor(settings: ReplicaManagerSettings, deps: ReplicaManagerDeps) {
    this.nodeId = settings.nodeId;
    this.#settings = settings;
    this.#deps = deps;
    this.replicaSnapshots = replicaSnapshotService(deps.clock, (source) =>
      this.#findForFollower(source),
    );
    this.#backlog = new Backlog(deps.timers);
    this.#throttle = new CopyThrottle(settings.copyBytesPerSecond, deps.clock, deps.timers);
    this.#moveThrottle = new CopyThrottle(0, deps.clock, deps.timers);
    this.#automaticThrottle = new CopyThrottle(AUTOMATIC_MOVE_RATE, deps.clock, deps.timers);
    this.#confirmations = new Confirmations({
      ...deps,
      echo: async (node, partition) => (await this.#network?.echo(node, partition)) === true,
    });
    const image = (): MetadataImage => this.#image;
    const update = ({ topicId, topicPartition }: Partition): void => {
      this.#changeTopic(this.#image.topics.get(topicId)!, [topicPartition.partition]);
    };
    this.#tailChecks = new TailChecks(this.nodeId, { ...deps, image, passed: update });
    this.#damaged = new DamagedReplicas(this.nodeId, { ...deps, image, refill: update });
    this.#isrChanges = new IsrChanges({
      ...deps,
      canJoin: ({ topicId, topicPartition }, nodeId, brokerEpoch, staying) => {
        const topic = this.#image.topics.get(topicId);
        const state = topic?.partitions[topicPartition.partition];
        if (!topic || !state || isSpared(this.#image, topic, state, nodeId, staying)) return false;
        const broker = this.#image.brokers.get(nodeId);
        const isSame = isActive(broker) && broker?.brokerEpoch === brokerEpoch;
        // Its last report may be old. In the ISR, a follower that cannot reach this leader would
        // hold up every record.
        return isSame && this.#network?.isFollowerAlive(nodeId) === true;
      },
    });
  }

  /** The metadata that this broker has applied. */
  get image(): MetadataImage {
    return this.#image;
  }

  /** Why no partition at all is served; null while they are. */
  get outOfService(): ProtocolError | null {
    return this.#outOfService;
  }

  /**
   * Begins to follow the metadata as this incarnation of the broker.
   *
   * @param servedEpoch the last broker epoch in which an earlier incarnation was in service
   */
  start(brokerEpoch: BrokerEpoch, image: MetadataImage, servedEpoch: BrokerEpoch): void {
    const { timers, random, logger, background } = this.#deps;
    const { servesNearby: servesReaders } = this.#settings;
    const clusterId = image.cluster?.clusterId ?? '';
    this.#outOfService = null;
    this.#network = new ReplicaNetwork(
      { clusterId, nodeId: this.nodeId, brokerEpoch, servesReaders },
      {
        timers,
        random,
        logger,
        background,
        throttleOf: (partition, follower) => this.#throttleOf(partition, follower),
        connect: (to) => this.#deps.connect(to),
        replicaSnapshotsOf: (leader) => this.#deps.replicaSnapshotsOf(leader),
        find: (position) => this.#findForFollower(position),
        incarnationOf: (nodeId) => this.#image.brokers.get(nodeId),
        reported: (partition) => {
          this.#busy.add(partition);
          this.#isrChanges.check(partition);
        },
      },
    );
    this.#lastTickMs = this.#deps.clock.monotonicMs();
    this.#scheduleTick();
    this.#removeForgotten(image);
    this.#tailChecks.unchecked.start(brokerEpoch, servedEpoch, () => {
      this.#renameOutdated(image);
      this.follow(image);
      this.#backlog.finishAll();
    });
  }

  /** Applies the changes since the previous image. */
  follow(image: MetadataImage): void {
    const before = this.#image;
    this.#image = image;
    const changes = changedTopics(before, image);
    for (const { before: old, after } of changes) if (after === undefined) this.#removeTopic(old!);
    this.#renameTopics(
      changes.flatMap(({ before: old, after: topic }) =>
        old && topic && old.name !== topic.name ? { topic, from: old.name } : [],
      ),
    );
    for (const { before: old, after, configsChanged, partitions } of changes) {
      if (after === undefined) continue;
      if (old === undefined) this.#addTopic(after);
      else if (old.name !== after.name) continue;
      else if (configsChanged) this.#changeTopic(after);
      else this.#changeOwn(old, after, partitions);
    }
    this.#backlog.advance();
    if (
      image.topicDefaults !== before.topicDefaults ||
      image.brokerConfigs !== before.brokerConfigs
    ) {
      this.#throttle.setRate(
        rateOf(copyRateSetting, image, this.nodeId) ?? this.#settings.copyBytesPerSecond,
      );
      const moveRate = rateOf(moveRateSetting, image, this.nodeId);
      this.#moveThrottle.setRate(moveRate ?? 0);
      this.#automaticThrottle.setRate(moveRate === undefined ? AUTOMATIC_MOVE_RATE : 0);
      for (const topic of image.topics.values()) this.#changeTopic(topic);
    }
    image.brokers.forEachChange(before.brokers, (nodeId, old, broker) => {
      if (isActive(broker) && !isActive(old)) this.#network?.hasComeBack(nodeId);
    });
  }

  /** The streams of replicas; undefined until the broker is in service. */
  get network(): ReplicaNetwork | undefined {
    return this.#network;
  }

  /** Why a topic is out of service on this broker; undefined if it is not. */
  whyUnusable(topic: string): Advice<string> | undefined {
    if (!this.#restoring.has(topic)) return this.#unusable.get(topic);
    if (isBeingImported(topicByName(this.#image, topic)))
      return {
        cause: `topic ${topic} is being imported from Kafka`,
        nextStep: '"varve kafka import --finish" opens it',
      };
    return activeStandby(this.#image)
      ? {
          cause: `topic ${topic} is closed, as this cluster is a standby`,
          nextStep: STANDBY_ADVICE,
        }
      : {
          cause: `topic ${topic} is being restored from a backup`,
          nextStep:
            'if that was interrupted, run "varve backup restore" again, or delete the topic',
        };
  }

  /** Also while a restore suspends retention. */
  retentionMsOf({ topicPartition, log }: Partition): number {
    return this.#restoring.get(topicPartition.topic) ?? log.config.retentionMs;
  }

  /** The replica of a partition, if this broker has one. */
  partition(topic: string, index: number): Partition | undefined {
    return this.#partitions.get(topic)?.[index];
  }

  *partitions(): Iterable<Partition> {
    for (const ofTopic of this.#partitions.values()) {
      for (const partition of ofTopic) if (partition !== undefined) yield partition;
    }
  }

  /** The damaged replicas of this broker that the controller should give up. */
  damaged(): DamagedReplica[] {
    // Every heartbeat calls this, so sound replicas must cost little.
    const found: Partition[] = [];
    for (const ofTopic of this.#partitions.values()) {
      for (const replica of ofTopic) if (replica?.log.isDamaged === true) found.push(replica);
    }
    const damaged = found.filter((replica) => this.#damaged.mustReport(replica));
    return damaged.map(({ topicId, topicPartition: { partition }, log }) => ({
      topicId,
      partition,
      isReadable: log.corruption === null,
    }));
  }

  /**
   * The partitions of this broker that have no leader, or that this broker should lead and cannot.
   */
  unserved(): TopicPartition[] {
    const { nodeId } = this;
    const isServed = (topic: string, index: number, { leader, replicas }: PartitionImage) => {
      if (!replicas.includes(nodeId)) return true;
      if (this.#unusable.has(topic)) return false;
      if (leader !== nodeId) return leader !== null;
      return this.partition(topic, index)?.isLed === true;
    };
    return liveTopics(this.#image).flatMap(({ name: topic, partitions }) =>
      partitions.flatMap((state, partition) =>
        isServed(topic, partition, state) ? [] : [{ topic, partition }],
      ),
    );
  }

  /** See `TailChecks.awaitedBy`. */
  awaitedBy(partition: Partition): NodeId[] {
    return this.#tailChecks.awaitedBy(partition);
  }

  /**
   * Where the logs of this broker end; nothing while it is out of service, or one of them is not
   * settled.
   */
  logEnds(requests: readonly LogEndRequest[]): ReplicaEnd[] {
    if (this.#outOfService !== null) return [];
    // The asker may know a topic by an older or newer name.
    const named = requests.map((asked) => ({
      ...asked,
      topic:
        (asked.end && this.#image.topics.get(asked.end.topicId as TopicId)?.name) ?? asked.topic,
    }));
    for (const { end } of named) if (end) this.#backlog.finish(end.topicId);
    if (!named.every((asked) => this.#isSettled(asked))) return [];
    return named.map(({ topic, partition, end }) => {
      const log = this.partition(topic, partition)?.log;
      if (log?.corruption !== null || (end && end.topicId !== log.topicId)) return NO_LOG;
      return this.#tailChecks.report(log, end);
    });
  }

  /** Whether another broker leads, or could lead, a partition of this broker. */
  get canBeTakenOver(): boolean {
    const { topics, brokers } = this.#image;
    return [...this.partitions()].some(({ topicId, topicPartition: { partition } }) => {
      const { isr } = topics.get(topicId)!.partitions[partition]!;
      return isr.some((node) => node !== this.nodeId && isActive(brokers.get(node)));
    });
  }

  /**
   * Chooses as Kafka's RackAwareReplicaSelector does: the leader if it is in the rack, else an
   * in-sync follower there.
   */
  nearbyReplica(
    { inSync }: Partition,
    { rack, offset: from, canReach }: NearbyClaim,
  ): NodeId | undefined {
    const { brokers } = this.#image;
    const isThere = (node: NodeId): boolean => brokers.get(node)?.rack === rack;
    if (!this.#settings.servesNearby || inSync === null || isThere(this.nodeId)) return undefined;
    return inSync.sets.replicas.find(
      (node) =>
        isThere(node) &&
        isActive(brokers.get(node)) &&
        canReach?.(node) !== false &&
        inSync.canServe(node, from as Offset) &&
        this.#network?.servesReaders(node) === true,
    );
  }

  find(claim: PartitionClaim): FoundPartition {
    return findPartition(this, claim);
  }

  findById(claim: PartitionClaim): FoundPartition {
    return findPartitionById(this, claim);
  }

  /** Resolves when the producers of the partitions that were handed over are answered. */
  async whenHandedOver(): Promise<void> {
    const waiting = [...this.partitions()].filter(({ isHandingOver }) => isHandingOver);
    await Promise.all(waiting.map((partition) => partition.whenHandedOver()));
  }

  /** Leaves service for good, and fails all waiting requests with `error`. */
  stop(error: ProtocolError): void {
    this.#backlog.finishAll();
    this.#outOfService = error;
    this.#tickTimer?.cancel();
    this.#isrChanges.stop();
    this.#tailChecks.stop();
    this.#damaged.stop();
    this.#network?.close();
    for (const partition of this.partitions()) partition.resign(error);
    this.#partitions.clear();
    this.#busy.clear();
  }

  /**
   * Whether the log keeps its end for the asker's leader epoch. Between two epochs the log may be
   * removed, and a truncation may empty it.
   */
  #isSettled(asked: LogEndRequest): boolean {
    const { topic, partition, end } = asked;
    if (this.#deps.logs.isArriving(asked)) return false;
    const state = end && this.#image.topics.get(end.topicId as TopicId)?.partitions[partition];
    if (!state) return true;
    const replica = this.partition(topic, partition);
    // The replica is about to be opened. To say that it is missing would cost the asker its
    // witness.
    if (replica === undefined && state.replicas.includes(this.nodeId)) return false;
    return state.leaderEpoch === end.leaderEpoch && !replica?.follower.isTruncating;
  }

  #scheduleTick(): void {
    this.#tickTimer = this.#deps.timers.after(TICK_MS, () => {
      const nowMs = this.#deps.clock.monotonicMs();
      const hasStoodStill = nowMs - this.#lastTickMs > 4 * TICK_MS;
      this.#lastTickMs = nowMs;
      this.#network?.tick();
      this.#deps.logs.removeDamaged(
        (id) => this.#isCatchingUp(id),
        (id) => this.#damaged.mayBeLastCopy(id),
      );
      this.#damaged.compareAll();
      const isCutOff = !hasStoodStill && this.#isCutOff(nowMs);
      const sessionMs = this.#sessionMs;
      const isSilent = (node: NodeId): boolean =>
        this.#network!.isSilent(node, sessionMs / TICK_MS);
      const busy = this.#busy;
      this.#busy = new Set();
      this.#visitInSlices(busy.values(), (partition) => {
        partition.expire(nowMs);
        if (isCutOff) partition.leader?.releaseProducers();
        const { inSync, log } = partition;
        if (!partition.isIdle) this.#busy.add(partition);
        if (inSync === null || inSync.sets.replicas.length === 1) return;
        inSync.checkLag(nowMs, log.logEndOffset, this.#settings.lagMaxMs, hasStoodStill);
        inSync.checkSilence(nowMs - sessionMs, isSilent);
        this.#isrChanges.check(partition);
      });
    });
  }

  /** Visits the partitions, a few thousand in each turn, and then schedules the next tick. */
  #visitInSlices(partitions: Iterator<Partition>, visit: (partition: Partition) => void): void {
    for (let left = VISITED_PER_TURN; left > 0; left--) {
      const next = partitions.next();
      if (next.done === true) {
        this.#scheduleTick();
        return;
      }
      visit(next.value);
    }
    this.#tickTimer = this.#deps.timers.after(0, () => this.#visitInSlices(partitions, visit));
  }

  /**
   * Whether this broker has heard from neither the controller nor a follower for a session timeout.
   */
  #isCutOff(nowMs: number): boolean {
    const sessionTimeoutMs = this.#sessionMs;
    if (nowMs - this.#deps.controllerHeardMs() <= sessionTimeoutMs) return false;
    return this.#network?.isAnyFollowerAlive(Math.ceil(sessionTimeoutMs / TICK_MS)) === false;
  }

  /** The session timeout, stretched by the recent pauses of this process. */
  get #sessionMs(): number {
    return this.#settings.sessionTimeoutMs * this.#deps.pauseStats.factor;
  }

  #isCatchingUp({ topicId, partition }: PartitionId): boolean {
    const state = this.#image.topics.get(topicId)?.partitions[partition];
    return state?.replicas.includes(this.nodeId) === true && !state.isr.includes(this.nodeId);
  }

  /**
   * Topics may have been deleted since the logs were opened, and new topics may have their names.
   */
  #removeForgotten({ topics }: MetadataImage): void {
    const { logs, background } = this.#deps;
    const forgotten = [...logs.logs()].filter(({ topicId }) => !topics.has(topicId));
    for (const { topicPartition, topicId } of forgotten) {
      background('delete the log of a removed topic', logs.delete(topicPartition, topicId));
    }
  }

  /** Topics may have been deleted or undeleted while this broker was down, or opened its logs. */
  #renameOutdated({ topics }: MetadataImage): void {
    const outdated = new Map<string, Renaming>();
    for (const log of this.#deps.logs.logs()) {
      const topic = topics.get(log.topicId)!;
      const from = log.topicPartition.topic;
      if (topic.name === from) continue;
      outdated.set(`${topic.topicId}/${from}`, { topic, from });
      this.#tailChecks.unchecked.add(log);
    }
    this.#renameTopics([...outdated.values()]);
    this.#backlog.finishAll();
  }

  /** All old names are given up first, as two topics may have swapped theirs. */
  #renameTopics(renamings: readonly Renaming[]): void {
    const hidden = renamings.map(({ topic, from }) => {
      if (isHiddenName(from)) return { topic, from };
      const to = topic.deletion === undefined ? hiddenName(from, topic.topicId) : topic.name;
      this.#rename(topic, from, to);
      return { topic, from: to };
    });
    for (const { topic, from } of hidden)
      if (from !== topic.name) this.#rename(topic, from, topic.name);
  }

  /** Each replica ends, and a new one takes its role when the log is open under the new name. */
  #rename({ topicId, partitions }: TopicImage, from: string, to: string): void {
    const { logs, background } = this.#deps;
    const ofTopic = this.#releaseName(from);
    const arrived = (index: number): void => {
      const topic = this.#image.topics.get(topicId);
      if (topic?.name !== to || this.#outOfService !== null) return;
      this.#changeTopic(topic, [index]);
    };
    this.#backlog.add([from, to, topicId], partitions.keys(), (index) => {
      this.#end(ofTopic[index]);
      const renamed = logs.rename({ topic: from, partition: index }, topicId, to);
      background(
        'rename a log',
        // `arrived` would do all the rest of this work in one turn.
        renamed.then(() => this.#backlog.afterwards(() => arrived(index))),
      );
    });
  }

  /**
   * Frees the name of a topic for the next one. Returns its replicas by index, which the caller
   * must end.
   */
  #releaseName(name: string): readonly (Partition | undefined)[] {
    this.#backlog.finish(name);
    const ofTopic = this.#partitions.get(name) ?? [];
    this.#partitions.delete(name);
    this.#unusable.delete(name);
    this.#restoring.delete(name);
    for (const partition of ofTopic) {
      if (partition === undefined) continue;
      this.#tailChecks.withdraw(partition);
      this.#damaged.forget(partition);
    }
    return ofTopic;
  }

  #end(partition: Partition | undefined): void {
    if (partition === undefined) return;
    this.#network?.unfollow(partition);
    partition.resign(Errors.UNKNOWN_TOPIC_OR_PARTITION);
  }

  #removeTopic({ name, topicId, partitions }: TopicImage): void {
    const { logs, background, logger } = this.#deps;
    logger.info({ topic: name, topicId }, 'topic removed');
    const ofTopic = this.#releaseName(name);
    this.#backlog.add([name], partitions.keys(), (index) => {
      const topicPartition = { topic: name, partition: index };
      this.#end(ofTopic[index]);
      this.#tailChecks.remove({ topicId, topicPartition });
      const deleted = logs.delete(topicPartition, topicId);
      // A topic is also deleted to erase its records, and the journal keeps them for minutes.
      const isLast = index === partitions.length - 1;
      background(
        'delete the log of a removed topic',
        isLast ? deleted.then(() => logs.emptyJournal()) : deleted,
      );
    });
  }

  /** A replica that is opened in a later turn follows the metadata of that turn. */
  #addTopic(added: TopicImage): void {
    let image = this.#image;
    let config = this.#configOf(added);
    this.#backlog.add([added.name], added.partitions.keys(), (index) => {
      const topic = this.#image.topics.get(added.topicId);
      if (topic?.name !== added.name) return;
      if (image !== this.#image) [image, config] = [this.#image, this.#configOf(topic)];
      this.#changePartition(topic, index, config);
    });
  }

  /** In a large cluster, most changes concern only other brokers. */
  #changeOwn(before: TopicImage, after: TopicImage, changed: readonly number[]): void {
    const isOwn = ({ partitions }: TopicImage, index: number): boolean =>
      partitions[index]?.replicas.includes(this.nodeId) === true;
    const own = changed.filter((index) => isOwn(after, index) || isOwn(before, index));
    if (own.length > 0) this.#changeTopic(after, own);
  }

  /**
   * @param partitions those that have changed; missing if the settings have changed, which concerns
   *   all
   */
  #changeTopic(topic: TopicImage, partitions?: readonly number[]): void {
    // Its logs may still be under their old name.
    this.#backlog.finish(topic.topicId);
    const config = this.#configOf(topic);
    for (const index of partitions ?? topic.partitions.keys()) {
      if (partitions === undefined) this.partition(topic.name, index)?.log.updateConfig(config);
      this.#changePartition(topic, index, config);
    }
  }

  #configOf({ name, configs, restore }: TopicImage): TopicLogConfig {
    const { config, problems } = logConfigOf(this.#image, configs, this.#settings.topicDefaults);
    this.#setProblems(name, problems);
    if (restore?.isRunning !== true) {
      this.#restoring.delete(name);
      return config;
    }
    this.#restoring.set(name, config.retentionMs);
    // No queue holds its old records yet, and the operator may still want another retention.
    return { ...config, retentionMs: -1, retentionBytes: -1 };
  }

  #changePartition(topic: TopicImage, index: number, config: TopicLogConfig): void {
    if (this.#deps.logs.isArriving({ topic: topic.name, partition: index })) return;
    const state = topic.partitions[index]!;
    const known = this.partition(topic.name, index);
    const isReplica = state.replicas.includes(this.nodeId);
    const minInSync = minInSyncOf(this.#image, topic, state);
    if (!isReplica && known !== undefined && this.#leavesLater(known, state, minInSync)) return;
    if (!isReplica || known?.follower.isLeaving)
      this.#removeReplica(topic, index, 'it has moved to other brokers');
    if (!isReplica) return;
    const partition = this.#replica(topic, index, config);
    partition.follower.protectedFrom = lastUncleanEpoch(state);
    // Load leaves such a tail after any power cut, and with a limit on the wait no operator is near.
    partition.follower.keepsTail =
      marksOf(topic, index).heldFor.includes(this.nodeId) && config.witnessWaitMs < 0;
    if (this.#damaged.update(partition, state) === 'refill') {
      this.#removeReplica(topic, index, 'it is damaged, and is made anew from its leader');
      this.#changePartition(topic, index, config);
      return;
    }
    partition.namedFrom = topic.namedFrom?.[index] ?? 0;
    this.#takeRole(partition, state, minInSync);
  }

  /**
   * Only clients are refused. The replicas keep their roles, so the topic works as soon as its
   * settings are valid.
   */
  #setProblems(topic: string, problems: readonly string[]): void {
    const { logger } = this.#deps;
    if (problems.length === 0) {
      if (this.#unusable.delete(topic)) logger.info({ topic }, 'a topic is in service again');
      return;
    }
    const cause = `topic ${topic} is out of service and keeps its records: ${problems.join('; ')}`;
    if (this.#unusable.get(topic)?.cause === cause) return;
    const nextStep =
      'change the value with "varve topic alter", or a default with "varve config set"';
    this.#unusable.set(topic, { cause, nextStep });
    logger.error({ topic, reason: adviceText({ cause, nextStep }) }, 'a topic is out of service');
  }

  #takeRole(partition: Partition, state: PartitionImage, minInSync: number): void {
    const { leader, leaderEpoch, replicas, isr, eligible, partitionEpoch } = state;
    partition.log.transactionsFrom = state.transactionsFrom ?? (0 as LeaderEpoch);
    const mustWait = this.#tailChecks.holdsBack(partition, state);
    if (leader === this.nodeId) {
      this.#network?.unfollow(partition);
      partition.follower.conflict = undefined;
      if (!partition.isLed) this.#deps.logs.hastenRetention();
      if (mustWait) partition.resign(Errors.LEADER_NOT_AVAILABLE);
      else partition.lead({ leaderEpoch, replicas, isr, eligible, partitionEpoch, minInSync });
      return;
    }
    this.#stepDown(partition, state, minInSync);
    const { isDamaged, corruption } = partition.log;
    const isInSync = isr.includes(this.nodeId);
    // The ISR may be unable to spare a damaged replica that can still append.
    const mayFollow = !isDamaged || (isInSync && corruption === null);
    if (leader === null || !mayFollow) this.#network?.unfollow(partition);
    else {
      partition.follower.newestEpoch = leaderEpoch;
      this.#network?.follow(partition, leader, leaderEpoch);
    }
    const isServed = this.#settings.servesNearby && isInSync && !isDamaged;
    partition.follower.serveReaders(isServed ? leaderEpoch : null);
  }

  /**
   * Another broker leads, or none. Producers wait only if the new leader can commit, and this
   * broker is well. In a failover it may learn nothing, and they must look elsewhere at once.
   */
  #stepDown(partition: Partition, { leader, isr }: PartitionImage, minInSync: number): void {
    const { brokers, degradedBrokers } = this.#image;
    const isOut = brokers.get(this.nodeId)?.state === 'fenced' || degradedBrokers.has(this.nodeId);
    const canCommit = leader !== null && isr.length >= minInSync;
    const isPlanned = canCommit && !isOut && !partition.log.isDamaged;
    if (partition.isLed && isPlanned) partition.handOver(this.#deps.clock.monotonicMs());
    else if (
      partition.refusal !== Errors.NOT_LEADER_OR_FOLLOWER ||
      (partition.isHandingOver && leader === null)
    )
      partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
  }

  /** A replica that has moved away follows the new leader until its producers are answered. */
  #leavesLater(partition: Partition, state: PartitionImage, minInSync: number): boolean {
    if (!partition.isLed) return partition.follower.isLeaving && partition.isHandingOver;
    this.#stepDown(partition, state, minInSync);
    if (!partition.isHandingOver) return false;
    partition.follower.isLeaving = true;
    this.#network?.follow(partition, state.leader!, state.leaderEpoch);
    const { topic, partition: index } = partition.topicPartition;
    const leave = (): void => {
      if (this.partition(topic, index) !== partition) return;
      this.#changeTopic(this.#image.topics.get(partition.topicId)!, [index]);
    };
    this.#deps.background('remove a replica', partition.whenHandedOver().then(leave));
    return true;
  }

  #removeReplica({ name, topicId, partitions }: TopicImage, index: number, reason: string): void {
    const { logs, background, logger } = this.#deps;
    const topicPartition = { topic: name, partition: index };
    const log = logs.log(topicPartition);
    if (log?.topicId !== topicId) return;
    logger.warn({ partition: partitionName(topicPartition), reason }, 'a replica is removed');
    const partition = this.partition(name, index);
    // This may be the only copy of some acknowledged records.
    if (
      partition?.follower.conflict !== undefined ||
      mayBeLastCopy(log, lastUncleanEpoch(partitions[index]!), partition?.follower.agreedEpoch)
    )
      log.markAsStray();
    if (partition !== undefined) {
      this.#network?.unfollow(partition);
      partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
      this.#damaged.retire(partition);
      this.#partitions.get(name)![index] = undefined;
    }
    this.#tailChecks.remove(log);
    // The files of a damaged log stay for now: the leader may turn out to be damaged in records
    // that are sound here.
    background('remove a replica', logs.delete(topicPartition, topicId, log.isDamaged));
  }

  #replica(topic: TopicImage, index: number, config: TopicLogConfig): Partition {
    const known = this.partition(topic.name, index);
    if (known !== undefined) return known;
    const topicPartition = { topic: topic.name, partition: index };
    return this.#add(this.#deps.logs.openLog(topicPartition, topic.topicId, config));
  }

  #add(log: Log): Partition {
    const partition = new Partition(log, this.nodeId, (asked) =>
      this.#confirmations.confirm(asked),
    );
    partition.onLeaderEpoch = () => this.#deps.onLeaderEpoch?.(log.topicPartition.topic);
    partition.onBusy = () => this.#busy.add(partition);
    partition.tierPointer = () => pointerOf(this.#image, log.topicId, log.topicPartition.partition);
    log.diskUseOf = (records) => diskUseOf(records, log, this.image);
    this.#tailChecks.unchecked.add(partition);
    const { topic, partition: index } = log.topicPartition;
    const ofTopic = this.#partitions.get(topic) ?? [];
    ofTopic[index] = partition;
    this.#partitions.set(topic, ofTopic);
    return partition;
  }

  #throttleOf({ topicId, topicPartition }: Partition, follower: NodeId): CopyThrottle {
    const topic = this.#image.topics.get(topicId);
    const isAutomatic = topic !== undefined && marksOf(topic, topicPartition.partition).isAutomatic;
    const isUnlimited = !this.#moveThrottle.hasLimit && !this.#throttle.hasLimit;
    const ofMove = isAutomatic && isUnlimited ? this.#automaticThrottle : this.#moveThrottle;
    if (!ofMove.hasLimit) return this.#throttle;
    const state = topic?.partitions[topicPartition.partition];
    // A new replica may hear of its move before this broker does.
    const isOld = state?.replicas.includes(follower) && !state.adding.includes(follower);
    return isOld ? this.#throttle : ofMove;
  }

  #findForFollower({
    topicId,
    partition: index,
    leaderEpoch,
  }: SeedSource): Partition | ProtocolError {
    const topic = this.#image.topics.get(Buffer.from(topicId).toString('base64url') as TopicId);
    if (topic === undefined) return Errors.UNKNOWN_TOPIC_ID;
    const partition = this.partition(topic.name, index);
    if (partition === undefined || !partition.isLed) return Errors.NOT_LEADER_OR_FOLLOWER;
    if (leaderEpoch < partition.leaderEpoch) return Errors.FENCED_LEADER_EPOCH;
    if (leaderEpoch > partition.leaderEpoch) return Errors.UNKNOWN_LEADER_EPOCH;
    return partition;
  }
}
