import { fromKafkaAcl, type KafkaAcl } from '../../../api/kafka/acls.ts';
import { type Acl, aclText, OPERATIONS_ON } from '../../../base/model/acl.ts';
import { Errors } from '../../../base/model/errors.ts';
import { grantOf } from '../../../base/model/grants.ts';
import { checkAcl } from '../../../core/controller/access/acls.ts';
import { grantsOf } from '../../../tools/apply/print-file.ts';
import { check } from '../source/errors.ts';
import type { Kafka } from '../source/kafka.ts';

const ANY = 1;
/** Kafka's numbers for what Varve does not have. */
const RESOURCES: Record<number, string> = { 6: 'delegation-token', 7: 'user' };
const OPERATIONS: Record<number, string> = {
  13: 'CreateTokens',
  14: 'DescribeTokens',
  15: 'TwoPhaseCommit',
};

export interface Rights {
  /** The section `acls` of a file for `varve apply`. */
  readonly grants: readonly object[];
  /** The ACLs that such a file cannot have, each with the reason. */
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
    acls.map((acl) => inWords({ ...resource, ...acl })),
  );
  return {
    grants: grantsOf(acls.filter((acl) => obstacleOf(acl) === undefined)),
    leftOut: acls.flatMap((acl) => {
      const obstacle = obstacleOf(acl);
      return obstacle === undefined ? [] : `${aclText(acl)}: ${obstacle}`;
    }),
  };
}

/** Whether Kafka has ACLs, or has refused to list them. */
export const isProtected = (rights: Rights | undefined): boolean =>
  rights === undefined || rights.grants.length + rights.leftOut.length > 0;

function inWords(given: KafkaAcl): Acl {
  const acl = fromKafkaAcl(given);
  const resource = RESOURCES[given.resourceType] ?? acl.resource;
  return { ...acl, resource, operation: OPERATIONS[given.operation] ?? acl.operation } as Acl;
}

/** Why `varve apply` would refuse an ACL, and with it the whole file. */
function obstacleOf(acl: Acl): string | undefined {
  const operations = OPERATIONS_ON[acl.resource];
  if (operations === undefined) return 'Varve has no such resource';
  if (acl.operation !== 'All' && !operations.includes(acl.operation))
    return 'Varve has no such operation there';
  if (grantOf(acl) === undefined) return 'its name would be read as another pattern';
  return checkAcl(acl)?.detail;
}
