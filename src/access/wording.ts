import {
  type Acl,
  aclText,
  type Resource,
  type Right,
  resourceText,
  WILDCARD,
} from '../model/acl.ts';
import type { ErrorName } from '../model/errors.ts';
import { type Refusal, refuse } from '../model/refusal.ts';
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
  // Describe is the first right that a producer or a consumer meets, and not the last.
  const isOfRoles = right.operation === 'Describe' && right.resource === 'topic';
  const roles = isOfRoles && !isDenied ? ', which --producer and --consumer include' : '';
  const advice = isDenied
    ? command('an ACL denies it; to see which, run: varve acl explain', principal, right)
    : command('to grant it, run: varve acl grant', principal, right);
  return refuse(ERRORS[asked.resource], lack + roles + advice);
}

/** The refusal for a resource whose name the caller has not given, and must not learn. */
export const namelessDenial = (principal: string, right: Right, what: string): Refusal =>
  refuse(ERRORS[right.resource], `${principal} lacks the right ${right.operation} on ${what}`);

/** For a caller that may write no topic at all. A shell refuses the command until the topic is filled in. */
export const producerCommand = (principal: string): string =>
  `varve acl grant ${quoted(userOf(principal))} --producer <topic>`;

const userOf = (principal: string): string => principal.replace(/^User:(?!User:|-)/, '');

/** Empty for a name that the command would read as a prefix, or that a terminal would not show. */
function command(words: string, principal: string, { operation, resource, name }: Right): string {
  const user = userOf(principal);
  if (name.endsWith(WILDCARD) || name.length > MAX_NAME || /\p{C}/u.test(name + user)) return '';
  const what = resource === 'cluster' ? '--cluster' : `--${resource} ${quoted(name)}`;
  return `; ${words} ${quoted(user)} --operation ${operation} ${what}`;
}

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
