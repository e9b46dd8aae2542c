import { askedBy, type Caller } from '../../model/caller.ts';
import type { ProtocolError } from '../../model/errors.ts';
import type { BrokerEpoch, NodeId, ProducerId } from '../../model/ids.ts';
import type { HandOver } from '../../replication/tail-checks.ts';
import type { AdminMethods } from '../../rpc/api/services.ts';
import type {
  ApplyAccessFileRequest,
  ApplyAccessFileResponse,
  ChangeShareGroupRequest,
  ChangeShareGroupResponse,
  NoteGrowthEndsRequest,
  NoteGrowthEndsResponse,
  NoteSettledLettersRequest,
  NoteSettledLettersResponse,
  OfferSettingsRequest,
  OfferSettingsResponse,
} from '../../rpc/generated/varve/internal/v1/controller.ts';
import type {
  ChangeTiersRequest,
  ChangeTiersResponse,
} from '../../rpc/generated/varve/internal/v1/tier.ts';
import type { BackupService } from '../../rpc/generated/varve/v1/backup.ts';
import type { Method } from '../../rpc/method.ts';
import { applyAccessFile } from '../access/access-file.ts';
import { createRequestedAcls, deleteAcls } from '../access/acls.ts';
import { alterQuotas } from '../access/quotas.ts';
import { alterUsers } from '../access/users.ts';
import { allocateProducerIds } from '../brokers/allocate-producer-ids.ts';
import type { BrokerHeartbeat, HeartbeatResponse } from '../brokers/heartbeat.ts';
import {
  changeVoters,
  giveUpNode,
  registerNode,
  removeNode,
  removeVoter,
} from '../brokers/node-replacement.ts';
import type { BrokerRegistration } from '../brokers/register-broker.ts';
import type { Controller } from '../controller.ts';
import { changeIsr, type IsrRequest } from '../partitions/change-isr.ts';
import {
  type ElectedLeader,
  type ElectionRequest,
  electLeaders,
} from '../partitions/elect-leaders.ts';
import { handOver } from '../partitions/hand-over.ts';
import {
  type ReassignedPartition,
  type ReassignmentRequest,
  reassignPartitions,
} from '../partitions/reassign-partitions.ts';
import { recreatePartition } from '../partitions/recreate-partition.ts';
import { changeTiers } from '../partitions/tiers.ts';
import { alterQueue } from '../queues/alter-queue.ts';
import { createQueue, deleteQueue, resetQueue } from '../queues/queues.ts';
import { noteSettledLetters } from '../queues/settle-dead-letters.ts';
import { changeShareGroup } from '../queues/share-groups.ts';
import type { QuorumAdmin } from '../quorum-admin.ts';
import { alterBrokerConfigs } from '../settings/alter-broker-configs.ts';
import { alterGroupConfigs } from '../settings/alter-group-configs.ts';
import type { ConfigChanges } from '../settings/config-changes.ts';
import { type UpgradedCluster, upgradeCluster } from '../settings/feature-levels.ts';
import { takeControllerFile, takeNodeFile } from '../settings/node-files.ts';
import {
  alterTopicConfigs,
  type ChangedTopic,
  createPartitions,
  type DeletedTopic,
  deleteTopics,
  type NewPartitions,
  type TopicChoice,
} from '../topics/change-topics.ts';
import { type CreatedTopic, createTopics, type NewTopic } from '../topics/create-topics.ts';
import { purgeTopics, undeleteTopic } from '../topics/deleted-topics.ts';
import { noteGrowthEnds } from '../topics/growths.ts';
import type { KeptPeriod } from '../topics/hide-topic.ts';
import { beginRestore, finishRestore, noteBackup, restoreMetadata } from '../topics/restore.ts';
import { changeStandby } from '../topics/standby.ts';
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

