import type { AnySettingGroup } from '../../base/config/parse-settings.ts';
import { PeriodicTask, type PeriodicTaskDeps } from '../../base/env/periodic-task.ts';
import type { Clock, Random } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { NodeId } from '../../base/model/ids.ts';
import type { CommitListener, WriteResult } from '../coordinator/coordinator-runtime.ts';
import type { ShardLog } from '../coordinator/shard-log.ts';
import { inertTopicSettings } from '../log/inert-settings.ts';
import type { MetadataImage } from '../metadata/image.ts';
import type { MetadataRecord } from '../metadata/metadata-records.ts';
import { DegradedBrokers, type DegradedDependencies } from './brokers/degraded-brokers.ts';
import { fenceStep } from './brokers/fence-brokers.ts';
import { FlapDamping } from './brokers/flap-damping.ts';
import {
  type BrokerHeartbeat,
  type HeartbeatResponse,
  heartbeatStep,
  reasonOfHeartbeat,
  wantsToLeave,
} from './brokers/heartbeat.ts';
import type { BrokerRegistration } from './brokers/register-broker.ts';
import { SessionKeeper, type SessionKeeperDeps } from './brokers/session-keeper.ts';
import {
  ChangePlan,
  type ControllerFeatures,
  type DecisionContext,
  newTallies,
} from './change-plan.ts';
import type { ControllerConfig } from './controller-config.ts';
import type { EventLog } from './events/event-log.ts';
import { eventsOf } from './events/events-of.ts';
import { type ClusterIdentity, MetadataReplica, type MetadataRuntime } from './metadata-replica.ts';
import { electPreferred } from './partitions/elect-leaders.ts';
import { needsRaise, raise } from './raise.ts';
import { Observer } from './repair/observer.ts';
import { type NodeFiles, takeControllerFile } from './settings/node-files.ts';
import { type AdoptedLogs, adoptLogs } from './topics/adopt-logs.ts';
import { TopicConfigRules } from './topics/topic-configs.ts';

/** The most partitions that return to their preferred leader in one step. */
const BALANCED_AT_A_TIME = 1_000;
/** The most partitions that a broker leaves per step. Nodes apply a step in one turn. */
const RESIGNED_AT_A_TIME = 2_000;

/** Why a change is made, for the events of the cluster. A function tells it from the records. */
export type Reason = string | ((records: readonly MetadataRecord[]) => string);

export interface MetadataLog extends ShardLog {
  /**
   * Resolves when everything that was committed at the time of the call is applied. Rejects with
   * NOT_CONTROLLER if this node cannot tell.
   */
  read(): Promise<number>;
  /**
   * Whether a majority has answered this leader's last heartbeat. It is not proof, as `read` is.
   */
  readonly isFollowed?: boolean;
}

/**
 * Decides every change of the cluster's metadata while this node is the active controller. A
 * promise resolves when its change is committed. State in a response is committed too.
 *
 * Requests for many topics have a result for each, and an error of one does not affect the others.
 * All methods reject with `ApiError`. NOT_CONTROLLER means that this node is not the active
 * controller and nothing was changed. REQUEST_TIMED_OUT means that it lost the leadership
 * meanwhile, and the outcome is unknown. Others are BROKER_OVERLOADED and REQUEST_TOO_LARGE.
 */
export class Controller {
  readonly #context: DecisionContext;
  readonly #log: MetadataLog;
  /** Missing if the controller works on a stopped node. */
  readonly #clock: Clock | undefined;
  #sessions: SessionKeeper | undefined;
  #degraded: DegradedBrokers | undefined;
  readonly #tallies = newTallies();
  #observer: Observer | undefined;
  readonly #leaving = new Set<NodeId>();
  /**
   * The brokers that leave at their own wish. Unlike `#leaving`, they may still have to be fenced.
   */
  readonly #resigning = new Set<NodeId>();
  /** The brokers whose last heartbeat named damaged replicas. They get no leaderships back. */
  readonly #withDamage = new Set<NodeId>();
  /** This node's copy of the metadata. */
  readonly replica: MetadataReplica;
  /** Missing if the controller works on a stopped node. */
  readonly events: EventLog | undefined;
  /** Missing if the controller works on a stopped node. */
  readonly files: NodeFiles | undefined;

