import { connect } from '../../../src/client/main.ts';
import { type LoneRun, secondsSince, stateOf } from './lone-node.ts';

const EACH = 250;
const SLOW_MS = 600_000;

/** As many partitions as the node admits, with a record in each. It is killed, and starts again. */
export const fullOfPartitions: LoneRun = {
  settingsIn: () => [],
  async run(nodes) {
    const topics: string[] = [];
    const sendToAll = async (offset: number): Promise<void> => {
      await using client = await connect({ brokers: [nodes.address(1)] });
      const producer = client.producer({ deliveryTimeoutMs: SLOW_MS });
      for (const topic of topics) {
        const records = Array.from({ length: EACH }, (_, partition) => ({
          topic,
          partition,
          value: 'v',
        }));
        const stored = await producer.sendBatch(records);
        if (stored.some((each) => each.offset !== offset))
          throw new Error(`${topic} has lost records`);
      }
      console.log(
        `  ${topics.length * EACH} partitions have ${offset + 1} records each; MiB: ${await stateOf(nodes, 1)}`,
      );
    };
    try {
      await using client = await connect({ brokers: [nodes.address(1)] });
      for (let name = 't0'; ; name = `t${topics.push(name)}`)
        await client.admin().createTopic({ name, partitionCount: EACH }, { timeoutMs: SLOW_MS });
    } catch (error) {
      if (!/memory/.test(`${error}`)) throw error;
    }
    await sendToAll(0);
    await nodes.end(1, 'SIGKILL');
    const startMs = performance.now();
    await nodes.start(1, SLOW_MS);
    console.log(`  after a kill, it has started in ${secondsSince(startMs)}`);
    await sendToAll(1);
  },
};
