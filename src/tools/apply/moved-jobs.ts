import { sourcesAmong } from '../../base/model/cutover.ts';
import { nameList } from '../../base/model/name-list.ts';
import { covers } from '../../base/model/queue-filter.ts';
import { filterOf } from '../../client/admin/queue-spec.ts';
import type { QueueSettings } from '../../client/api/admin-queues.ts';
import { type ClusterState, type Declarations, scopeOf } from './resources.ts';
import { addedTopics, type Step } from './steps.ts';

/**
 * Warns if a queue gets a topic whose jobs the file takes from another queue, as in a rename or a
 * split. Progress belongs to a queue's name, so it does not move with the jobs.
 */
export function movedJobs(
  steps: readonly Step[],
  state: ClusterState,
  file: Declarations,
): string[] {
  const specs = new Map(file.queues.map(({ name, spec }) => [name, spec]));
  const owned = scopeOf(file.prefixes);
  const givesUp = ({ name, filter }: QueueSettings, topic: string): boolean => {
    const spec = specs.get(name);
    // Without prefixes, any queue may have been in the previous version of the file.
    if (spec === undefined) return file.prefixes.length === 0 || owned.name(name);
    return !spec.topics.includes(topic) || !covers(filterOf(spec.filter ?? {}), filterOf(filter));
  };
  const all = [...state.topics.values()];
  const sourceOf = (topic: string) =>
    sourcesAmong(all, state.topics.get(topic)?.copySource).map(({ name }) => name);
  return steps.flatMap((step) => {
    if (step.action !== 'create-queue' && step.action !== 'change-queue') return [];
    const added = step.action === 'create-queue' ? step.after.topics : addedTopics(step);
    // A copy has the events of its source, which only a queue that has read the source skips.
    const read = state.queues.get(step.name)?.topics ?? [];
    const gained = new Set([
      ...added,
      ...added.flatMap(sourceOf).filter((topic) => !read.includes(topic)),
    ]);
    return [...state.queues.values()].flatMap((old) => {
      const moved = old.topics.filter((topic) => gained.has(topic) && givesUp(old, topic));
      return moved.length > 0
        ? `queue ${step.name} does not continue where queue ${old.name} is in ${nameList(moved)}, so both may run the same jobs. If it is the same work, keep it in ${old.name}`
        : [];
    });
  });
}
