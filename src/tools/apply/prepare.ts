import { type Acl, aclText, EVERY_USER } from '../../base/model/acl.ts';
import { lossOfHold } from '../../base/model/confirmation.ts';
import { nameList } from '../../base/model/name-list.ts';
import { counted } from '../../base/model/quantities.ts';
import { describesAll } from '../../client/admin/describes-all.ts';
import type { QueueSettings } from '../../client/api/admin-queues.ts';
import { VarveError } from '../../client/errors.ts';
import { deniesSuperUser } from '../../core/access/wording.ts';
import { type Asking, deletionImpacts, queueDeletionImpacts } from '../operations/assess-impact.ts';
import type { Impact } from '../operations/impact.ts';
import { impactsOfAlteringQueue, impactsOfLiftingLimits } from '../operations/queue-settings.ts';
import { isSuperUser } from '../operations/super-users.ts';
import { adviceOn, planTopicSteps, succeeded, type TopicStep } from '../operations/topic-plan.ts';
import { checkRights } from './check-rights.ts';
import { ignoringDone } from './concurrent-runs.ts';
import { lockedOutWorkers } from './locked-out-workers.ts';
import { lostRights } from './lost-rights.ts';
import { movedJobs } from './moved-jobs.ts';
import { type Plan, planChanges } from './plan.ts';
import { readCluster } from './read-cluster.ts';
import { type ClusterState, type Declarations, runningCopyOf } from './resources.ts';
import { overrides, send, withLine } from './run-step.ts';
import { addedTopics, isOfTopic, type QueueChange, removedTopics, type Step } from './steps.ts';

export interface PreparedPlan extends Plan {
  /** What the steps would delete or weaken. */
  readonly warnings: readonly string[];
  /** Makes one change, and returns notes on it. If it fails, the next run plans it again. */
  run(step: Step): Promise<string[]>;
}

/** Plans, lets the cluster validate the steps, and assesses their impact. It changes nothing. */
export async function prepare(
  asking: Asking,
  file: Declarations,
  prune: boolean,
): Promise<PreparedPlan> {
  const wants = { acls: file.acls !== undefined, quotas: file.quotas !== undefined };
  const unlessDone = ignoringDone(async () =>
    planChanges(file, await readCluster(asking, wants), prune),
  );
  const attempt = <T>(step: Step, work: Promise<T>) => unlessDone(step, withLine(step, work));
  const state = await readCluster(asking, wants);
  const plan = planChanges(file, state, prune);
  await checkRights(asking.admin, plan.steps, state.caller, callOf(asking));
  const warnings = [lockedOutWorkers, lostRights, movedJobs].flatMap((check) =>
    check(plan.steps, state, file),
  );
  // A plan with warnings runs only when they are accepted, which confirms these steps.
  const warned = new Set<Step>();
  for (const step of plan.steps) {
    const texts = (await attempt(step, assess(asking, step, state))) ?? [];
    if (texts.length > 0) warned.add(step);
    warnings.push(...texts);
  }
  for (const check of [unknownReaders, endedHolds]) warnings.push(...(await check(asking, plan)));
  return {
    ...plan,
    warnings: [...new Set(warnings)],
    async run(step) {
      await attempt(step, send(asking.admin, step, callOf(asking), warned.has(step)));
      if (step.action !== 'create-topic') return [];
      return textsOf(await adviceOn(asking, step.name, step.set));
    },
  };
}

const callOf = ({ signal }: Asking) => ({ ...(signal && { signal }) });
const textsOf = (impacts: readonly Impact[]): string[] => impacts.map(({ text }) => text);

