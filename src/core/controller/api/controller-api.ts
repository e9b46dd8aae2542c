import type { Caller } from '../../../base/model/caller.ts';
import type { ProtocolError } from '../../../base/model/errors.ts';
import type { BrokerEpoch, NodeId, ProducerId } from '../../../base/model/ids.ts';
import type { AdminMethods } from '../../../base/rpc/api/services.ts';
import type { ControllerService } from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { BackupService } from '../../../base/rpc/generated/varve/v1/backup.ts';
import type { Method } from '../../../base/rpc/method.ts';
import type { HandOver } from '../../replication/tail-checks.ts';
import type { BrokerHeartbeat, HeartbeatResponse } from '../brokers/heartbeat.ts';
import type { BrokerRegistration } from '../brokers/register-broker.ts';
import type { Controller } from '../controller.ts';
import type { IsrRequest } from '../partitions/change-isr.ts';
import type { ElectedLeader, ElectionRequest } from '../partitions/elect-leaders.ts';
import type {
  ReassignedPartition,
  ReassignmentRequest,
} from '../partitions/reassign-partitions.ts';
import type { QuorumAdmin } from '../quorum-admin.ts';
import type { ConfigChanges } from '../settings/config-changes.ts';
import type { UpgradedCluster } from '../settings/feature-levels.ts';
import type {
  ChangedTopic,
  DeletedTopic,
  NewPartitions,
  TopicChoice,
} from '../topics/change-topics.ts';
import type { CreatedTopic, NewTopic } from '../topics/create-topics.ts';
import type { KeptPeriod } from '../topics/hide-topic.ts';
import type { QuorumApi } from './quorum-api.ts';

type Messages<Name extends keyof AdminMethods> =
  AdminMethods[Name] extends Method<infer Request, infer Response> ? [Request, Response] : never;

/**
 * An operation with the name, the request and the response of a call of `varve.v1.AdminService`.
 */
export type AdminCall<Name extends keyof AdminMethods> = (
  request: Messages<Name>[0],
  caller: Caller,
) => Promise<Messages<Name>[1]>;

/** A method of a generated service, which also takes the caller. */
type WithCaller<Call extends (request: never) => unknown> = (
  request: Parameters<Call>[0],
  caller: Caller,
) => ReturnType<Call>;

/** Makes several changes, each with a result of its own, or only checks them. */
type Changes<Change, Result> = (
  changes: readonly Change[],
  validateOnly: boolean,
  caller: Caller,
) => Promise<Result[]>;

/**
 * The operations that brokers ask of the active controller, wherever it is. All reject with
 * `ApiError`. NOT_CONTROLLER means that nothing was changed. REQUEST_TIMED_OUT means that the
 * outcome is unknown.
 *
 * An operation that a user can cause takes the caller as its last argument, and the node that
 * decides receives it. The others are the node's own, and may take a signal there. Either signal
 * stops the search for a controller, and the call rejects with its reason.
 */
