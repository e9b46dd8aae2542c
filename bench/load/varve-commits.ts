import { connect } from '../../src/client/main.ts';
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
    const producer = client.producer({ lingerMs: 0, transactionalId: 'bench' });
    return (records) => producer.transaction((tx) => tx.sendBatch(ofTopic(records)));
  }
  const producer = client.producer({ lingerMs: 0 });
  return (records) => producer.sendBatch(ofTopic(records));
};

export const commits = (job: LoadJob): Promise<object> => runCommits(job, open);