async function assess(asking: Asking, step: Step, state: ClusterState): Promise<string[]> {
  const { topics } = state;
  const { name } = step;
  if (isOfTopic(step)) {
    // A dead-letter topic that its queue has yet to create can only be validated as a new one.
    const isNew = step.action !== 'create-topic' && !topics.has(name);
    const { impacts } = await planTopicSteps(asking, [isNew ? asCreation(step) : step]);
    return isNew ? [] : textsOf(impacts);
  }
  switch (step.action) {
    case 'delete-topic':
      return [
        ...textsOf(await deletionImpacts(asking, [name], false)),
        ...(step.type === 'store' ? [] : await prunedRecords(asking, name, state)),
      ];
    case 'create-queue':
      if (
        step.spec.topics.every((topic) => topics.has(topic)) &&
        !topics.has(step.after.deadLetters)
      )
        await send(asking.admin, step, { ...callOf(asking), validateOnly: true });
      return step.spec.from === undefined ? await oldRecords(asking, step.after, state) : [];
    case 'change-queue':
      return [
        ...(await assessQueue(asking, step, state)),
        ...(await addedCopies(asking, step, state)),
        ...(await skippedRecords(asking, step, state)),
      ];
    case 'delete-queue':
      return [
        ...textsOf(await queueDeletionImpacts(asking, name)),
        `deleting queue ${name} ends its workers, and a queue that replaces it may run the finished jobs again`,
      ];
    case 'create-acl':
      return step.acl.permission === 'deny' ? await assessDenial(asking, step.acl) : [];
    case 'delete-acl':
      return step.acl.permission === 'deny' ? [`this lifts a denial: ${aclText(step.acl)}`] : [];
    case 'set-quota':
    case 'delete-quota':
      return [];
  }
}

const asCreation = (step: TopicStep): TopicStep => ({
  action: 'create-topic',
  name: step.name,
  set: 'set' in step ? step.set : {},
  partitionCount: step.action === 'add-partitions' ? step.to : undefined,
  replicationFactor: step.action === 'change-replicas' ? step.to : undefined,
});

async function assessDenial(asking: Asking, acl: Acl): Promise<string[]> {
  if (await isSuperUser(asking.admin, acl.principal, callOf(asking)))
    throw new VarveError('INVALID_REQUEST', deniesSuperUser(acl.principal));
  return acl.principal === EVERY_USER
    ? [`this denial also applies to you, unless you are a super user: ${aclText(acl)}`]
    : [];
}

async function assessQueue(
  asking: Asking,
  step: QueueChange,
  state: ClusterState,
): Promise<string[]> {
  const { name, before, after } = step;
  const { altered, partitions } = await asking.admin.describeQueue(name, callOf(asking));
  for (const topic of removedTopics(step)) {
    const copy = runningCopyOf(state, topic);
    if (copy !== undefined)
      throw new VarveError(
        'POLICY_VIOLATION',
        `${topic} is being copied to ${copy}; finish the copy first, or leave out --prune`,
      );
    const count = partitions
      .filter((each) => each.topic === topic)
      .reduce((sum, each) => sum + each.waiting + each.running + each.retrying + each.dying, 0);
    if (count > 0)
      throw new VarveError(
        'POLICY_VIOLATION',
        `it has ${counted(count, 'unfinished job')} in ${topic}; keep that topic in the file until they are finished`,
      );
  }
  return [
    ...textsOf([
      ...impactsOfAlteringQueue(before, after),
      ...impactsOfLiftingLimits(before, after),
    ]),
    ...(step.spec.attempts === undefined && after.attempts < before.attempts
      ? [
          `the file omits \`attempts\`, so jobs become dead letters after ${after.attempts} attempts instead of ${before.attempts}`,
        ]
      : []),
    ...removedTopics(step)
      .map((topic) => state.topics.get(topic)!)
      .filter(({ isClosed }) => !isClosed)
      .map(
        ({ name: topic, type }) =>
          `${topic} can still be written, and its new records will not become jobs${type === 'store' ? '. To move a store, run "varve events copy" before --prune' : ''}`,
      ),
    ...Object.keys(overrides(step, altered))
      .filter((key) => key !== 'deadLetters')
      .map((key) => `this overrides the ${key} that an operator has set with "varve queue alter"`),
  ].map((text) => `queue ${name}: ${text}`);
}

