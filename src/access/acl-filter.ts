import { type AccessImage, allAcls, patternKey } from '../metadata/access.ts';
import { type Acl, type AclFilter, OPERATIONS, RESOURCES, WILDCARD } from '../model/acl.ts';
import { type Refusal, refuse } from '../model/refusal.ts';

const CHOICES = {
  permission: ['allow', 'deny'],
  operation: OPERATIONS,
  resource: RESOURCES,
  pattern: ['literal', 'prefixed', 'match'],
} as const;

/** Refuses a word that no ACL can have. */
export function checkFilter(filter: AclFilter): Refusal | null {
  for (const [field, choices] of Object.entries<readonly string[]>(CHOICES)) {
    const value = filter[field as keyof typeof CHOICES];
    if (value === undefined || choices.includes(value)) continue;
    const detail = `${field} ${JSON.stringify(value.slice(0, 50))} is not one of ${choices.join(', ')}`;
    return refuse('INVALID_REQUEST', detail);
  }
  return null;
}

/** The ACLs that a filter has to look at. */
export function candidatesFor(access: AccessImage, filter: AclFilter): Iterable<Acl> {
  const { principal, resource, pattern, name } = filter;
  if (principal === undefined) return allAcls(access);
  const byPattern = access.acls.get(principal)?.byPattern;
  if (resource === undefined || name === undefined || pattern === undefined || pattern === 'match')
    return [...(byPattern?.values() ?? [])].flat();
  const key = patternKey(resource as Acl['resource'], pattern as Acl['pattern'], name);
  return byPattern?.get(key) ?? [];
}

/** As Kafka's `AclBindingFilter.matches`. */
export const matches = (filter: AclFilter, acl: Acl): boolean =>
  (filter.principal ?? acl.principal) === acl.principal &&
  (filter.host ?? acl.host) === acl.host &&
  (filter.permission ?? acl.permission) === acl.permission &&
  (filter.operation ?? acl.operation) === acl.operation &&
  (filter.resource ?? acl.resource) === acl.resource &&
  matchesName(filter, acl);

function matchesName({ pattern, name }: AclFilter, acl: Acl): boolean {
  if (pattern !== 'match')
    return (pattern ?? acl.pattern) === acl.pattern && (name ?? acl.name) === acl.name;
  if (name === undefined) return true;
  if (acl.pattern === 'prefixed') return name.startsWith(acl.name);
  return acl.name === name || acl.name === WILDCARD;
}
