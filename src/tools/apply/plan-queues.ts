import { mistake } from '../../base/config/yaml-value.ts';
import { covers, unionOf } from '../../base/model/queue-filter.ts';
import { filterOf, jobFilterOf } from '../../client/admin/queue-spec.ts';
import type { JobFilter, QueueSettings } from '../../client/api/admin-queues.ts';
import { deadLettersOf } from '../../core/metadata/queues.ts';
import { faultOf } from '../../features/queues/controller/queue-settings.ts';
import {
  type ClusterState,
  type DeclaredQueue,
  type DeclaredTopic,
  resolveQueue,
} from './resources.ts';
import { addedTopics, differences, type Step } from './steps.ts';

export interface PlannedQueue extends DeclaredQueue {
  readonly before: QueueSettings | undefined;
  readonly after: QueueSettings;
  /** What it keeps, although the file does not have it. */
  readonly notes: readonly string[];
}

/** A queue remembers the name of a deleted topic, but no call can declare that. */
export function withinTopics(
  queue: QueueSettings,
  keeps: (topic: string) => boolean,
): QueueSettings {
  const priorities = Object.entries(queue.priorities).filter(([topic]) => keeps(topic));
  return {
    ...queue,
    topics: queue.topics.filter(keeps).sort(),
    priorities: Object.fromEntries(priorities),
  };
}

export function planQueue(
  queue: DeclaredQueue,
  state: ClusterState,
  mayRemove: boolean,
): PlannedQueue {
  const { name, spec: given } = queue;
  const known = state.queues.get(name);
  if (known === undefined)
    return { ...queue, before: undefined, after: resolveQueue(name, given), notes: [] };
  const before = withinTopics(known, (topic) => state.topics.has(topic));
  const kept = withinTopics(before, (topic) => !mayRemove && !given.topics.includes(topic));
  const filter = mayRemove ? undefined : widerFilter(queue, before);
  const spec = {
    ...given,
    ...(filter && { filter }),
    topics: [...given.topics, ...kept.topics],
    priorities: { ...given.priorities, ...kept.priorities },
    deadLetters: given.deadLetters ?? before.deadLetters,
  };
  const after = { ...resolveQueue(name, spec), paused: before.paused };
  const notes = kept.topics.map(
    (topic) =>
      `queue ${name} goes on reading ${topic}: only --prune removes a topic, from a queue within the prefixes`,
  );
  if (filter) notes.push(`queue ${name} keeps a wider filter: ${NARROWING_RULE}`);
  return { ...queue, spec, before, after, notes };
}

const NARROWING_RULE = 'only --prune narrows a filter, of a queue within the prefixes';

/** The declared filter plus the jobs that it would drop, as in a rollback. Undefined if it drops none. */
function widerFilter(
  { at, name, spec }: DeclaredQueue,
  before: QueueSettings,
): JobFilter | undefined {
  const current = filterOf(before.filter);
  const declared = filterOf(spec.filter ?? {});
  if (covers(declared, current)) return undefined;
  const union = unionOf(current, declared);
  if (union && !faultOf(union)) return jobFilterOf(union);
  throw mistake(
    at,
    `queue ${name} cannot combine this filter with its current one, ${JSON.stringify(before.filter)}; ${NARROWING_RULE}`,
  );
}

/**
 * Puts a queue that reads dead letters after the one that creates them. It checks the references
 * itself, as the controller cannot validate a queue whose topics do not exist yet.
 */
export function queueSteps(
  queues: readonly PlannedQueue[],
  declared: ReadonlyMap<string, DeclaredTopic>,
  state: ClusterState,
): Step[] {
  const owners = new Map(
    Array.from(state.queues.values(), (each) => [each.deadLetters, each.name]),
  );
  for (const queue of queues) {
    const { deadLetters } = queue.after;
    const problem = deadLetterProblem(queue, owners.get(deadLetters), declared, state);
    if (problem)
      throw mistake(
        queue.at,
        `queue ${queue.name} cannot put its dead letters into ${deadLetters}, which ${problem}`,
      );
    owners.set(deadLetters, queue.name);
  }
  const ofQueues = new Set(queues.map(({ after }) => after.deadLetters));
  const present = new Set([
    ...state.topics.keys(),
    ...[...declared.keys()].filter((name) => !ofQueues.has(name)),
  ]);
  // Also where the topic exists: once a queue reads it, no other may choose it for dead letters.
  for (const queue of queues)
    if (choosesDeadLetters(queue)) present.delete(queue.after.deadLetters);
  const missingOf = ({ after }: PlannedQueue) => after.topics.find((topic) => !present.has(topic));
  const steps: Step[] = [];
  for (let left = queues; left.length > 0;) {
    const { ready = [], later = [] } = Object.groupBy(left, (each) =>
      missingOf(each) ? 'later' : 'ready',
    );
    if (ready.length === 0) {
      const stuck = later.find((each) => !ofQueues.has(missingOf(each)!)) ?? later[0]!;
      const why = ofQueues.has(missingOf(stuck)!)
        ? "but queues cannot read each other's dead letters in a circle"
        : 'which does not exist; declare it, or create it first';
      throw mistake(stuck.at, `queue ${stuck.name} reads ${missingOf(stuck)}, ${why}`);
    }
    for (const { at, name, spec, before, after } of ready) {
      if (before === undefined) steps.push({ action: 'create-queue', at, name, spec, after });
      else if (differences(before, after).length > 0 || !present.has(after.deadLetters))
        steps.push({ action: 'change-queue', at, name, spec, before, after });
      present.add(after.deadLetters);
    }
    left = later;
  }
  return steps;
}

const choosesDeadLetters = ({ name, before, after }: PlannedQueue): boolean =>
  ![before?.deadLetters, deadLettersOf(name)].includes(after.deadLetters);

function deadLetterProblem(
  queue: PlannedQueue,
  owner: string | undefined,
  declared: ReadonlyMap<string, DeclaredTopic>,
  state: ClusterState,
): string | false {
  const { name, before, after } = queue;
  const { deadLetters, topics } = after;
  const { type = 'topic', configs } =
    declared.get(deadLetters) ?? state.topics.get(deadLetters) ?? {};
  if (owner !== undefined && owner !== name) return `has those of queue ${owner}`;
  if (topics.includes(deadLetters)) return 'it reads';
  // Where topics are added, the old ones leave only after the other changes.
  if (before?.topics.includes(deadLetters) && addedTopics({ before, after }).length > 0)
    return 'it still reads; change its topics first, and its dead letters in another run';
  if (type !== 'topic') return `is a ${type}`;
  if (configs?.get('cleanup.policy')?.includes('compact')) return 'is compacted';
  if (configs?.get('remote.storage.enable') === 'true') return 'has tiered storage';
  return (
    choosesDeadLetters(queue) &&
    [...state.queues.values()].some(
      (other) => other.name !== name && other.topics.includes(deadLetters),
    ) &&
    'has the jobs of another queue'
  );
}