async function countRecords(
  asking: Asking,
  topics: readonly string[],
  state: ClusterState,
): Promise<number> {
  const queries = topics.flatMap((topic) =>
    Array.from({ length: state.topics.get(topic)?.partitionCount ?? 0 }, (_, partition) => ({
      topic,
      partition,
      at: 'latest' as const,
      countFrom: 0,
    })),
  );
  if (queries.length === 0) return 0;
  const ends = succeeded(await asking.admin.listOffsets(queries, callOf(asking)));
  return ends.reduce((sum, { offset, recordCount = offset }) => sum + recordCount, 0);
}

/** Unlike "varve topic delete", a file deletes by leaving a name out, which may be a slip. */
async function prunedRecords(asking: Asking, name: string, state: ClusterState): Promise<string[]> {
  const count = await countRecords(asking, [name], state);
  if (count === 0) return [];
  return [
    `${name} has up to ${counted(count, 'record')}, and programs that still use it will fail`,
  ];
}

/** A `from` that was meant for the queue's creation stays in the file. */
async function skippedRecords(
  asking: Asking,
  step: QueueChange,
  state: ClusterState,
): Promise<string[]> {
  if (step.spec.from !== 'latest') return [];
  // In a copy of one of its stores, the queue continues after the copied events.
  const read = step.before.topics.flatMap((name) => state.topics.get(name)?.topicId ?? []);
  const topics = addedTopics(step).filter(
    (name) => !read.includes(state.topics.get(name)?.copySource ?? ''),
  );
  const count = await countRecords(asking, topics, state);
  if (count === 0) return [];
  return [
    `queue ${step.name}: "from: latest" skips the ${counted(count, 'record')} already in ${nameList(topics)}. Remove it if they are jobs`,
  ];
}

/** An earlier run may have deleted the queue that did this work, and nothing remembers that. */
async function oldRecords(
  asking: Asking,
  { name, topics }: QueueSettings,
  state: ClusterState,
): Promise<string[]> {
  const count = await countRecords(asking, topics, state);
  if (count === 0) return [];
  return [
    `the new queue ${name} begins with the ${counted(count, 'record')} already in its topics, so if it replaces another queue, finished jobs run again. Confirm with --yes, or give it "from: earliest" or "from: latest" for this run only, as that also counts for topics added later`,
  ];
}

/** Only the controller knows where a queue would begin in the copy of a store. */
async function addedCopies(
  asking: Asking,
  step: QueueChange,
  { topics }: ClusterState,
): Promise<string[]> {
  const stores = addedTopics(step).filter((topic) => topics.get(topic)?.type === 'store');
  if (stores.length === 0) return [];
  // With the current settings, every warning is about these stores.
  const { name, ...current } = step.before;
  const { from } = step.spec;
  const warnings: string[] = [];
  await asking.admin.createQueue(
    name,
    { ...current, topics: [...current.topics, ...stores], ...(from && { from }), force: true },
    { ...callOf(asking), validateOnly: true, onWarning: (text) => warnings.push(text) },
  );
  return warnings;
}

/** A queue that holds no retention is invisible to a caller who may not describe it. */
async function unknownReaders(asking: Asking, { steps }: Plan): Promise<string[]> {
  const deleted = steps.flatMap(({ action, name }) => (action === 'delete-topic' ? name : []));
  if (deleted.length === 0 || (await describesAll(asking.admin, 'group', callOf(asking))))
    return [];
  return [
    `queues that you cannot see may read ${nameList(deleted)}; checking that needs Describe on all groups`,
  ];
}

async function endedHolds(asking: Asking, { steps }: Plan): Promise<string[]> {
  const aclsOf = (action: Step['action']) =>
    steps.flatMap((step) =>
      step.action === action && 'acl' in step && ['All', 'Read'].includes(step.acl.operation)
        ? step.acl
        : [],
    );
  const endedBy = { createdAcls: aclsOf('create-acl'), deletedAcls: aclsOf('delete-acl') };
  if (
    endedBy.deletedAcls.length === 0 &&
    endedBy.createdAcls.every(({ permission }) => permission === 'allow')
  )
    return [];
  const holds = await asking.admin.listRetentionHolds({ ...callOf(asking), endedBy });
  return holds
    .filter(
      ({ queue }) => !steps.some(({ action, name }) => action === 'delete-queue' && name === queue),
    )
    .map(lossOfHold);
}
