import { askedBy, type Caller } from '../../base/model/caller.ts';
import { applyAccessFile } from '../../core/controller/access/access-file.ts';
import { createRequestedAcls, deleteAcls } from '../../core/controller/access/acls.ts';
import { alterQuotas } from '../../core/controller/access/quotas.ts';
import { alterUsers } from '../../core/controller/access/users.ts';
import type {
  ArgumentsOf,
  Operation,
  OperationName,
  ResultOf,
} from '../../core/controller/api/controller-api.ts';
import { allocateProducerIds } from '../../core/controller/brokers/allocate-producer-ids.ts';
import {
  changeVoters,
  giveUpNode,
  registerNode,
  removeNode,
  removeVoter,
} from '../../core/controller/brokers/node-replacement.ts';
import type { ChangePlan, DecisionContext } from '../../core/controller/change-plan.ts';
import { changeIsr } from '../../core/controller/partitions/change-isr.ts';
import {
  type ElectionRequest,
  electLeaders,
} from '../../core/controller/partitions/elect-leaders.ts';
import { handOver } from '../../core/controller/partitions/hand-over.ts';
import { reassignPartitions } from '../../core/controller/partitions/reassign-partitions.ts';
import { recreatePartition } from '../../core/controller/partitions/recreate-partition.ts';
import { alterBrokerConfigs } from '../../core/controller/settings/alter-broker-configs.ts';
import { alterGroupConfigs } from '../../core/controller/settings/alter-group-configs.ts';
import { upgradeCluster } from '../../core/controller/settings/feature-levels.ts';
import { takeControllerFile, takeNodeFile } from '../../core/controller/settings/node-files.ts';
import {
  alterTopicConfigs,
  createPartitions,
  deleteTopics,
} from '../../core/controller/topics/change-topics.ts';
import { createTopics } from '../../core/controller/topics/create-topics.ts';
import { purgeTopics, undeleteTopic } from '../../core/controller/topics/deleted-topics.ts';
import { noteGrowthEnds } from '../../core/controller/topics/growths.ts';
import {
  beginRestore,
  finishRestore,
  noteBackup,
  restoreMetadata,
} from '../../features/backup/controller/restore.ts';
import { changeStandby } from '../../features/backup/controller/standby.ts';
import { alterQueue } from '../../features/queues/controller/alter-queue.ts';
import { createQueue, deleteQueue, resetQueue } from '../../features/queues/controller/queues.ts';
import { noteSettledLetters } from '../../features/queues/controller/settle-dead-letters.ts';
import { changeShareGroup } from '../../features/queues/controller/share-groups.ts';
import { changeTiers } from '../../features/tiers/controller/tiers.ts';

function electionText({ isUnclean, withoutWitness }: ElectionRequest): string {
  if (withoutWitness) return 'going on without a witness';
  return isUnclean ? 'an unclean election' : 'the preferred leaders';
}

const always = (): boolean => true;
const never = (): boolean => false;
const ifOnlyChecked = (_: unknown, validateOnly = false): boolean => validateOnly;

type Decide<Request, Result> = (
  plan: ChangePlan,
  request: Request,
  context: DecisionContext,
) => Result;

/** A change that one plan decides, and that the caller may read back. */
const planned = <Request, Result>(
  isRepeatable: () => boolean,
  decide: Decide<Request, Result>,
): Operation<[Request], Result> => ({
  isRepeatable,
  isReadBack: true,
  run: ({ controller }, request) =>
    controller.plan(false, (plan, context) => decide(plan, request, context)),
});

/** Like `planned`, for a repeatable change whose response is empty. */
const noted = <Request>(
  decide: Decide<Request, void>,
): Operation<[Request], Record<string, never>> => ({
  isRepeatable: always,
  isReadBack: true,
  run: ({ controller }, request) =>
    controller.plan(false, (plan, context) => decide(plan, request, context)).then(() => ({})),
});

/** A user's change of several topics, groups or brokers, which may also be only checked. */
const checkable = <Request, Result>(
  decide: Decide<Request, Result>,
): Operation<[Request, boolean], Result> => ({
  isRepeatable: ifOnlyChecked,
  isReadBack: true,
  run: ({ controller, caller }, request, validateOnly = false) =>
    controller.plan(
      validateOnly,
      (plan, context) => decide(plan, request, context),
      askedBy(caller),
    ),
});

/** A user's change of a queue. Its request says whether it is only checked. */
const queueChange = <Request extends { readonly validateOnly: boolean }, Result>(
  decide: (plan: ChangePlan, request: Request, context: DecisionContext, caller: Caller) => Result,
  what?: string,
): Operation<[Request], Result> => ({
  isRepeatable: always,
  isReadBack: true,
  run: ({ controller, caller }, request) =>
    controller.plan(
      request.validateOnly,
      (plan, context) => decide(plan, request, context, caller),
      askedBy(caller, what),
    ),
});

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
  undeleteTopic: planned(never, undeleteTopic),
  purgeTopics: planned(never, purgeTopics),
  createPartitions: checkable(createPartitions),
  alterTopicConfigs: checkable((plan, changes, { configRules }) =>
    alterTopicConfigs(plan, changes, configRules),
  ),
  alterGroupConfigs: checkable(alterGroupConfigs),
  alterBrokerConfigs: checkable(alterBrokerConfigs),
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
  createQueue: queueChange(createQueue, 'a queue'),
  alterQueue: queueChange(alterQueue, 'a change of a queue'),
  resetQueue: queueChange(resetQueue),
  deleteQueue: planned(never, (plan, { name }) => deleteQueue(plan, name)),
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
  noteGrowthEnds: { ...noted(noteGrowthEnds), timeoutMs: 5_000 },
  changeTiers: { ...noted(changeTiers), timeoutMs: 5_000 },
  // A late repeat of these could undo a revocation, or the other way round.
  createAcls: planned(never, (plan, { acls }, { config }) => ({
    results: createRequestedAcls(plan, acls, config.access?.mode),
  })),
  deleteAcls: planned(never, (plan, { filters }) => ({ results: deleteAcls(plan, filters) })),
  alterUsers: planned(never, (plan, { changes }) => ({ results: alterUsers(plan, changes) })),
  alterQuotas: {
    isRepeatable: ({ validateOnly }) => validateOnly,
    isReadBack: true,
    run: ({ controller }, { changes, validateOnly }) =>
      controller.plan(validateOnly, (plan) => ({ results: alterQuotas(plan, changes) })),
  },
  noteBackup: noted(noteBackup),
  beginRestore: planned(always, (plan, request, context) => ({
    topicId: beginRestore(plan, request, context),
  })),
  restoreMetadata: {
    isRepeatable: never,
    isReadBack: true,
    run: ({ controller, caller }, request) =>
      controller
        .plan(false, (plan) => restoreMetadata(plan, request), askedBy(caller, 'a restore'))
        .then(() => ({})),
  },
  finishRestore: noted(finishRestore),
  changeStandby: planned(always, (plan, request, context) => ({
    changed: changeStandby(plan, request, context),
  })),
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
