import { listPartitions } from '../../client/admin/partitions.ts';
import { stateOf } from '../../operations/observed.ts';
import { formatAddress } from '../../rpc/address.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface ClusterDescribeOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/**
 * `varve cluster describe`: the cluster, its active controller and its brokers, also those that are
 * down.
 */
export async function describeCluster(
  options: ClusterDescribeOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, options, async (client) => {
    const admin = client.admin();
    if (options.json) {
      const { clusterId, controllerId, brokers, fencedBrokers } = await admin.describeCluster({
        signal,
      });
      await output.writeJson({ clusterId, controllerId, brokers, fencedBrokers });
      return;
    }
    const survey = await admin.surveyCluster({ signal });
    const isAnyCordoned = survey.brokers.some(({ isCordoned }) => isCordoned);
    const partitions = isAnyCordoned
      ? await listPartitions(admin, { signal, withHidden: true })
      : [];
    const rows = survey.brokers.map((broker) => {
      const held = partitions.filter(({ replicaIds }) => replicaIds.includes(broker.nodeId));
      return [
        broker.nodeId,
        formatAddress(broker),
        stateOf(survey, broker, held.length),
        broker.rack,
      ];
    });
    const controller = survey.isStale
      ? 'no controller: a majority of the voters has to run (varve quorum describe)'
      : `controller ${survey.controllerId}`;
    const table = formatColumns(['BROKER', 'ADDRESS', 'STATE', 'RACK'], rows);
    await output.write(`cluster ${survey.clusterId}, ${controller}\n${table}`);
  });
}