export interface ControllerApi extends QuorumApi {
  readonly createTopics: Changes<NewTopic, CreatedTopic>;
  /** @param kept undefined purges them at once */
  deleteTopics(
    choices: readonly TopicChoice[],
    kept: KeptPeriod | undefined,
    caller: Caller,
  ): Promise<DeletedTopic[]>;
  readonly undeleteTopic: AdminCall<'undeleteTopic'>;
  readonly purgeTopics: AdminCall<'purgeTopics'>;
  readonly createPartitions: Changes<NewPartitions, ChangedTopic>;
  readonly alterTopicConfigs: Changes<ConfigChanges, ChangedTopic>;
  readonly alterGroupConfigs: Changes<ConfigChanges, ChangedTopic>;
  readonly alterBrokerConfigs: Changes<ConfigChanges, ChangedTopic>;
  /**
   * Registers a new incarnation of a broker and returns its broker epoch. The broker may append
   * only under this epoch. The same incarnation may repeat the request.
   */
  registerBroker(registration: BrokerRegistration, signal?: AbortSignal): Promise<BrokerEpoch>;
  /**
   * Tells the controller that the broker is alive. Rejects with STALE_BROKER_EPOCH if another
   * incarnation has registered.
   */
  heartbeat(beat: BrokerHeartbeat): Promise<HeartbeatResponse>;
  /**
   * Changes the in-sync replicas of partitions that the broker leads. Returns one result for each
   * change, in order.
   */
  changeIsr(request: IsrRequest): Promise<readonly ProtocolError[]>;
  /**
   * Ends leader epochs of a broker with unchecked logs, in favour of replicas with newer ones.
   */
  handOver(leader: NodeId, handOvers: readonly HandOver[]): Promise<void>;
  /** Reserves `count` producer ids for good, even after a crash, and returns the first. */
  allocateProducerIds(count: number): Promise<ProducerId>;
  /** Moves partitions while they stay in use. Resolves when the moves have begun. */
  reassignPartitions(
    request: ReassignmentRequest,
    validateOnly: boolean,
    caller: Caller,
  ): Promise<readonly ReassignedPartition[]>;
  electLeaders(request: ElectionRequest, caller: Caller): Promise<readonly ElectedLeader[]>;
  /** Removes a broker that is stopped and has no replicas, with its place in the quorum. */
  unregisterBroker(nodeId: NodeId, caller: Caller): Promise<void>;
  /**
   * Raises the metadata version, by default to the newest that this program knows. Rejects with
   * INVALID_UPDATE_VERSION while an older broker is registered.
   */
  upgradeCluster(
    validateOnly: boolean,
    level: number | undefined,
    caller: Caller,
  ): Promise<UpgradedCluster>;
  /** Gives up the data directory of a broker. The next one with the same id replaces it. */
  replaceBroker(nodeId: NodeId, caller: Caller): Promise<void>;
  /** Gives up all records of a partition whose brokers are lost for good. */
  readonly beginPartitionAnew: AdminCall<'beginPartitionAnew'>;
  readonly createQueue: AdminCall<'createQueue'>;
  readonly alterQueue: AdminCall<'alterQueue'>;
  readonly resetQueue: AdminCall<'resetQueue'>;
  readonly deleteQueue: AdminCall<'deleteQueue'>;
  readonly changeShareGroup: WithCaller<ControllerService['changeShareGroup']>;
  readonly noteSettledLetters: ControllerService['noteSettledLetters'];
  readonly noteGrowthEnds: ControllerService['noteGrowthEnds'];
  readonly changeTiers: ControllerService['changeTiers'];
  readonly createAcls: AdminCall<'createAcls'>;
  readonly deleteAcls: AdminCall<'deleteAcls'>;
  readonly alterUsers: AdminCall<'alterUsers'>;
  readonly alterQuotas: AdminCall<'alterQuotas'>;
  readonly noteBackup: WithCaller<BackupService['noteBackup']>;
  readonly beginRestore: WithCaller<BackupService['beginRestore']>;
  readonly restoreMetadata: WithCaller<BackupService['restoreMetadata']>;
  readonly finishRestore: WithCaller<BackupService['finishRestore']>;
  readonly changeStandby: WithCaller<BackupService['changeStandby']>;
  readonly applyAccessFile: WithCaller<ControllerService['applyAccessFile']>;
  readonly offerSettings: WithCaller<ControllerService['offerSettings']>;
  /** Returns a position. An image that has reached it has all that was committed before. */
  currentPosition(signal?: AbortSignal): Promise<number>;
}

/** The components of this node that carry out operations, or refuse them with NOT_CONTROLLER. */
export interface ControllerNode {
  readonly controller: Controller;
  readonly quorum: QuorumAdmin;
}

/** What an operation runs with on the node that decides. */
export interface OperationContext extends ControllerNode {
  readonly caller: Caller;
}

export interface Operation<Args extends readonly unknown[], Result> {
  /** Whether repeating the operation does no harm. */
  isRepeatable(...args: Args): boolean;
  /** See `Forwarded.attemptMs`. */
  readonly attemptMs?: number;
  /** The search for a controller has no time limit if the caller gives a signal. */
  readonly waitsForController?: boolean;
  /** How long the caller waits in all, if not 30 s. */
  readonly timeoutMs?: number;
  /** The caller may read the change from this node next, so the response waits until it is here. */
  readonly isReadBack?: boolean;
  run(context: OperationContext, ...args: Args): Promise<Result>;
  /** The response that any node gives on its own if it finds no controller within this time. */
  readonly withoutController?: {
    readonly afterMs: number;
    respond(node: ControllerNode): Result;
  };
}

export type OperationName = keyof ControllerApi;

/** The arguments of an operation without the caller. */
export type ArgumentsOf<Name extends OperationName> =
  Parameters<ControllerApi[Name]> extends [...infer Args, Caller]
    ? Args
    : Parameters<ControllerApi[Name]>;
export type ResultOf<Name extends OperationName> = Awaited<ReturnType<ControllerApi[Name]>>;
