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
    const moved = await broker.reassignPartitions(wanted, validateOnly);
    return {
      partitions: moved.map(({ topic, partition, replicas, error }) => ({
        topic,
        partition,
        replicaIds: replicas,
        error: errorOf(error),
      })),
    };
  },
  describeReplicas: ({ partitions }, broker) => ({
    partitions: partitions.map(({ topic, partition }) => {
      const { error, detail, ...progress } = broker.describeReplicas(topic, partition);
      return { topic, partition, error: errorOf({ error, detail }), ...progress };
    }),
  }),
  async electLeaders({ partitions, unclean: isUnclean }, broker) {
    const elected = await broker.electLeaders({ partitions, isUnclean });
    return {
      partitions: elected.map(({ topic, partition, leader, error }) => ({
        topic,
        partition,
        leaderId: leader ?? -1,
        error: errorOf(error),
      })),
    };
  },
  unregisterBroker: ({ nodeId }, broker) => broker.unregisterBroker(nodeIdOf(nodeId)).then(nothing),
  replaceBroker: ({ nodeId }, broker) => broker.replaceBroker(nodeIdOf(nodeId)).then(nothing),
};
