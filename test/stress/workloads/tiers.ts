import { repeat, succeeds, valuesOf, type Workload } from './workload.ts';

const TOPIC = 'history';

/** Records leave the disks within seconds, and are replayed from a shared folder. */
export const tiers: Workload = {
  prepare: (client) =>
    client.admin().createTopic({
      name: TOPIC,
      partitionCount: 1,
      configs: { 'remote.storage.enable': true, 'segment.ms': '3s', 'local.retention.bytes': 0 },
    }),

  async run({ client, signal }) {
    const admin = client.admin();
    await using producer = client.producer({ value: 'json' });
    const acknowledged: number[] = [];
    await repeat(signal, 200, async (value) => {
      if (await succeeds(producer.send({ topic: TOPIC, value }))) acknowledged.push(value);
    });
    const wanted = new Set(acknowledged);
    const replayed = await Array.fromAsync(valuesOf<number>(client, TOPIC));
    const isWhole = `${replayed.filter((value) => wanted.has(value))}` === `${acknowledged}`;
    const { evictedTo } = (await admin.describeTiers({ topics: [TOPIC] })).partitions[0]!;
    const { damaged } = await admin.verifyTier({ topic: TOPIC, partition: 0 });
    return {
      text: `${acknowledged.length} acknowledged, ${replayed.length} replayed, ${evictedTo} evicted, ${damaged.length} objects damaged`,
      isRight: isWhole && damaged.length === 0 && evictedTo > 0,
    };
  },
};
