import {
  type Acl,
  CLUSTER_NAME,
  OPERATIONS,
  type Operation,
  principalOf,
  type Resource,
  WILDCARD,
} from './acl.ts';
import { ApiError, Errors } from './errors.ts';

/** A name that ends with `*` is a prefix, and `*` alone means all. */
export type Names = string | readonly string[];

/** Rights for one user, by role or by operation. */
export interface Grant {
  /** A name such as `alice`, a principal such as `User:CN=billing`, or `*` for everybody. */
  readonly user: string;
  /** Topics that the user may write, describe and create. */
  readonly producer?: Names | undefined;
  /** Topics that the user may read and describe. */
  readonly consumer?: Names | undefined;
  /** All operations on everything. */
  readonly admin?: boolean | undefined;
  /** Operations on `topic`, `group`, `transactionalId` and `cluster`, in place of a role. */
  readonly operation?: Operation | readonly Operation[] | undefined;
  /** The topics to which `operation` applies. */
  readonly topic?: Names | undefined;
  /** Groups or queues. Without `operation` the user may be their member or worker. */
  readonly group?: Names | undefined;
  /** Without `operation` the user may write with them. */
  readonly transactionalId?: Names | undefined;
  /** True applies `operation` to the cluster itself. */
  readonly cluster?: boolean | undefined;
  /** IP addresses from which the grant holds. By default all. */
  readonly host?: Names | undefined;
  /** Denies the rights instead. A denial wins over every grant. */
  readonly deny?: boolean | undefined;
}

const FIELDS: { readonly [field in keyof Grant]-?: 'names' | 'boolean' } = {
  user: 'names',
  producer: 'names',
  consumer: 'names',
  admin: 'boolean',
  operation: 'names',
  topic: 'names',
  group: 'names',
  transactionalId: 'names',
  cluster: 'boolean',
  host: 'names',
  deny: 'boolean',
};

type Part = readonly [
  resource: Resource,
  names: Names | undefined,
  operations: readonly Operation[],
];

/**
 * The ACLs that a grant stands for. The roles are those of `kafka-acls`.
 *
 * @throws ApiError INVALID_REQUEST
 */
export function aclsOf(grant: Grant): Acl[] {
  checkShape(grant);
  const principal = principalOf(grant.user);
  const permission = grant.deny ? 'deny' : 'allow';
  const acls = new Map<string, Acl>();
  for (const [resource, names = [], operations] of partsOf(grant))
    for (const name of [names].flat())
      for (const operation of operations)
        for (const host of [grant.host ?? WILDCARD].flat()) {
          const acl: Acl = { principal, host, permission, operation, resource, ...patternOf(name) };
          acls.set(JSON.stringify(acl), acl);
        }
  if (acls.size > 0) return [...acls.values()];
  throw invalid(
    'names no right: give producer, consumer, group or admin, or an operation and what it is on',
  );
}

/** The grant that stands for just this ACL. A literal name that ends with `*` has none. */
export function grantOf(acl: Acl): Grant | undefined {
  const { principal, operation, resource, host } = acl;
  const name = acl.pattern === 'prefixed' ? acl.name + WILDCARD : acl.name;
  if (patternOf(name).pattern !== acl.pattern) return undefined;
  return {
    user: principal.replace(/^User:(?!User:)/, ''),
    operation,
    [resource === 'transactional-id' ? 'transactionalId' : resource]:
      resource === 'cluster' || name,
    ...(host !== WILDCARD && { host }),
    ...(acl.permission === 'deny' && { deny: true }),
  };
}

function partsOf(grant: Grant): Part[] {
  const operations = [grant.operation ?? []].flat().map(operationOf);
  const hasRole = grant.producer !== undefined || grant.consumer !== undefined || grant.admin;
  if (operations.length > 0) {
    if (hasRole) throw invalid('has a role and an operation; make it two grants');
    return [
      ['topic', grant.topic, operations],
      ['group', grant.group, operations],
      ['transactional-id', grant.transactionalId, operations],
      ['cluster', grant.cluster ? CLUSTER_NAME : [], operations],
    ];
  }
  if (grant.topic !== undefined || grant.cluster)
    throw invalid('with topic or cluster needs an operation, such as Read or Describe');
  // To deny Describe with one role would break the other role on the same topic.
  const describe: Operation[] = grant.deny ? [] : ['Describe'];
  const all = grant.admin ? WILDCARD : [];
  return [
    ['topic', grant.producer, ['Write', 'Create', ...describe]],
    ['topic', grant.consumer, ['Read', ...describe]],
    ['group', grant.group, ['Read']],
    ['transactional-id', grant.transactionalId, ['Write', ...describe]],
    ['topic', all, ['All']],
    ['group', all, ['All']],
    ['transactional-id', all, ['All']],
    ['cluster', grant.admin ? CLUSTER_NAME : [], ['All']],
  ];
}

/**
 * Reads the name of an operation, in any case.
 *
 * @throws ApiError INVALID_REQUEST
 */
export function operationOf(name: string): Operation {
  const found = OPERATIONS.find((each) => each.toLowerCase() === name.toLowerCase());
  if (found !== undefined) return found;
  const detail = `there is no operation ${JSON.stringify(name)}; there are ${OPERATIONS.join(', ')}`;
  throw new ApiError(Errors.INVALID_REQUEST, detail);
}

export const patternOf = (name: string): Pick<Acl, 'name' | 'pattern'> =>
  name.length > 1 && name.endsWith(WILDCARD)
    ? { name: name.slice(0, -1), pattern: 'prefixed' }
    : { name, pattern: 'literal' };

/** A misspelt `deny` or `host` would grant more than was meant. */
function checkShape(grant: Grant): void {
  if (typeof grant?.user !== 'string' || grant.user === '') throw invalid('needs a user');
  for (const [field, value] of Object.entries(grant)) {
    if (!Object.hasOwn(FIELDS, field))
      throw invalid(
        `has no field ${JSON.stringify(field)}; it has ${Object.keys(FIELDS).join(', ')}`,
      );
    if (value === undefined) continue;
    if (FIELDS[field as keyof Grant] === 'boolean') {
      if (typeof value !== 'boolean') throw invalid(`needs true or false for ${field}`);
    } else if (![value].flat().every((name) => typeof name === 'string')) {
      throw invalid(`needs a text or a list of texts for ${field}`);
    }
  }
}

const invalid = (problem: string): ApiError =>
  new ApiError(Errors.INVALID_REQUEST, `a grant ${problem}`);
