import { type Acl, EVERY_USER, type Resource, WILDCARD } from '../../base/model/acl.ts';
import { nameList } from '../../base/model/name-list.ts';
import { aclsAfter } from './plan-acls.ts';
import type { ClusterState } from './resources.ts';
import { addedTopics, type Step } from './steps.ts';

/**
 * Warns of users who can work on a queue, but could not read a topic that the steps add to it.
 * Their workers would end, and a rollback without --prune keeps the topic.
 */
export function lockedOutWorkers(steps: readonly Step[], { acls: before }: ClusterState): string[] {
  const after = aclsAfter(steps, before);
  return steps.flatMap((step) => {
    if (step.action !== 'change-queue') return [];
    const users = new Set(readAcls(before, 'group', step.name).map(({ principal }) => principal));
    return [...users].flatMap((user) => {
      const isWorker =
        mayRead(after, user, 'group', step.name) &&
        step.before.topics.every((topic) => mayRead(before, user, 'topic', topic));
      const unreadable = addedTopics(step).filter((topic) => !mayRead(after, user, 'topic', topic));
      return isWorker && unreadable.length > 0
        ? `queue ${step.name}: ${user} may not read ${nameList(unreadable)}, so its workers end if rights are enforced. Grant that under acls`
        : [];
    });
  });
}

const readAcls = (acls: readonly Acl[], resource: Resource, name: string): Acl[] =>
  acls.filter(
    (acl) =>
      acl.resource === resource &&
      ['All', 'Read'].includes(acl.operation) &&
      (acl.pattern === 'literal' ? [WILDCARD, name].includes(acl.name) : name.startsWith(acl.name)),
  );

/** From some host, as a plan does not know where workers run. */
function mayRead(acls: readonly Acl[], user: string, resource: Resource, name: string): boolean {
  const own = readAcls(acls, resource, name).filter(({ principal }) =>
    [EVERY_USER, user].includes(principal),
  );
  return (
    own.some(({ permission }) => permission === 'allow') &&
    !own.some(({ permission, host }) => permission === 'deny' && host === WILDCARD)
  );
}
