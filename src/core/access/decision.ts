import {
  type Acl,
  EVERY_USER,
  type Operation,
  type Resource,
  type Right,
  WILDCARD,
} from '../../base/model/acl.ts';
import { canonicalAddress } from '../../base/model/hosts.ts';
import { type AccessImage, type PrincipalAcls, patternKey } from '../metadata/access.ts';
import { COORDINATOR_TOPICS } from '../metadata/image.ts';
import { queueOfRedriveTopic } from '../metadata/queues.ts';

/** Who asks, and from where. */
export interface Subject {
  readonly principal: string;
  readonly host: string;
}

/** An allowed operation on the right implies the one on the left. A denial implies nothing. */
const IMPLIED_BY: { readonly [operation in Operation]?: readonly Operation[] } = {
  Describe: ['Read', 'Write', 'Delete', 'Alter'],
  DescribeConfigs: ['AlterConfigs'],
};

/** The topic through which dead letters return is a part of its queue. */
const ON_QUEUE: { readonly [operation in Operation]?: Operation } = {
  Read: 'Read',
  Describe: 'Describe',
  Write: 'AlterConfigs',
  Create: 'AlterConfigs',
};

/** The right that ACLs must allow in place of this one. */
export function checkedRight(right: Right): Right {
  const queue = right.resource === 'topic' ? queueOfRedriveTopic(right.name) : undefined;
  const operation = queue === undefined ? undefined : ON_QUEUE[right.operation];
  return operation === undefined ? right : { operation, resource: 'group', name: queue! };
}

/**
 * The coordinators' topics hold the state of all teams, so no wildcard or prefix reads them, or
 * creates them with other settings.
 */
export const needsExactName = ({ operation, resource, name }: Right): boolean =>
  (operation === 'Read' || operation === 'Create') &&
  resource === 'topic' &&
  COORDINATOR_TOPICS.has(name);

/**
 * The ACL that decides about a right: one that denies it if there is one, or else one that allows
 * it. Without one the right is denied.
 */
export function decidingAcl(access: AccessImage, subject: Subject, asked: Right): Acl | undefined {
  const right = checkedRight(asked);
  const own = aclOn(access, subject, asked);
  return right === asked || own?.permission === 'deny' ? own : aclOn(access, subject, right);
}

function aclOn(access: AccessImage, subject: Subject, right: Right): Acl | undefined {
  const { operation, name } = right;
  let allowing: Acl | undefined;
  for (const principal of [subject.principal, EVERY_USER]) {
    const own = access.acls.get(principal);
    if (own === undefined) continue;
    for (const key of keysThatMatch(own, right)) {
      for (const acl of own.byPattern.get(key) ?? NONE) {
        if (!isFrom(acl, subject.host)) continue;
        if (acl.permission === 'deny' && names(acl, operation)) return acl;
        if (allows(acl, operation)) {
          const isExact = acl.pattern === 'literal' && acl.name === name;
          if (isExact || !needsExactName(right)) allowing ??= acl;
        }
      }
    }
  }
  return allowing;
}

const names = (acl: Acl, operation: Operation): boolean =>
  acl.operation === operation || acl.operation === 'All';

/** Whether this ACL by itself allows the operation. */
export const allows = (acl: Acl, operation: Operation): boolean =>
  acl.permission === 'allow' &&
  (names(acl, operation) || IMPLIED_BY[operation]?.includes(acl.operation) === true);

const NONE: readonly Acl[] = [];

export const isAllowed = (access: AccessImage, subject: Subject, right: Right): boolean =>
  decidingAcl(access, subject, right)?.permission === 'allow';

/**
 * Whether the operation is allowed on at least one resource of a kind, be it one that does not
 * exist.
 */
export function isAllowedOnAny(
  access: AccessImage,
  subject: Subject,
  operation: Operation,
  resource: Resource,
): boolean {
  for (const principal of [subject.principal, EVERY_USER])
    for (const acls of access.acls.get(principal)?.byPattern.values() ?? []) {
      const acl = acls.find((each) => each.resource === resource && allows(each, operation));
      if (acl === undefined) continue;
      // No literal ACL has a name with NUL, so this one stands for the other names of the prefix or
      // the wildcard.
      const literal = acl.name === WILDCARD ? '\0' : acl.name;
      const name = acl.pattern === 'prefixed' ? `${acl.name}\0` : literal;
      if (isAllowed(access, subject, { operation, resource, name })) return true;
    }
  return false;
}

function keysThatMatch({ prefixLengths }: PrincipalAcls, { resource, name }: Right): string[] {
  const keys = [patternKey(resource, 'literal', name)];
  if (resource === 'cluster') return keys;
  keys.push(patternKey(resource, 'literal', WILDCARD));
  for (const length of prefixLengths.keys())
    if (length <= name.length) keys.push(patternKey(resource, 'prefixed', name.slice(0, length)));
  return keys;
}

const isFrom = ({ host }: Acl, address: string): boolean =>
  host === WILDCARD || host === address || canonicalAddress(host) === canonicalAddress(address);
