import { formatAddress } from '../../rpc/address.ts';
import type { Broker } from '../../rpc/generated/varve/v1/admin.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';

export interface ClusterDescribeOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/** `varve cluster describe`: the cluster, its active controller and its brokers, also those that are down. */
export async function describeCluster(
  options: ClusterDescribeOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, options, async (client) => {
    const cluster = await client.admin().describeCluster({ signal });
    const { clusterId, controllerId, brokers, fencedBrokers } = cluster;
    if (options.json) {
      await output.writeJson({ clusterId, controllerId, brokers, fencedBrokers });
      return;
    }
    const hasController = controllerId >= 0;
    const row = (broker: Broker, state: string) => [
      broker.nodeId,
      formatAddress(broker),
      hasController ? state : 'unknown',
      broker.rack,
    ];
    const rows = [
      ...brokers.map((broker) => row(broker, 'in service')),
      ...fencedBrokers.map((broker) => row(broker, 'down')),
    ].toSorted(([a], [b]) => Number(a) - Number(b));
    const controller = hasController
      ? `controller ${controllerId}`
      : 'no controller: a majority of the voters has to run (varve quorum describe)';
    const table = formatColumns(['BROKER', 'ADDRESS', 'STATE', 'RACK'], rows);
    await output.write(`cluster ${clusterId}, ${controller}\n${table}`);
  });
}
