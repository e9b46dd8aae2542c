import { type Client, connect, type TransactionalProducer } from '../../src/client/main.ts';
import { type OpenCommits, readerOf, runCommits, type TextRecord } from './commits.ts';
import type { LoadJob } from './job.ts';
import { ensureTopic, TOPIC } from './topic.ts';

const open: OpenCommits = async (job, onRecord) => {
  const client = await connect({ brokers: [job.server] });
  await ensureTopic(client, job);
  const all = Array.from({ length: job.partitions }, (_, partition) => ({
    topic: TOPIC,
    partition,
  }));
  for (let reader = 0; reader < job.clients; reader++) {
    const topics = all.filter(({ partition }) => readerOf(partition, job) === reader);
    const consumer = client.consumer({ topics, from: 'earliest', value: 'string' });
    // A failure ends the process.
    void (async () => {
      for await (const { value } of consumer) onRecord(value!);
    })();
  }
  const ofTopic = (records: readonly TextRecord[]) =>
    records.map(({ partition, value }) => ({ topic: TOPIC, partition, value }));
  if (job.isTransactional) {
    const producer = await coordinatedElsewhere(client);
    return (records) => producer.transaction((tx) => tx.sendBatch(ofTopic(records)));
  }
  const producer = client.producer({ lingerMs: 0 });
  return (records) => producer.sendBatch(ofTopic(records));
};

/**
 * A producer whose coordinator does not lead the first partition. One node in both roles saves
 * messages, so chance would else decide a comparison.
 */
async function coordinatedElsewhere(client: Client): Promise<TransactionalProducer> {
  const admin = client.admin();
  for (let attempt = 0; ; attempt++) {
    const transactionalId = `bench-${attempt}`;
    const producer = client.producer({ lingerMs: 0, transactionalId });
    await producer.transaction((tx) => tx.send({ topic: TOPIC, partition: 0, value: '' }));
    const { coordinatorId } = await admin.describeTransaction(transactionalId);
    const { partitions } = await admin.describeTopic(TOPIC);
    if (coordinatorId !== partitions[0]!.leaderId) return producer;
    await producer.close();
  }
}

export const commits = (job: LoadJob): Promise<object> => runCommits(job, open);
