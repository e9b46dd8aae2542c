import { type AclFilter, OPERATIONS } from '../../base/model/acl.ts';
import type { Acl } from '../../base/rpc/generated/varve/v1/access.ts';
import { type Field, type Fields, int8, type MessageOf, string } from './fields.ts';

// The ACLs of Kafka's messages, which have numbers where Varve has words.

/** In a filter. */
const ANY = 1;

/** Each list begins with the number 2. Varve has no ACL of a kind that is null. */
type Words = readonly (string | null)[];
const RESOURCES: Words = ['topic', 'group', 'cluster', 'transactional-id', null, null];
const PATTERNS: Words = ['match', 'literal', 'prefixed'];
const PERMISSIONS: Words = ['deny', 'allow'];
const ALL_OPERATIONS: Words = [...OPERATIONS, null, null, null];

/** The use case refuses a number that stays one, and says what would be right. */
const wordOf = (words: Words, code: number): string => words[code - 2] ?? `${code}`;
const numberOf = (words: Words, word: string): number => words.indexOf(word) + 2;

export interface KafkaAcl {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly patternType: number;
  readonly principal: string;
  readonly host: string;
  readonly operation: number;
  readonly permissionType: number;
}

export const fromKafkaAcl = (acl: KafkaAcl): Acl => ({
  principal: acl.principal,
  host: acl.host,
  name: acl.resourceName,
  resource: wordOf(RESOURCES, acl.resourceType),
  pattern: wordOf(PATTERNS, acl.patternType),
  operation: wordOf(ALL_OPERATIONS, acl.operation),
  permission: wordOf(PERMISSIONS, acl.permissionType),
});

export const toKafkaAcl = (acl: Acl): KafkaAcl => ({
  principal: acl.principal,
  host: acl.host,
  resourceName: acl.name,
  resourceType: numberOf(RESOURCES, acl.resource),
  patternType: numberOf(PATTERNS, acl.pattern),
  operation: numberOf(ALL_OPERATIONS, acl.operation),
  permissionType: numberOf(PERMISSIONS, acl.permission),
});

export interface AclFilterFields extends Fields {
  readonly resourceTypeFilter: Field<number>;
  readonly resourceNameFilter: Field<string | null>;
  readonly patternTypeFilter: Field<number>;
  readonly principalFilter: Field<string | null>;
  readonly hostFilter: Field<string | null>;
  readonly operation: Field<number>;
  readonly permissionType: Field<number>;
}

export const aclFilterFields: AclFilterFields = {
  resourceTypeFilter: int8('0+'),
  resourceNameFilter: string('0+', { nullable: '0+' }),
  patternTypeFilter: int8('1+', { default: 3 }),
  principalFilter: string('0+', { nullable: '0+' }),
  hostFilter: string('0+', { nullable: '0+' }),
  operation: int8('0+'),
  permissionType: int8('0+'),
};

/** No ACL has an empty principal. */
const MATCHES_NONE: AclFilter = { principal: '' };

export function fromKafkaFilter(filter: MessageOf<AclFilterFields>): AclFilter {
  const { resourceTypeFilter, operation } = filter;
  if (RESOURCES[resourceTypeFilter - 2] === null || ALL_OPERATIONS[operation - 2] === null)
    return MATCHES_NONE;
  const chosen = (words: Words, code: number) => (code === ANY ? undefined : wordOf(words, code));
  return {
    principal: filter.principalFilter ?? undefined,
    host: filter.hostFilter ?? undefined,
    name: filter.resourceNameFilter ?? undefined,
    resource: chosen(RESOURCES, resourceTypeFilter),
    pattern: chosen(PATTERNS, filter.patternTypeFilter),
    operation: chosen(ALL_OPERATIONS, operation),
    permission: chosen(PERMISSIONS, filter.permissionType),
  };
}
