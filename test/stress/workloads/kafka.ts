import { setTimeout as sleep } from 'node:timers/promises';
import { batchOf, fetchRequest, KafkaCaller, produceRequest } from '../../support/kafka-caller.ts';
import { repeat, succeeds, valuesOf, type Workload } from './workload.ts';

const TOPIC = 'kafka';
const MAX_WAIT_MS = 2_000;

interface Produced {
  readonly responses: readonly {
    readonly partitionResponses: readonly { errorCode: number; baseOffset: number }[];
  }[];
}

/** Produces and fetches by Kafka's protocol, each record on a connection of its own. */
export const kafka: Workload = {
  prepare: (client) => client.admin().createTopic({ name: TOPIC, partitionCount: 1 }),

  async run({ client, cluster, signal }) {
    const numbers = new Map<number, number>();
    const roundTrip = async (caller: KafkaCaller, number: number): Promise<void> => {
      const request = produceRequest(TOPIC, 0, batchOf(`${number}`, Date.now()));
      const { responses } = (await caller.ask('Produce', 9, request)) as unknown as Produced;
      const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!;
      if (errorCode !== 0) return;
      numbers.set(number, baseOffset);
      await caller.ask('Fetch', 12, fetchRequest(TOPIC, 0, baseOffset));
    };
    const step = async (number: number): Promise<void> => {
      const { partitions } = await client.admin().describeTopic(TOPIC);
      const leader = cluster.nodes.get(partitions[0]!.leaderId);
      if (leader === undefined) return;
      const caller = new KafkaCaller(leader.kafkaAddress);
      // A fault may break the connection, or keep it silent.
      await Promise.race([roundTrip(caller, number).catch(() => {}), sleep(MAX_WAIT_MS)]);
      caller.close();
    };
    await repeat(signal, 200, (number) => succeeds(step(number)));
    const stored = await Array.fromAsync(valuesOf<number>(client, TOPIC));
    const lost = [...numbers].filter(([number, offset]) => stored[offset] !== number).length;
    return {
      text: `${numbers.size} acknowledged, ${lost} lost`,
      isRight: lost === 0 && numbers.size > 0,
    };
  },
};
