import type { Client } from '../../src/client/main.ts';
import { type ClusterProcesses, until } from './cluster-processes.ts';
import { KafkaCaller } from './kafka-caller.ts';

/** Special times of Kafka's ListOffsets. */
const [LATEST, EARLIEST_LOCAL] = [-1, -4];
const MAX_WAIT_MS = 300_000;

/** Resolves when no record of a topic is left on the disks of its leaders. */
export function untilEvicted(
  cluster: ClusterProcesses,
  client: Client,
  name: string,
): Promise<void> {
  const isEvicted = async (): Promise<boolean> => {
    const [topic] = await client.admin().describeTopics([name]);
    for (const { partition, leaderId } of topic!.partitions) {
      if (leaderId < 0) return false;
      const at = (time: number) =>
        offsetAt(cluster.node(leaderId).kafkaAddress, name, partition, time);
      const end = await at(LATEST);
      if (end < 0 || (await at(EARLIEST_LOCAL)) < end) return false;
    }
    return true;
  };
  return until(`${name} has left the disks`, isEvicted, MAX_WAIT_MS);
}

export function untilInSync(cluster: ClusterProcesses, id: number): Promise<void> {
  const probe = `http://${cluster.node(id).httpAddress}/readyz/replicas`;
  return until(`node ${id} is in sync`, async () => (await fetch(probe)).ok, MAX_WAIT_MS);
}

/** -1 if the node does not lead. */
async function offsetAt(address: string, name: string, partitionIndex: number, timestamp: number) {
  const caller = new KafkaCaller(address);
  const topics = [{ name, partitions: [{ partitionIndex, currentLeaderEpoch: -1, timestamp }] }];
  try {
    const response = await caller.ask('ListOffsets', 8, {
      replicaId: -1,
      isolationLevel: 0,
      topics,
    });
    return Number(response.topics[0].partitions[0].offset);
  } finally {
    caller.close();
  }
}
