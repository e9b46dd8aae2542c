import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import { type Client, VarveError } from '../../../src/client/main.ts';
import { repeat, valuesOf, type Workload } from './workload.ts';

const PREFIX = 'passing-';
const VALUES = Array.from({ length: 100 }, (_, number) => number);

/** One topic after the other is created, filled, moved, deleted, undeleted, read and purged. */
export const topicChanges: Workload = {
  prepare: async () => {},

  async run({ client, signal }) {
    let [whole, wrong, interrupted] = [0, 0, 0];
    await repeat(signal, 2_000, async (number) => {
      try {
        await purgeEarlier(client);
        if (await staysWhole(client, `${PREFIX}${number}`, number)) whole++;
        else wrong++;
      } catch (error) {
        // A fault may hide the outcome of any step, and a full disk purges deleted topics.
        if (!VarveError.is(error)) throw error;
        interrupted++;
      }
    });
    return {
      text: `${whole} moved and undeleted whole, ${wrong} not whole, ${interrupted} interrupted`,
      isRight: wrong === 0 && whole > 0,
    };
  },
};

async function staysWhole(client: Client, topic: string, number: number): Promise<boolean> {
  const admin = client.admin();
  await admin.createTopic({ name: topic, partitionCount: 1, replicationFactor: 2 });
  await using producer = client.producer({ value: 'json' });
  await producer.sendBatch(VALUES.map((value) => ({ topic, value })));
  const replicaIds = [1 + (number % 3), 1 + ((number + 1) % 3)];
  await outcomesOf(
    admin.reassignPartitions(
      { partitions: [{ topic, partition: 0, replicaIds }] },
      { force: true },
    ),
  );
  await admin.deleteTopic(topic);
  await admin.undeleteTopic(topic);
  return (await Array.fromAsync(valuesOf(client, topic))).join() === VALUES.join();
}

async function purgeEarlier(client: Client): Promise<void> {
  const admin = client.admin();
  const namesOf = (topics: readonly { name: string }[]): string[] =>
    topics.map(({ name }) => name).filter((name) => name.startsWith(PREFIX));
  for (const name of namesOf(await admin.listTopics())) await admin.deleteTopic(name);
  for (const name of namesOf(await admin.listDeletedTopics())) await admin.purgeTopic(name);
}
