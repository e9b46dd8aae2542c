import { PeriodicTask } from '../../base/env/periodic-task.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import {
  type BrokerEpoch,
  type DamagedReplica,
  NO_BROKER_EPOCH,
  type NodeId,
  type Offset,
} from '../../base/model/ids.ts';
import type { BrokerRegistration } from '../controller/brokers/register-broker.ts';
import type { Log } from '../log/log.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { BrokerLifecycle } from './broker-lifecycle.ts';
import type { BrokerServices, Life } from './broker-services.ts';
import { conflictsOf } from './replicas/replica-reports.ts';

const LATE_PROBE_MS = 1_000;
const CONFLICTS_MS = 2_000;
/** In one heartbeat. */
const MAX_CONFLICTS = 1_000;

/** The life cycle of a broker: it registers, carries out the metadata, stays in service and leaves. */
export class Broker<Services extends BrokerServices> {
  readonly nodeId: NodeId;
  /** For the server, which serves other nodes from them. The listeners of clients never see them. */
  readonly services: Services;
  #unfollow: (() => void) | undefined;
  /** The broker epoch that the registration gave to this process. */
  #brokerEpoch: BrokerEpoch = NO_BROKER_EPOCH;
  /** Missing while the broker is alone in its cluster. */
  #lifecycle: BrokerLifecycle | undefined;
  /** Aborts a start that still waits for the controller. */
  readonly #ending = new AbortController();
  #hasLeftService = false;
  #conflictsMs = Number.NEGATIVE_INFINITY;
  #controllerHeardMs = Number.POSITIVE_INFINITY;

  constructor(makeServices: (life: Life) => Services) {
    this.services = makeServices({
      ending: this.#ending.signal,
      brokerEpoch: () => this.#brokerEpoch,
      controllerHeardMs: () => this.#controllerHeardMs,
    });
    this.nodeId = this.services.nodeId;
  }

  /** The committed metadata, as far as this broker has carried it out. */
  get image(): MetadataImage {
    return this.services.replicas.image;
  }

  get leaderCount(): number {
    let count = 0;
    for (const partition of this.services.replicas.partitions()) {
      if (partition.isLed && !partition.isDeleted) count++;
    }
    return count;
  }

