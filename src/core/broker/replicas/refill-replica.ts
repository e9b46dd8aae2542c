import { ApiError, Errors } from '../../../base/model/errors.ts';
import { partitionName } from '../../../base/model/ids.ts';
import type {
  RefillReplicaRequest,
  RefillReplicaResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';

/**
 * Gives up a replica that has stopped because its leader lacks some of its safe records. It is then
 * treated as a damaged one: the controller hears of it, and the broker copies it again.
 *
 * @throws ApiError INVALID_REQUEST if this broker has no such replica
 */
export function refillReplica(
  replicas: ReplicaManager,
  request: RefillReplicaRequest,
): RefillReplicaResponse {
  const replica = replicas.partition(request.topic, request.partition);
  const conflict = replica?.follower.conflict;
  if (replica === undefined || conflict === undefined) {
    throw new ApiError(
      Errors.INVALID_REQUEST,
      `node ${replicas.nodeId} has no replica of ${partitionName(request)} that conflicts with its leader; "varve cluster health" names those that do`,
    );
  }
  if (!request.validateOnly) replica.log.markAsStray();
  return { fromOffset: conflict.from, toOffset: conflict.to };
}
