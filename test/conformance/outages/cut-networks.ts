import { deepStrictEqual } from 'node:assert/strict';
import { NamespaceWires } from '../../../bench/cluster/wires.ts';
import { type Client, connect } from '../../../src/client/main.ts';
import { ClusterProcesses, until } from '../../support/cluster-processes.ts';
import { BrokerProcess } from '../../support/processes.ts';
import { MissingToolchainError, type Suite } from '../check.ts';
import { SteadyLoad } from './steady-load.ts';

const IDS = [1, 2, 3];

/** Three nodes, each with a network of its own that can be cut. */
interface Prepared extends AsyncDisposable {
  readonly client: Client;
  readonly wires: NamespaceWires;
}

/** Three nodes at the ends of these wires, not started yet. */
export function clusterOn(wires: NamespaceWires): ClusterProcesses {
  const cluster = new ClusterProcesses();
  const voters = IDS.map((id) => `${id}@${wires.host(id)}:9093`).join(',');
  for (const id of IDS) {
    const host = wires.host(id);
    const identity = ['--node-id', `${id}`, '--voters', voters, '--peer', `${host}:9093`];
    const node = new BrokerProcess(cluster.dataDir(id), ...identity, '--insecure');
    node.prefix = wires.prefix(id);
    node.address = `${host}:9095`;
    cluster.nodes.set(id, node);
  }
  return cluster;
}

async function prepare(): Promise<Prepared> {
  if (!NamespaceWires.isPossible) {
    throw new MissingToolchainError('only root can give each node a network that can be cut');
  }
  const wires = new NamespaceWires(IDS, 'varve-test', '10.77.78');
  const cluster = clusterOn(wires);
  await cluster.start(...IDS);
  const client = await connect({ brokers: IDS.map((id) => cluster.node(id).address) });
  return {
    client,
    wires,
    async [Symbol.asyncDispose]() {
      await client.close();
      await cluster[Symbol.asyncDispose]();
      wires.close();
    },
  };
}

/** Cuts off one node after the other, each when all are in sync again, while records are sent. */
async function cutEach(
  { client, wires }: Prepared,
  topic: string,
  cut: (id: number) => void,
): Promise<void> {
  const load = new SteadyLoad(client, topic);
  await load.begin();
  const partitions = async () => (await client.admin().describeTopics([topic]))[0]!.partitions;
  for (const id of IDS) {
    await load.goOn(500);
    cut(id);
    // More than wait for their answers: also of what it led.
    await load.goOn(500);
    wires.mend(id);
    await until(`node ${id} is in sync again`, async () =>
      (await partitions()).every(({ isrIds }) => isrIds.length === IDS.length),
    );
  }
  await load.end();
  deepStrictEqual(await load.differences(), { lost: 0, doubled: 0 });
}

/** Nodes do not hear each other any more, and are not told why. */
export const cutNetworkSuite: Suite<Prepared> = {
  name: 'cut networks',
  prepare,
  checks: {
    'nothing is lost when each node is cut off in turn': (prepared) =>
      cutEach(prepared, 'cut-off', (id) => prepared.wires.cut(id)),
    'nothing is lost when clients still reach the node that is cut off': (prepared) =>
      cutEach(prepared, 'apart', (id) => prepared.wires.setApart(id)),
  },
};