  /** @param topicSettings the settings of topics that have an effect */
  constructor(
    features: ControllerFeatures,
    config: ControllerConfig,
    random: Random,
    log: MetadataLog,
    identity: ClusterIdentity,
    topicSettings: AnySettingGroup,
    files?: NodeFiles,
    events?: EventLog,
    clock?: Clock,
  ) {
    this.#clock = clock;
    this.events = events;
    this.files = files;
    this.#log = log;
    const replica = new MetadataReplica(log, identity);
    this.replica = replica;
    replica.whenActive(() => events?.release());
    this.#context = {
      config,
      random,
      features,
      configRules: new TopicConfigRules({ ...inertTopicSettings, ...topicSettings }),
      get voters() {
        return replica.voters;
      },
    };
  }

  /** The committed metadata. */
  get image(): MetadataImage {
    return this.replica.image;
  }

  /** Calls `listener` for every later change of the image. The returned function removes it. */
  onImage(listener: CommitListener<MetadataImage>): () => void {
    return this.replica.onImage(listener);
  }

  /**
   * Starts to fence brokers that are silent for the session timeout, and to return partitions to
   * their preferred leaders. For clusters of several nodes.
   */
  keepSessions(
    deps: Pick<SessionKeeperDeps, 'clock' | 'timers' | 'pauseStats' | 'self'> & PeriodicTaskDeps,
  ): void {
    const { replica } = this;
    const { sessionTimeoutMs } = this.#context.config;
    const why = (first: NodeId) => ({
      silent: `no heartbeat for ${sessions.timeoutOf(first)} ms (broker.session.timeout.ms)`,
      gone: 'the process has ended, as its peer port refuses connections',
      outage: 'the process has not outlasted an outage of the controller',
    });
    const sessions: SessionKeeper = new SessionKeeper(sessionTimeoutMs, {
      ...deps,
      image: () => replica.image,
      fence: (ids, cause) => this.fenceBrokers(ids, why(ids[0]!)[cause]),
    });
    this.#sessions = sessions;
    const { balanceIntervalMs } = this.#context.config;
    const damping = new FlapDamping(balanceIntervalMs);
    replica.onImage((before, after) => damping.follow(before, after, deps.clock.monotonicMs()));
    const mayLead = (node: NodeId): boolean =>
      !replica.image.degradedBrokers.has(node) &&
      !this.#withDamage.has(node) &&
      damping.mayLead(node, deps.clock.monotonicMs());
    const balance = (): Promise<void> =>
      this.write(
        (image) => ({
          records: electPreferred(image, BALANCED_AT_A_TIME, mayLead),
          response: undefined,
        }),
        'the preferred leaders are in sync again',
      ).catch((error: unknown) => {
        // Another node is the active controller now, or there was too much to do.
        if (!(error instanceof ApiError)) throw error;
      });
    const balancing = { name: 'balance leaders', intervalMs: balanceIntervalMs, run: balance };
    let balancer: PeriodicTask | undefined;
    replica.whenActive((isActive) => {
      sessions.setActive(isActive);
      balancer?.stop();
      balancer = isActive ? new PeriodicTask(deps, balancing).start() : undefined;
      // If this is refused, another node has become the active controller and writes its own
      // defaults.
      if (isActive) this.#takeOwnFile().catch(() => {});
    });
  }

  /** Starts to move work away from brokers with slow or full disks. For clusters of several nodes. */
  watchDisks(dependencies: Omit<DegradedDependencies, 'controller'>): void {
    this.#degraded = new DegradedBrokers(this.#context.config, {
      ...dependencies,
      controller: this,
    });
  }

  /** Starts to note how long brokers stay away, and how full they are. For clusters of several nodes. */
  observe(clock: Clock): Observer {
    this.#observer = new Observer(this.#context.config, clock, this.replica);
    return this.#observer;
  }

  /**
   * Writes a change that a broker itself asks for. The request also proves that the broker is
   * alive.
   *
   * @param decide also learns whether the broker with this id was heard from within the session
   * timeout
   */
  async writeFor<Response>(
    nodeId: NodeId,
    decide: (
      image: MetadataImage,
      position: number,
      hasSession: boolean,
    ) => WriteResult<MetadataRecord, Response>,
    reason: Reason,
    isHarmless?: (response: Response) => boolean,
  ): Promise<Response> {
    const hasSession = this.#sessions?.isAlive(nodeId) ?? false;
    let release: (() => void) | undefined;
    const operation = (image: MetadataImage, position: number) => {
      const decided = decide(image, position, hasSession);
      release = this.#sessions?.hold(nodeId);
      return decided;
    };
    const response = await this.write(operation, reason, isHarmless).finally(() => release?.());
    this.#sessions?.heard(nodeId);
    return response;
  }

  /** See `SessionKeeper.beforeRegistration`. */
  async beforeRegistration(registration: BrokerRegistration): Promise<void> {
    await this.#sessions?.beforeRegistration(registration);
  }

  /** A broker that asks to leave service leaves many partitions in several steps. */
  async respondToHeartbeat(beat: BrokerHeartbeat): Promise<HeartbeatResponse> {
    if (beat.damaged.length > 0) this.#withDamage.add(beat.nodeId);
    else this.#withDamage.delete(beat.nodeId);
    const isResigning = wantsToLeave(beat);
    if (isResigning) this.#resigning.add(beat.nodeId);
    try {
      for (;;) {
        const result = await this.writeFor(
          beat.nodeId,
          (image) => {
            const step = heartbeatStep(image, beat, RESIGNED_AT_A_TIME);
            this.#sessions?.paused(beat.nodeId, beat.pauseMs ?? 0);
            return step;
          },
          (records) => reasonOfHeartbeat(beat, records),
          // A broker that stays in service does nothing because of the response.
          (response) => response?.isFenced === false && !isResigning,
        );
        if (beat.disk !== undefined) {
          this.#degraded?.reported(beat.nodeId, beat.disk);
          this.#observer?.noteDisk(beat.nodeId, beat.disk);
        }
        if (result === null) continue;
        if (beat.clockMs === undefined || this.#sessions === undefined) return result;
        return {
          ...result,
          otherClocksMs: this.#sessions.exchangeClocks(beat.nodeId, beat.clockMs),
        };
      }
    } finally {
      if (isResigning) this.#resigning.delete(beat.nodeId);
    }
  }

  /**
   * Reports that the process at a peer address has ended. If a broker is registered there, it is
   * fenced at once.
   */
  onProcessExit(nodeId: NodeId, address: string): void {
    if (this.image.brokers.get(nodeId)?.peerAddress === address) this.#sessions?.gone(nodeId);
  }

  /**
   * Fences brokers, and returns those that were in service. Many partitions take several steps, and
   * a broker that is heard from meanwhile stays in service.
   */
  async fenceBrokers(ids: readonly NodeId[], why = 'no sign of life'): Promise<NodeId[]> {
    // Another call already fences the others.
    let silent = ids.filter((id) => !this.#leaving.has(id));
    do {
      const leaving = silent;
      for (const id of leaving) this.#leaving.add(id);
      try {
        const fenced = await this.write(
          (image) => fenceStep(image, leaving, RESIGNED_AT_A_TIME),
          `broker ${leaving.join(', ')}: ${why}`,
        );
        if (fenced !== null) return fenced;
      } finally {
        for (const id of leaving) this.#leaving.delete(id);
      }
      silent = leaving.filter((id) => !this.#sessions?.isAlive(id));
    } while (silent.length > 0);
    return [];
  }

  /** The brokers that are on their way out of service. */
  get leaving(): ReadonlySet<NodeId> {
    return new Set([...this.#leaving, ...this.#resigning]);
  }

  #takeOwnFile(): Promise<void> {
    return this.plan(
      false,
      (plan) => this.files && takeControllerFile(plan, this.files.own),
      'the active controller was started with this default',
    );
  }

  /** Returns a position above everything that was committed at the time of the call. */
  async committedPosition(): Promise<number> {
    await this.#log.read();
    // The result of `read` is not used: some entries, such as the first of an epoch or a change of
    // members, never appear in an image.
    return this.image.position;
  }

  /** Resolves when the committed metadata have a level at which a cluster runs. */
  raiseOldData(): Promise<void> {
    return this.write(() => ({ records: [], response: undefined }));
  }

  /** Call this before the node serves logs from another cluster. */
  adoptLogs(logs: AdoptedLogs): Promise<void> {
    return this.write((image) => adoptLogs(image, logs));
  }

  /** Writes the changes that `decide` plans. With `validateOnly` it only checks them. */
  plan<Response>(
    validateOnly: boolean,
    decide: (plan: ChangePlan, context: DecisionContext) => Response,
    reason?: Reason,
  ): Promise<Response> {
    return this.write((image, position) => {
      const plan = new ChangePlan(
        image,
        position,
        this.#context.config.stateHeapBytes,
        this.#observer,
        this.#clock?.wallMs(),
        this.#tallies,
      );
      const response = decide(plan, this.#context);
      if (!validateOnly) this.#context.features.followChange(plan, image, this.#context);
      return { records: validateOnly ? [] : plan.records, response };
    }, reason);
  }

  /**
   * A change is answered when it is committed, which only the leader can do. A response without a
   * change, such as a refusal, first waits for proof that this node still led after the decision.
   * Otherwise a deposed controller that does not know it yet could answer from old state.
   *
   * @param isHarmless whether a response may come from old state. It then needs no proof while the
   * followers answer.
   */
  async write<Response>(
    operation: (image: MetadataImage, position: number) => WriteResult<MetadataRecord, Response>,
    reason: Reason = 'it follows from another change',
    isHarmless?: (response: Response) => boolean,
  ): Promise<Response> {
    const { runtime, leaderId } = this.replica;
    if (runtime === null) throw notActive(leaderId);
    if (needsRaise(runtime.latest)) await this.#raise(runtime);
    let isChange = false;
    let refusal: unknown;
    let tell = (): void => {};
    try {
      const response = await runtime.write((image, position) => {
        try {
          const decided = operation(image, position);
          isChange = decided.records.length > 0;
          if (isChange) tell = () => this.#tell(image, position, decided.records, reason);
          return decided;
        } catch (error) {
          refusal = error;
          throw error;
        }
      });
      tell();
      if (isHarmless?.(response) && this.#log.isFollowed) return response;
      if (!isChange) await this.#log.read();
      return response;
    } catch (error) {
      if (refusal !== undefined && error === refusal) await this.#log.read();
      throw error;
    }
  }

  /** No decision is made on old data: each write raises it first. */
  async #raise(runtime: MetadataRuntime): Promise<void> {
    const tell = await runtime.write((image, position) => {
      const plan = new ChangePlan(image, position);
      raise(plan, this.#context.features, this.#context.config.access);
      const reason = 'its registration is from a version before 0.5.0';
      const { records } = plan;
      return { records, response: () => this.#tell(image, position, records, reason) };
    });
    tell();
  }

  /** Records the events of a committed entry. */
  #tell(
    before: MetadataImage,
    position: number,
    records: readonly MetadataRecord[],
    reason: Reason,
  ): void {
    const why = typeof reason === 'string' ? reason : reason(records);
    this.events?.record(position, eventsOf(before, records), why);
  }
}

const notActive = (leaderId: NodeId | null): ApiError => {
  const who = leaderId === null ? 'no node is known to be it' : `node ${leaderId} is`;
  const detail = `this node is not the active controller, ${who}; nothing was changed`;
  return new ApiError(Errors.NOT_CONTROLLER, detail);
};
