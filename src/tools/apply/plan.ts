import { mistake } from '../../base/config/yaml-value.ts';
import { snapshotTableOf } from '../../base/model/snapshot-table.ts';
import type { QueueSettings } from '../../client/api/admin-queues.ts';
import { collisionKey, collisionText } from '../../core/metadata/image.ts';
import { deadLettersOf, redriveTopicOf } from '../../core/metadata/queues.ts';
import { planAcls } from './plan-acls.ts';
import { type PlannedQueue, planQueue, queueSteps } from './plan-queues.ts';
import { NEW_DEAD_LETTERS, planTopic, withSnapshotTables } from './plan-topics.ts';
import {
  type ClusterState,
  type Declarations,
  type DeclaredTopic,
  type ExistingTopic,
  quotaName,
  RATES,
  runningCopyOf,
  type Scope,
  scopeOf,
} from './resources.ts';
import type { Step } from './steps.ts';

export interface Plan {
  /** In the order in which they must run. */
  readonly steps: readonly Step[];
  /** What stays although the file does not have it, and why. */
  readonly notes: readonly string[];
}

/**
 * The changes that make a cluster match a file. Pure.
 *
 * @throws Error INVALID_ARGUMENT with the line, if no change can
 */
export function planChanges(file: Declarations, state: ClusterState, prune: boolean): Plan {
  if (prune && file.prefixes.length === 0)
    throw mistake(
      file.at,
      '--prune removes only within the prefixes of the file; add a line such as "prefixes: [shop.]"',
    );
  const pruned = scopeOf(prune ? file.prefixes : []);
  const declared = withSnapshotTables(file.topics, state);
  const queues = file.queues.map((queue) => planQueue(queue, state, pruned.name(queue.name)));
  checkCollisions(declared, queues, state);
  // A queue creates its dead-letter topic, which then has all defaults of that kind.
  const deadLetters = new Set(queues.map(({ after }) => after.deadLetters));
  const {
    topic = [],
    table = [],
    store = [],
    ofQueues = [],
  } = Object.groupBy(declared.values(), ({ name, type }) =>
    deadLetters.has(name) && !state.topics.has(name) ? 'ofQueues' : type,
  );
  const remaining = new Map([...state.queues].filter(([name]) => !pruned.name(name)));
  for (const { name, after } of queues) remaining.set(name, after);
  const topics = pruneTopics(state, pruned, declared, [...remaining.values()]);
  const acls = planAcls(file, state, pruned);
  return {
    steps: [
      ...acls.first,
      // The controller gives a store that is created again a snapshot table, unless it has one.
      ...[...topic, ...table, ...store].flatMap((each) =>
        planTopic(each, state.topics.get(each.name)),
      ),
      ...queueSteps(queues, declared, state),
      ...ofQueues.flatMap((each) => planTopic(each, NEW_DEAD_LETTERS)),
      ...[...state.queues.keys()]
        .filter((name) => !remaining.has(name))
        .map((name): Step => ({ action: 'delete-queue', name })),
      ...topics.steps,
      // Last, as these may limit the caller.
      ...planQuotas(file, state, pruned),
      ...acls.last,
    ],
    notes: [...queues.flatMap(({ notes }) => notes), ...topics.notes, ...acls.notes],
  };
}

/** The controller validates each step by itself, and so cannot see that two new names collide. */
function checkCollisions(
  declared: ReadonlyMap<string, DeclaredTopic>,
  queues: readonly PlannedQueue[],
  state: ClusterState,
): void {
  const names = new Map(Array.from(state.topics.keys(), (name) => [collisionKey(name), name]));
  for (const { name } of state.queues.values())
    names.set(collisionKey(redriveTopicOf(name)), redriveTopicOf(name));
  const ofQueues = queues.flatMap(({ at, name, after }) => [
    { at, name: after.deadLetters },
    { at, name: redriveTopicOf(name) },
  ]);
  for (const { at, name } of [...declared.values(), ...ofQueues]) {
    const other = names.get(collisionKey(name)) ?? name;
    if (other !== name) throw mistake(at, collisionText(name, other));
    names.set(collisionKey(name), name);
  }
}

function pruneTopics(
  state: ClusterState,
  pruned: Scope,
  declared: ReadonlyMap<string, DeclaredTopic>,
  queues: readonly QueueSettings[],
): Plan {
  const users = new Map(
    queues.flatMap(({ name, topics, deadLetters }) =>
      [...topics, deadLetters].map((topic) => [topic, name]),
    ),
  );
  const whyKept = ({ name, type, configs, isFilling }: ExistingTopic): string | undefined => {
    const user = users.get(name) ?? state.hiddenReaders.get(name);
    if (user !== undefined) return `queue ${user} uses it`;
    if (configs === undefined) return 'you may not read its settings';
    if (configs.get('deletion.protection') === 'true') return 'it has deletion.protection';
    if (isFilling || runningCopyOf(state, name)) return 'it is being restored or copied';
    const table = snapshotTableOf(name);
    if (type === 'store' && (declared.has(table) || users.has(table)))
      return `${table} is in use, and would go with it`;
    return state.whyDeletionIsFinal && `nobody could undelete it, as ${state.whyDeletionIsFinal}`;
  };
  const steps: Step[] = [];
  const notes: string[] = [];
  for (const topic of state.topics.values()) {
    const { name, type } = topic;
    if (!pruned.name(name) || declared.has(name) || isDependent(topic)) continue;
    const reason = whyKept(topic);
    if (reason === undefined) steps.push({ action: 'delete-topic', name, type });
    else notes.push(`${type} ${name} stays: ${reason}`);
  }
  return { steps, notes };
}

/** Only the name tells of the dead letters of a queue that was deleted at metadata.version 5. */
const isDependent = ({ name, type, hasDeadLetters }: ExistingTopic): boolean =>
  hasDeadLetters || name.endsWith(type === 'table' ? snapshotTableOf('') : deadLettersOf(''));

function planQuotas({ quotas }: Declarations, state: ClusterState, pruned: Scope): Step[] {
  if (quotas === undefined) return [];
  const left = new Map(state.quotas.map((quota) => [quotaName(quota), quota]));
  const steps: Step[] = [];
  for (const { at, quota } of quotas) {
    const name = quotaName(quota);
    const before = left.get(name);
    left.delete(name);
    if (RATES.some((key) => before?.[key] !== quota[key]))
      steps.push({ action: 'set-quota', at, name, quota, before });
  }
  for (const [name, before] of left) {
    const { user, clientId, ip } = before;
    if (pruned.quota(before))
      steps.push({ action: 'delete-quota', name, quota: { user, clientId, ip }, before });
  }
  return steps;
}