  /**
   * Registers this incarnation and starts to lead. The registration raises the leader epoch of
   * every partition that the incarnation before led, so nothing is led, and nothing appended, under
   * an epoch that was granted before a crash.
   */
  async start(registration: Omit<BrokerRegistration, 'nodeId'>): Promise<void> {
    const { controller, metadata, logger } = this.services;
    const { signal } = this.#ending;
    const servedEpoch = metadata.image.brokers.get(this.nodeId)?.servedEpoch ?? NO_BROKER_EPOCH;
    const presented = { nodeId: this.nodeId, ...registration };
    const brokerEpoch = await controller
      .registerBroker(presented, signal)
      .catch(unlessAborted(signal));
    if (brokerEpoch !== undefined) {
      await metadata.reached(brokerEpoch + 1, signal).catch(unlessAborted(signal));
    }
    // The disk may have failed, or the broker may have stopped, during the registration.
    if (this.#hasLeftService || brokerEpoch === undefined) return;
    this.#brokerEpoch = brokerEpoch;
    if (this.#isReplaced(metadata.image)) return;
    this.#unfollow = metadata.onImage((before, image) => {
      if (this.#isReplaced(image)) return;
      this.services.departures.follow(before, image);
      this.services.replicas.follow(image);
      this.services.topicListeners.follow(image);
      this.services.topicPurges.follow();
    });
    this.services.replicas.start(brokerEpoch, metadata.image, servedEpoch);
    this.services.uncleanElections.start();
    if (registration.isFenced) this.services.witnessWaits.start();
    this.services.topicListeners.follow(metadata.image);
    this.services.topicPurges.follow();
    if (registration.isFenced && !signal.aborted) await this.#live(brokerEpoch);
    logger.info({ brokerEpoch, leaders: this.leaderCount }, 'broker registered');
  }

  /**
   * Asks the controller to take the broker out of service before it stops; `maxWaitMs` at most.
   */
  async leave(maxWaitMs: number): Promise<void> {
    await this.services.features.drain();
    await this.#lifecycle?.leave(maxWaitMs);
    await this.services.replicas.whenHandedOver();
  }

  /**
   * The offset below which retention may delete. Only the leader deletes; followers take over its
   * log start. It stops at the oldest open transaction, and at the oldest unfinished job of a
   * queue.
   */
  deletableBelow(log: Log): Offset {
    const { topic, partition } = log.topicPartition;
    const replica = this.services.replicas.partition(topic, partition);
    if (replica?.log !== log || !replica.isLed) return log.logStartOffset;
    const end = this.services.topicListeners.retainedFrom(replica);
    return Math.max(end, log.logStartOffset) as Offset;
  }

  /** Stops the broker, because its disk has failed. */
  storageFailed(): void {
    this.#leaveService(Errors.KAFKA_STORAGE_ERROR);
  }

  /**
   * Stops leading. Waiting requests get NOT_LEADER_OR_FOLLOWER, so their clients try another
   * broker.
   */
  stop(): void {
    this.#leaveService(Errors.NOT_LEADER_OR_FOLLOWER);
  }

  /** Resolves when the controller has brought the broker into service. */
  async #live(brokerEpoch: BrokerEpoch): Promise<void> {
    const { timers, logger, controller, metadata, events, pauseStats, clock } = this.services;
    const identity = { nodeId: this.nodeId, brokerEpoch };
    this.#lifecycle = new BrokerLifecycle(identity, this.services.config.heartbeatIntervalMs, {
      timers,
      logger,
      heartbeat: async (beat) => {
        const probing = this.#keepProbing();
        const response = await controller
          .heartbeat({
            ...beat,
            lastEventId: events.lastId,
            pauseMs: pauseStats.pauseMs,
            disk: this.services.logs.probe.report(),
            conflicts: this.#conflicts(),
            clockMs: clock.wallMs(),
          })
          .finally(() => probing.stop());
        if (response.news !== undefined) events.copy(response.news.events);
        this.services.clusterTime.learn(response.otherClocksMs ?? []);
        this.#controllerHeardMs = clock.monotonicMs();
        return response;
      },
      position: () => metadata.image.position,
      wantsFence: () => this.services.logs.isStalled && this.services.replicas.canBeTakenOver,
      damaged: () => this.services.replicas.damaged(),
      onReplaced: (error) => this.#replaced(error),
    });
    await this.#lifecycle.start().catch(unlessAborted(this.#ending.signal));
  }

  /** They are rare, and finding them takes a look at every replica. */
  #conflicts(): DamagedReplica[] {
    const { clock, replicas } = this.services;
    if (clock.monotonicMs() - this.#conflictsMs < CONFLICTS_MS) return [];
    this.#conflictsMs = clock.monotonicMs();
    return conflictsOf(replicas).slice(0, MAX_CONFLICTS);
  }

  /**
   * Heartbeats start the probes. But one may wait for a commit that this very disk holds up, and
   * health must name the disk then.
   */
  #keepProbing(): PeriodicTask {
    return new PeriodicTask(this.services, {
      name: 'probe the disk',
      intervalMs: LATE_PROBE_MS,
      run: () => this.#hasLeftService || this.services.logs.probe.report(),
    }).start();
  }

  #replaced(error: Error): void {
    this.stop();
    this.services.onReplaced(error);
  }

  /**
   * The broker stops following the metadata, too, or a later change could make it a leader again.
   */
  #leaveService(error: ProtocolError): void {
    this.#hasLeftService = true;
    this.#ending.abort(new ApiError(Errors.BROKER_STOPPING));
    this.#lifecycle?.stop();
    this.services.uncleanElections.stop();
    this.services.topicPurges.stop();
    this.#unfollow?.();
    this.services.topicListeners.stop();
    this.services.replicas.stop(error);
    this.services.features.stop();
    this.services.peerChannels.close();
    this.services.access.stop();
  }

  /**
   * Stops the broker, and returns true, if another process has registered under its node id.
   * Leadership in the metadata then belongs to that process, and only one of the two may append.
   */
  #isReplaced(image: MetadataImage): boolean {
    const known = image.brokers.get(this.nodeId)?.brokerEpoch ?? NO_BROKER_EPOCH;
    if (known === this.#brokerEpoch) return false;
    const is = `broker ${this.nodeId} has broker epoch ${this.#brokerEpoch}`;
    this.#replaced(new Error(`${is}, and the metadata know it by ${known}`));
    return true;
  }
}

/** A start that was aborted has not failed. */
const unlessAborted =
  (signal: AbortSignal) =>
  (error: unknown): undefined => {
    if (!signal.aborted) throw error;
  };
