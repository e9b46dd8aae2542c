/** The operations of Kafka's ACLs. The metadata store the index, so add new ones at the end. */
export const OPERATIONS = [
  'All',
  'Read',
  'Write',
  'Create',
  'Delete',
  'Alter',
  'Describe',
  'ClusterAction',
  'DescribeConfigs',
  'AlterConfigs',
  'IdempotentWrite',
] as const;
/** What an ACL allows or denies, by Kafka's names, such as `Read`, `Write` or `All`. */
export type Operation = (typeof OPERATIONS)[number];

/** The metadata store the index here, too. */
export const RESOURCES = ['topic', 'group', 'cluster', 'transactional-id'] as const;
/** What a right is on: `topic`, `group` (also a queue), `cluster` or `transactional-id`. */
export type Resource = (typeof RESOURCES)[number];

const CONFIGS = ['DescribeConfigs', 'AlterConfigs'] as const;
/** The operations that mean something on each kind of resource. */
export const OPERATIONS_ON: { readonly [resource in Resource]: readonly Operation[] } = {
  topic: ['Read', 'Write', 'Create', 'Delete', 'Alter', 'Describe', ...CONFIGS],
  group: ['Read', 'Delete', 'Describe', ...CONFIGS],
  cluster: ['Create', 'Alter', 'Describe', 'ClusterAction', 'IdempotentWrite', ...CONFIGS],
  'transactional-id': ['Write', 'Describe'],
};

/** The name of the cluster in an ACL, as in Kafka. */
export const CLUSTER_NAME = 'kafka-cluster';
/** As a literal name it matches all names, and as a host all hosts. */
export const WILDCARD = '*';
export const EVERY_USER = 'User:*';

/** The right to do one operation on one resource. */
export interface Right {
  /** What is done, such as `Read`. */
  readonly operation: Operation;
  /** The kind of thing that it is done to. */
  readonly resource: Resource;
  /** The name of that thing. */
  readonly name: string;
}

/** Allows or denies a right to a principal. */
export interface Acl extends Right {
  /** Whether `name` is a whole name or the beginning of names. */
  readonly pattern: 'literal' | 'prefixed';
  /** A principal, such as `User:alice`, or `User:*` for everybody. */
  readonly principal: string;
  /** An IP address, or `*`. */
  readonly host: string;
  /** A denial wins over every ACL that allows. */
  readonly permission: 'allow' | 'deny';
}

/**
 * Selects the ACLs that have all the given values. The pattern `match` selects those that apply to
 * the name: literal ones, prefixes and the wildcard.
 */
export type AclFilter = { readonly [field in keyof Acl]?: string | undefined };

/** `alice` and `User:alice` mean the same wherever people name a user. */
export const principalOf = (user: string): string =>
  user.startsWith('User:') ? user : `User:${user}`;

/** The resources of an ACL in words: `topic "orders"`, `the cluster`. */
export function resourceText({
  resource,
  name,
  pattern,
}: Omit<Right, 'operation'> & Partial<Acl>): string {
  if (resource === 'cluster') return 'the cluster';
  const kind = resource.replace('-', ' ');
  if (pattern === 'prefixed') return `every ${kind} that begins with ${JSON.stringify(name)}`;
  if (pattern === 'literal' && name === WILDCARD) return `every ${kind}`;
  return `${kind} ${JSON.stringify(name)}`;
}

export const aclText = (acl: Acl): string =>
  `${acl.permission} ${acl.principal} ${acl.operation} on ${resourceText(acl)}${acl.host === WILDCARD ? '' : ` from ${acl.host}`}`;