/** Like `AdminCall`, but for `varve.v1.BackupService`. */
type BackupCall<Name extends keyof BackupService> = (
  request: Parameters<BackupService[Name]>[0],
  caller: Caller,
) => ReturnType<BackupService[Name]>;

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
  createTopics(
    topics: readonly NewTopic[],
    validateOnly: boolean,
    caller: Caller,
  ): Promise<CreatedTopic[]>;
  /** @param kept undefined purges them at once */
  deleteTopics(
    choices: readonly TopicChoice[],
    kept: KeptPeriod | undefined,
    caller: Caller,
  ): Promise<DeletedTopic[]>;
  readonly undeleteTopic: AdminCall<'undeleteTopic'>;
  readonly purgeTopics: AdminCall<'purgeTopics'>;
  createPartitions(
    topics: readonly NewPartitions[],
    validateOnly: boolean,
    caller: Caller,
  ): Promise<ChangedTopic[]>;
  alterTopicConfigs(
    changes: readonly ConfigChanges[],
    validateOnly: boolean,
    caller: Caller,
  ): Promise<ChangedTopic[]>;
  alterGroupConfigs(
    changes: readonly ConfigChanges[],
    validateOnly: boolean,
    caller: Caller,
  ): Promise<ChangedTopic[]>;
  alterBrokerConfigs(
    changes: readonly ConfigChanges[],
    validateOnly: boolean,
    caller: Caller,
  ): Promise<ChangedTopic[]>;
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
  changeShareGroup(
    request: ChangeShareGroupRequest,
    caller: Caller,
  ): Promise<ChangeShareGroupResponse>;
  noteSettledLetters(request: NoteSettledLettersRequest): Promise<NoteSettledLettersResponse>;
  noteGrowthEnds(request: NoteGrowthEndsRequest): Promise<NoteGrowthEndsResponse>;
  changeTiers(request: ChangeTiersRequest): Promise<ChangeTiersResponse>;
  readonly createAcls: AdminCall<'createAcls'>;
  readonly deleteAcls: AdminCall<'deleteAcls'>;
  readonly alterUsers: AdminCall<'alterUsers'>;
  readonly alterQuotas: AdminCall<'alterQuotas'>;
  readonly noteBackup: BackupCall<'noteBackup'>;
  readonly beginRestore: BackupCall<'beginRestore'>;
  readonly restoreMetadata: BackupCall<'restoreMetadata'>;
  readonly finishRestore: BackupCall<'finishRestore'>;
  readonly changeStandby: BackupCall<'changeStandby'>;
  applyAccessFile(
    request: ApplyAccessFileRequest,
    caller: Caller,
  ): Promise<ApplyAccessFileResponse>;
  offerSettings(request: OfferSettingsRequest, caller: Caller): Promise<OfferSettingsResponse>;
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

function electionText({ isUnclean, withoutWitness }: ElectionRequest): string {
  if (withoutWitness) return 'going on without a witness';
  return isUnclean ? 'an unclean election' : 'the preferred leaders';
}

const always = (): boolean => true;
const never = (): boolean => false;
const ifOnlyChecked = (_: unknown, validateOnly = false): boolean => validateOnly;

/**
 * All operations of the controller. Each entry defines the local call, the forwarded call, and the
 * method of `varve.internal.v1.ControllerService`. A new operation needs an entry here, and an
 * `AdminCall` in `ControllerApi`.
 */
