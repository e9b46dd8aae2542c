import {
  type Acl,
  aclText,
  type Operation,
  type Resource,
  type Right,
  resourceText,
  WILDCARD,
} from '../../base/model/acl.ts';
import type { ErrorName } from '../../base/model/errors.ts';
import { type Refusal, refuse } from '../../base/model/refusal.ts';
import { checkedRight, needsExactName } from './decision.ts';

const ERRORS: { readonly [resource in Resource]: ErrorName } = {
  topic: 'TOPIC_AUTHORIZATION_FAILED',
  group: 'GROUP_AUTHORIZATION_FAILED',
  cluster: 'CLUSTER_AUTHORIZATION_FAILED',
  'transactional-id': 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
};

/** A request may hold a name of any length. */
const MAX_NAME = 300;

/**
 * The refusal for a missing right, with the command that grants it.
 *
 * @param isDenied whether an ACL denies the right, so that no grant would help
 */
export function denial(principal: string, asked: Right, isDenied: boolean): Refusal {
  const right = isDenied ? asked : checkedRight(asked);
  const shown = { ...right, name: right.name.slice(0, MAX_NAME) };
  const lack = `${principal} lacks the right ${right.operation} on ${resourceText(shown)}`;
  return refuse(ERRORS[asked.resource], lack + adviceFor(principal, right, isDenied));
}

/**
 * The option of the role that has a right. The role also has the others that its caller is about to
 * miss.
 */
const ROLES: { readonly [resource in Resource]?: { readonly [operation in Operation]?: string } } =
  {
    topic: { Write: '--producer', Read: '--consumer' },
    group: { Read: '--group' },
    'transactional-id': { Write: '--transactional-id', Describe: '--transactional-id' },
  };

/** Empty for a name that the command would read as a prefix, or that a terminal would not show. */
function adviceFor(
  principal: string,
  { operation, resource, name }: Right,
  isDenied: boolean,
): string {
  const user = userOf(principal);
  if (name.endsWith(WILDCARD) || name.length > MAX_NAME || /\p{C}/u.test(name + user)) return '';
  const on = resource === 'cluster' ? '--cluster' : `--${resource} ${quoted(name)}`;
  const exact = `${quoted(user)} --operation ${operation} ${on}`;
  if (isDenied) return `; an ACL denies it; to see which, run: varve acl explain ${exact}`;
  const grant = (role: string): string => `varve acl grant ${quoted(user)} ${role} ${quoted(name)}`;
  // Describe is the first right that both roles meet.
  if (operation === 'Describe' && resource === 'topic')
    return `; to let it write, run: ${grant('--producer')}; to let it read, run: ${grant('--consumer')}`;
  const role = ROLES[resource]?.[operation];
  return `; to grant it, run: ${role === undefined ? `varve acl grant ${exact}` : grant(role)}`;
}

/** The refusal for a resource whose name the caller has not given, and must not learn. */
export const namelessDenial = (principal: string, right: Right, what: string): Refusal =>
  refuse(ERRORS[right.resource], `${principal} lacks the right ${right.operation} on ${what}`);

/**
 * For a caller that may write no topic at all. A shell refuses the command until the topic is
 * filled in.
 */
export const producerCommand = (principal: string): string =>
  `varve acl grant ${quoted(userOf(principal))} --producer <topic>`;

const userOf = (principal: string): string => principal.replace(/^User:(?!User:|-)/, '');

/** Callers choose these names, and an operator pastes the command into a shell. */
const quoted = (text: string): string =>
  /^[\w.:@=,/-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

/** Why ACLs allow a right or not, in one sentence. */
export function reasonOf(principal: string, asked: Right, acl: Acl | undefined): string {
  const right = acl?.resource === asked.resource ? asked : checkedRight(asked);
  const what = `${right.operation} on ${resourceText(right)}`;
  if (acl === undefined) {
    const exact = needsExactName(right) ? ', which needs an ACL with its exact name' : '';
    return `no ACL allows ${principal} ${what}${exact}`;
  }
  if (acl.permission === 'deny') return `this ACL denies ${what}: ${aclText(acl)}`;
  const isImplied = acl.operation !== right.operation && acl.operation !== 'All';
  const implied = isImplied ? `, as ${acl.operation} implies ${right.operation}` : '';
  return `this ACL allows ${what}${implied}: ${aclText(acl)}`;
}

/** Why a denial for a super user is refused. */
export const deniesSuperUser = (principal: string): string =>
  `this denial would block nothing: ${principal} is in super.users. First remove it from super.users on each node, and restart them; if it has a password, "varve user password" or "varve user delete" ends that at once`;
