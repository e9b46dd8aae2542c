import { Errors } from '../base/model/errors.ts';
import { partitionName } from '../base/model/ids.ts';
import { countLagging, mayAwaitNode } from '../core/metadata/partition-health.ts';
import type { ReplicaManager } from '../core/replication/replica-manager.ts';
import type { Readiness } from './listeners/http.ts';

/** `/readyz` names at most this many partitions. */
const UNSERVED_MAX = 100;

/** What the probes tell of the replicas of a node that has started. */
export function replicaReadiness(replicas: ReplicaManager): Omit<Readiness, 'ready' | 'reasons'> {
  const { image, nodeId } = replicas;
  const unserved = replicas.unserved();
  const laggingReplicas = countLagging(image, nodeId);
  const waitingReplicas = laggingReplicas && countLagging(image, nodeId, mayAwaitNode);
  const waitingLeaders = unserved.filter(
    ({ topic, partition }) =>
      replicas.partition(topic, partition)?.refusal === Errors.LEADER_NOT_AVAILABLE,
  ).length;
  return {
    ...(unserved.length > 0 && {
      unservedPartitions: unserved.slice(0, UNSERVED_MAX).map(partitionName),
    }),
    ...(laggingReplicas > 0 && { laggingReplicas }),
    ...(waitingReplicas > 0 && { waitingReplicas }),
    ...(waitingLeaders > 0 && { waitingLeaders }),
  };
}
