import type { adminMethods } from '../../base/rpc/api/services.ts';
import type { PartitionReplicas } from '../../base/rpc/generated/varve/v1/admin.ts';
import { toElected, toReassigned } from '../../core/controller/api/controller-codecs.ts';
import { errorOf, nodeIdOf, nothing } from './admin-values.ts';
import { orDenied } from './refusals.ts';
import type { Translations } from './unary-calls.ts';

type ReplicaMethod =
  'reassignPartitions' | 'describeReplicas' | 'electLeaders' | 'unregisterBroker' | 'replaceBroker';

const NO_PROGRESS = { logStartOffset: 0, logEndOffset: 0, sizeBytes: 0, replicas: [] };

/** The calls of `varve.v1.AdminService` that say where replicas are and which of them leads. */
export const replicaTranslations: Translations<Pick<typeof adminMethods, ReplicaMethod>> = {
  async reassignPartitions(
    { partitions, topics, drainedIds, validateOnly, isPlanned, force },
    broker,
  ) {
    const wanted = {
      partitions: partitions.map(({ replicaIds, ...each }) => ({ ...each, replicas: replicaIds })),
      topics,
      drained: drainedIds.map(nodeIdOf),
      ...(isPlanned && { isPlanned }),
    };
    return toReassigned(await broker.reassignPartitions(wanted, validateOnly, force));
  },
  describeReplicas: ({ partitions }, broker) => ({
    partitions: partitions.map(({ topic, partition }) =>
      orDenied(
        (): PartitionReplicas => {
          const { error, detail, ...progress } = broker.describeReplicas(topic, partition);
          return { topic, partition, error: errorOf({ error, detail }), ...progress };
        },
        (error) => ({ topic, partition, error, ...NO_PROGRESS }),
      ),
    ),
  }),
  electLeaders: ({ partitions, unclean: isUnclean, withoutWitness, force }, broker) =>
    broker
      .electLeaders({ partitions, isUnclean, ...(withoutWitness && { withoutWitness }) }, force)
      .then(toElected),
  unregisterBroker: ({ nodeId }, broker) => broker.unregisterBroker(nodeIdOf(nodeId)).then(nothing),
  replaceBroker: ({ nodeId, force }, broker) =>
    broker.replaceBroker(nodeIdOf(nodeId), force).then(nothing),
};
