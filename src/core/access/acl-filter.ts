import {
  type Acl,
  type AclFilter,
  OPERATIONS,
  RESOURCES,
  type Resource,
  WILDCARD,
} from '../../base/model/acl.ts';
import type { PersistentMap } from '../../base/model/persistent-map.ts';
import { type Refusal, refuse } from '../../base/model/refusal.ts';
import { type AccessImage, allAcls, patternKey } from '../metadata/access.ts';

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

/** The ACLs that one page looks at. To find and encode them takes about 5 ms. */
const PAGE_ACLS = 1_000;

/**
 * A principal and a pattern's key, with a line break between them. Neither has a control character.
 */
type Place = string;

export const isPageToken = (text: string): boolean => /^.{1,2000}\n.{1,2000}$/s.test(text);

/** The ACLs that a filter has to look at, from a place on. Those of one place stay together. */
function* placesFor(
  { acls }: AccessImage,
  { principal, resource, pattern, name }: AclFilter,
  from?: Place,
): Generator<readonly [Place, readonly Acl[]]> {
  const [firstPrincipal, firstKey] = from?.split('\n') ?? [];
  const isExact = resource !== undefined && name !== undefined && (pattern ?? 'match') !== 'match';
  const only = isExact
    ? patternKey(resource as Resource, pattern as Acl['pattern'], name)
    : undefined;
  for (const [owner, { byPattern }] of entriesOf(acls, principal, firstPrincipal)) {
    // Without a principal all patterns count, so that a page ends also where few have this one.
    const key = principal === undefined ? undefined : only;
    for (const [each, siblings] of entriesOf(
      byPattern,
      key,
      owner === firstPrincipal ? firstKey : undefined,
    ))
      yield [`${owner}\n${each}`, siblings];
  }
}

function entriesOf<V>(
  map: PersistentMap<string, V>,
  only: string | undefined,
  first: string | undefined,
): Iterable<readonly [string, V]> {
  if (only === undefined) return map.entriesFrom(first);
  return map.has(only) ? [[only, map.get(only)!]] : [];
}

/** The ACLs that a filter has to look at. */
export const candidatesFor = (access: AccessImage, filter: AclFilter): Iterable<Acl> =>
  filter.principal === undefined
    ? allAcls(access)
    : [...placesFor(access, filter)].flatMap(([, siblings]) => siblings);

/**
 * One page of the ACLs that a filter selects. Any later state of the ACLs can give the next one.
 */
export function pageOf(
  access: AccessImage,
  filter: AclFilter,
  pageToken?: Place,
): { readonly acls: Acl[]; readonly nextPageToken?: Place } {
  const acls: Acl[] = [];
  let seen = 0;
  for (const [place, siblings] of placesFor(access, filter, pageToken)) {
    if (seen >= PAGE_ACLS) return { acls, nextPageToken: place };
    seen += siblings.length;
    acls.push(...siblings.filter((acl) => matches(filter, acl)));
  }
  return { acls };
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
