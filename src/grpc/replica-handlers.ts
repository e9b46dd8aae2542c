import { toElected, toReassigned } from '../controller/api/controller-codecs.ts';
import type { adminMethods } from '../rpc/api/services.ts';
import { errorOf, nodeIdOf, nothing } from './admin-values.ts';
import type { Translations } from './unary-calls.ts';

type ReplicaMethod =
  | 'reassignPartitions'
  | 'describeReplicas'
  | 'electLeaders'
  | 'unregisterBroker'
  | 'replaceBroker';

/** The calls of `varve.v1.AdminService` that say where replicas are and which of them leads. */
export const replicaTranslations: Translations<Pick<typeof adminMethods, ReplicaMethod>> = {
  async reassignPartitions({ partitions, topics, drainedIds, validateOnly }, broker) {
    const wanted = {
      partitions: partitions.map(({ replicaIds, ...each }) => ({ ...each, replicas: replicaIds })),
      topics,
      drained: drainedIds.map(nodeIdOf),
    };
    return toReassigned(await broker.reassignPartitions(wanted, validateOnly));
  },
  describeReplicas: ({ partitions }, broker) => ({
    partitions: partitions.map(({ topic, partition }) => {
      const { error, detail, ...progress } = broker.describeReplicas(topic, partition);
      return { topic, partition, error: errorOf({ error, detail }), ...progress };
    }),
  }),
  electLeaders: ({ partitions, unclean: isUnclean }, broker) =>
    broker.electLeaders({ partitions, isUnclean }).then(toElected),
  unregisterBroker: ({ nodeId }, broker) => broker.unregisterBroker(nodeIdOf(nodeId)).then(nothing),
  replaceBroker: ({ nodeId }, broker) => broker.replaceBroker(nodeIdOf(nodeId)).then(nothing),
};