export const operations: {
  readonly [Name in OperationName]: Operation<ArgumentsOf<Name>, ResultOf<Name>>;
} = {
  createTopics: {
    isRepeatable: ifOnlyChecked,
    isReadBack: true,
    run: ({ controller }, newTopics, validateOnly = false) =>
      controller.plan(validateOnly, (plan, context) => {
        const created = createTopics(plan, newTopics, context);
        // Nothing was created, so the drawn id belongs to no topic.
        return validateOnly ? created.map(({ topicId: _, ...topic }) => topic) : created;
      }),
  },
  deleteTopics: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller }, choices, kept) =>
      controller.plan(false, (plan) => deleteTopics(plan, choices, kept)),
  },
  undeleteTopic: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller }, request) =>
      controller.plan(false, (plan, context) => undeleteTopic(plan, request, context)),
  },
  purgeTopics: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller }, request) => controller.plan(false, (plan) => purgeTopics(plan, request)),
  },
  createPartitions: {
    isRepeatable: ifOnlyChecked,
    isReadBack: true,
    run: ({ controller, caller }, more, validateOnly = false) =>
      controller.plan(
        validateOnly,
        (plan, context) => createPartitions(plan, more, context),
        askedBy(caller),
      ),
  },
  alterTopicConfigs: {
    isRepeatable: ifOnlyChecked,
    isReadBack: true,
    run: ({ controller, caller }, changes, validateOnly = false) =>
      controller.plan(
        validateOnly,
        (plan, { configRules }) => alterTopicConfigs(plan, changes, configRules),
        askedBy(caller),
      ),
  },
  alterGroupConfigs: {
    isRepeatable: ifOnlyChecked,
    isReadBack: true,
    run: ({ controller, caller }, changes, validateOnly = false) =>
      controller.plan(
        validateOnly,
        (plan, context) => alterGroupConfigs(plan, changes, context),
        askedBy(caller),
      ),
  },
  alterBrokerConfigs: {
    isRepeatable: ifOnlyChecked,
    isReadBack: true,
    run: ({ controller, caller }, changes, validateOnly = false) =>
      controller.plan(validateOnly, (plan) => alterBrokerConfigs(plan, changes), askedBy(caller)),
  },
  registerBroker: {
    isRepeatable: always,
    waitsForController: true,
    run: ({ controller, quorum }, registration) => registerNode(controller, quorum, registration),
  },
  heartbeat: {
    isRepeatable: always,
    async run({ controller }, beat) {
      const response = await controller.respondToHeartbeat(beat);
      const events = controller.events?.after(beat.lastEventId ?? Number.POSITIVE_INFINITY) ?? [];
      return events.length === 0 ? response : { ...response, news: { events } };
    },
  },
  changeIsr: {
    // The controller refuses a repeated change, and that response would hide the result of the
    // first.
    isRepeatable: never,
    // A leader asks for no other change meanwhile, so one lost call would keep its partitions below
    // their minimum.
    timeoutMs: 5_000,
    run: ({ controller }, request) =>
      controller.write(
        (image) => changeIsr(image, request, controller.leaving),
        'a move to other brokers has ended',
      ),
  },
  handOver: {
    isRepeatable: always,
    run: ({ controller }, leader, all) =>
      controller.plan(
        false,
        (plan) => handOver(plan, leader, all),
        `broker ${leader} has returned from a crash, and other replicas have newer logs`,
      ),
  },
  allocateProducerIds: {
    // If the response is lost, its ids simply stay unused.
    isRepeatable: always,
    // Each retry needs a commit of its own, so on slow disks no short attempt would ever succeed.
    attemptMs: 10_000,
    run: ({ controller }, count) => controller.write((image) => allocateProducerIds(image, count)),
  },
  reassignPartitions: {
    // Repeating a move changes nothing.
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller, caller }, request, validateOnly = false) =>
      controller.plan(
        validateOnly,
        (plan) => reassignPartitions(plan, request),
        askedBy(caller, 'a move of replicas'),
      ),
  },
  electLeaders: {
    isRepeatable: ({ isUnclean, withoutWitness }) => !isUnclean && !withoutWitness,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller.plan(
        false,
        (plan) => electLeaders(plan, request),
        askedBy(caller, electionText(request)),
      ),
  },
  unregisterBroker: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller, quorum, caller }, id) =>
      removeNode(controller, quorum, id, askedBy(caller)),
  },
  upgradeCluster: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller }, validateOnly = false, level) =>
      controller.plan(validateOnly, (plan) => upgradeCluster(plan, level, controller.files)),
  },
  replaceBroker: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller, quorum }, id) => giveUpNode(controller, quorum, id),
  },
  beginPartitionAnew: {
    isRepeatable: ({ validateOnly }) => validateOnly,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller.plan(
        request.validateOnly,
        (plan) => recreatePartition(plan, request),
        askedBy(caller, 'an empty partition'),
      ),
  },
  createQueue: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller.plan(
        request.validateOnly,
        (plan, context) => createQueue(plan, request, context, caller),
        askedBy(caller, 'a queue'),
      ),
  },
  alterQueue: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller.plan(
        request.validateOnly,
        (plan, context) => alterQueue(plan, request, context, caller),
        askedBy(caller, 'a change of a queue'),
      ),
  },
  resetQueue: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller.plan(request.validateOnly, (plan) => resetQueue(plan, request), askedBy(caller)),
  },
  deleteQueue: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller }, { name }) => controller.plan(false, (plan) => deleteQueue(plan, name)),
  },
  changeShareGroup: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller
        .plan(
          false,
          (plan, context) => changeShareGroup(plan, request, context),
          askedBy(caller, 'a change of a share group'),
        )
        .then(() => ({})),
  },
  noteSettledLetters: {
    isRepeatable: always,
    isReadBack: true,
    // All other redrives of the queue wait meanwhile.
    timeoutMs: 5_000,
    run: ({ controller }, request) =>
      controller.plan(false, (plan) => {
        noteSettledLetters(plan, request);
        return {};
      }),
  },
  noteGrowthEnds: {
    isRepeatable: always,
    isReadBack: true,
    timeoutMs: 5_000,
    run: ({ controller }, request) =>
      controller.plan(false, (plan) => noteGrowthEnds(plan, request)).then(() => ({})),
  },
  changeTiers: {
    isRepeatable: always,
    isReadBack: true,
    timeoutMs: 5_000,
    run: ({ controller }, request) =>
      controller.plan(false, (plan) => changeTiers(plan, request)).then(() => ({})),
  },
  // A late repeat of these could undo a revocation, or the other way round.
  createAcls: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller }, { acls }) =>
      controller.plan(false, (plan, { config }) => ({
        results: createRequestedAcls(plan, acls, config.access?.mode),
      })),
  },
  deleteAcls: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller }, { filters }) =>
      controller.plan(false, (plan) => ({ results: deleteAcls(plan, filters) })),
  },
  alterUsers: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller }, { changes }) =>
      controller.plan(false, (plan) => ({ results: alterUsers(plan, changes) })),
  },
  alterQuotas: {
    isRepeatable: ({ validateOnly }) => validateOnly,
    isReadBack: true,
    run: ({ controller }, { changes, validateOnly }) =>
      controller.plan(validateOnly, (plan) => ({ results: alterQuotas(plan, changes) })),
  },
  noteBackup: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller }, request) =>
      controller.plan(false, (plan) => noteBackup(plan, request)).then(() => ({})),
  },
  beginRestore: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller }, request) =>
      controller.plan(false, (plan, context) => ({
        topicId: beginRestore(plan, request, context),
      })),
  },
  restoreMetadata: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller
        .plan(false, (plan) => restoreMetadata(plan, request), askedBy(caller, 'a restore'))
        .then(() => ({})),
  },
  finishRestore: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller }, request) =>
      controller.plan(false, (plan) => finishRestore(plan, request)).then(() => ({})),
  },
  changeStandby: {
    isRepeatable: always,
    isReadBack: true,
    run: ({ controller }, request) =>
      controller.plan(false, (plan, context) => ({
        changed: changeStandby(plan, request, context),
      })),
  },
  applyAccessFile: {
    isRepeatable: always,
    waitsForController: true,
    run: ({ controller }, request) =>
      controller.plan(false, (plan) => ({ isApplied: applyAccessFile(plan, request) })),
  },
  offerSettings: {
    isRepeatable: always,
    waitsForController: true,
    run: ({ controller }, { nodeId, settings }) =>
      controller.plan(
        false,
        (plan) => {
          takeControllerFile(plan, controller.files?.own ?? new Map());
          takeNodeFile(plan, new Map(settings.map(({ key, value = '' }) => [key, value])));
          return {};
        },
        `node ${nodeId} was started with this setting`,
      ),
  },
  currentPosition: {
    isRepeatable: always,
    waitsForController: true,
    run: ({ controller }) => controller.committedPosition(),
  },
  describeQuorum: {
    isRepeatable: always,
    run: ({ quorum }) => quorum.describeQuorum(),
    // Without a leader, the missing leader is exactly what the caller wants to see.
    withoutController: {
      afterMs: 5_000,
      respond: ({ quorum }) => ({ ...quorum.here, leaderId: null }),
    },
  },
  addVoter: {
    isRepeatable: never,
    run: ({ controller, quorum }, id) =>
      changeVoters(controller, quorum, id, () => quorum.addVoter(id)),
  },
  removeVoter: {
    isRepeatable: never,
    run: ({ controller, quorum }, id, force) => removeVoter(controller, quorum, id, force),
  },
  transferLeadership: {
    // If the response was lost, the node leads already, and the repetition succeeds.
    isRepeatable: always,
    isReadBack: true,
    run: ({ quorum }, to) => quorum.transferLeadership(to),
  },
};

/** Maps every operation to a value under the same name. */
export const mapOperations = <Mapped extends { readonly [Name in OperationName]: unknown }>(
  map: (name: OperationName, operation: Operation<readonly unknown[], unknown>) => unknown,
): Mapped =>
  Object.fromEntries(
    Object.entries(operations).map(([name, operation]) => [
      name,
      map(name as OperationName, operation),
    ]),
  ) as Mapped;
