import { grantsOf } from '../../apply/print-file.ts';
import { fromKafkaAcl } from '../../kafka/acls.ts';
import { type Acl, aclText, OPERATIONS_ON } from '../../model/acl.ts';
import { Errors } from '../../model/errors.ts';
import { grantOf } from '../../model/grants.ts';
import { check } from '../source/errors.ts';
import type { Kafka } from '../source/kafka.ts';

const ANY = 1;

export interface Rights {
  /** The section `acls` of a file for `varve apply`. */
  readonly grants: readonly object[];
  /** The ACLs that such a file cannot have. */
  readonly leftOut: readonly string[];
}

/** All ACLs of Kafka. Undefined if the user lacks Describe on the cluster. */
export async function readRights(kafka: Kafka): Promise<Rights | undefined> {
  const response = await kafka.anywhere('describeAcls', {
    resourceTypeFilter: ANY,
    resourceNameFilter: null,
    patternTypeFilter: ANY,
    principalFilter: null,
    hostFilter: null,
    operation: ANY,
    permissionType: ANY,
  });
  if (response.errorCode === Errors.CLUSTER_AUTHORIZATION_FAILED.code) return undefined;
  if (response.errorCode !== Errors.SECURITY_DISABLED.code) check(response, 'list its ACLs');
  const acls = response.resources.flatMap(({ acls, ...resource }) =>
    acls.map((acl) => fromKafkaAcl({ ...resource, ...acl }) as Acl),
  );
  return {
    grants: grantsOf(acls.filter(canMove)),
    leftOut: acls.filter((acl) => !canMove(acl)).map(aclText),
  };
}

/** Whether Kafka has ACLs, or has refused to list them. */
export const isProtected = (rights: Rights | undefined): boolean =>
  rights === undefined || rights.grants.length + rights.leftOut.length > 0;

const canMove = (acl: Acl): boolean =>
  acl.principal.startsWith('User:') &&
  (acl.operation === 'All'
    ? acl.resource in OPERATIONS_ON
    : OPERATIONS_ON[acl.resource]?.includes(acl.operation)) === true &&
  grantOf(acl) !== undefined;
