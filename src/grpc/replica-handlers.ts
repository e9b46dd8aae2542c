import type { Broker } from '../broker/broker.ts';
import { anonymousCaller } from '../model/caller.ts';
import { adminMethods } from '../rpc/generated/admin-service.ts';
import type { HandlerTable } from '../rpc/method.ts';
import { errorOf, nodeIdOf } from './admin-values.ts';

/** The calls of `varve.v1.AdminService` that say where replicas are and who leads. */
export function serveReplicas(table: HandlerTable, broker: Broker): void {
  const { placement } = broker;
  table.onCall(adminMethods.reassignPartitions, async (request, { signal }) => {
    const { partitions, topics, drainedIds, validateOnly } = request;
    const wanted = {
      partitions: partitions.map(({ replicaIds, ...each }) => ({ ...each, replicas: replicaIds })),
      topics,
      drained: drainedIds.map(nodeIdOf),
    };
    const moved = await placement.reassignPartitions(wanted, validateOnly, anonymousCaller(signal));
    return {
      partitions: moved.map(({ topic, partition, replicas, error }) => ({
        ...{ topic, partition, replicaIds: replicas, error: errorOf(error) },
      })),
    };
  });
  table.onCall(adminMethods.describeReplicas, async ({ partitions }) => ({
    partitions: partitions.map(({ topic, partition }) => {
      const { error, detail, ...progress } = broker.describeReplicas(topic, partition);
      return { topic, partition, error: errorOf({ error, detail }), ...progress };
    }),
  }));
  table.onCall(
    adminMethods.electLeaders,
    async ({ partitions, unclean: isUnclean }, { signal }) => {
      const elected = await broker.electLeaders({ partitions, isUnclean }, signal);
      return {
        partitions: elected.map(({ topic, partition, leader, error }) => ({
          ...{ topic, partition, leaderId: leader ?? -1, error: errorOf(error) },
        })),
      };
    },
  );
  table.onCall(adminMethods.unregisterBroker, async ({ nodeId }, { signal }) => {
    await placement.unregisterBroker(nodeIdOf(nodeId), anonymousCaller(signal));
    return {};
  });
  table.onCall(
    adminMethods.beginPartitionAnew,
    async ({ topic, partition, validateOnly }, { signal }) => {
      const begun = await placement.beginPartitionAnew(
        { topic, partition },
        validateOnly,
        anonymousCaller(signal),
      );
      return { replicaIds: begun.replicas, lostIds: begun.lost };
    },
  );
  table.onCall(adminMethods.replaceBroker, async ({ nodeId }, { signal }) => {
    await placement.replaceBroker(nodeIdOf(nodeId), anonymousCaller(signal));
    return {};
  });
}
