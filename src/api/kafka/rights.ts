import { OPERATIONS, OPERATIONS_ON, type Operation, type Resource } from '../../base/model/acl.ts';
import type { UseCases } from '../broker-api.ts';

/** In a field of authorized operations: the client has not asked for them. */
export const UNKNOWN_OPERATIONS: number = -2_147_483_648;

/** Kafka's number of an operation (`AclOperation`). */
export const operationCode = (operation: Operation): number => OPERATIONS.indexOf(operation) + 2;

/** What the client may do on a resource, as a bit for each operation (KIP-430). */
export function authorizedOperations(broker: UseCases, resource: Resource, name?: string): number {
  const allowed = broker.allowedOperations(resource, name);
  if (resource === 'cluster' && !allowed.includes('Describe')) return 0;
  return OPERATIONS_ON[resource]
    .filter((operation) => allowed.includes(operation))
    .reduce((bits, operation) => bits | (1 << operationCode(operation)), 0);
}
