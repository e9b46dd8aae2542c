import { type Acl, EVERY_USER, WILDCARD } from '../../base/model/acl.ts';
import { nameList } from '../../base/model/name-list.ts';
import { aclsAfter, mayOverlap } from './plan-acls.ts';
import type { ClusterState } from './resources.ts';
import type { Step } from './steps.ts';

/** Warns of each user who loses a right, connected or not: a program may be restarting. */
export function lostRights(steps: readonly Step[], { acls }: ClusterState): string[] {
  const before = acls.filter(isGrant);
  const after = aclsAfter(steps, acls).filter(isGrant);
  const lost = steps.flatMap((step) => {
    if (step.action === 'delete-acl' && isGrant(step.acl))
      return after.some((grant) => includes(grant, step.acl)) ? [] : step.acl;
    // A denial to everybody has its own warning.
    if (step.action === 'create-acl' && !isGrant(step.acl) && step.acl.principal !== EVERY_USER)
      return before.some((grant) => mayOverlap(grant, step.acl)) ? step.acl : [];
    return [];
  });
  return [...Map.groupBy(lost, ({ principal }) => principal)].map(
    ([user, own]) =>
      `${user} loses rights on ${nameList([...new Set(own.map(resourceText))])}, so workers and other programs that still use them fail. Stop or redeploy those first`,
  );
}

const isGrant = ({ permission }: Acl): boolean => permission === 'allow';

const resourceText = ({ resource, name, pattern }: Acl): string =>
  `${resource} ${name}${pattern === 'literal' ? '' : WILDCARD}`;

const includes = (wide: Acl, narrow: Acl): boolean =>
  wide.resource === narrow.resource &&
  [EVERY_USER, narrow.principal].includes(wide.principal) &&
  [WILDCARD, narrow.host].includes(wide.host) &&
  ['All', narrow.operation].includes(wide.operation) &&
  (wide.pattern === 'literal'
    ? wide.name === WILDCARD || (narrow.pattern === 'literal' && wide.name === narrow.name)
    : narrow.name.startsWith(wide.name));
