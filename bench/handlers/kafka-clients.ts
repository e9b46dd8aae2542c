import { createRequire } from 'node:module';
import { sleep } from '../load/clock.ts';
import { COMMIT_INTERVAL_MS } from '../load/service-events.ts';
import { nodeClients } from '../peers/node-clients.ts';
import type { BacklogClient, Handle, PeerClient } from './job.ts';
import { backlogOf } from './workloads.ts';

interface Message {
  readonly value: Buffer;
  readonly offset: string | bigint;
}

interface Batch {
  readonly partition: number;
  readonly messages: readonly Message[];
}

const PREFETCH_MS = 400;

const idOf = ({ value }: Message): number => JSON.parse(value.toString()).id;

function openKafkajs(server: string) {
  const { Kafka, logLevel } = nodeClients()('kafkajs');
  return new Kafka({ brokers: [server], logLevel: logLevel.NOTHING, retry: { retries: 10 } });
}

/** Commits what was handled in the background, as Varve and Confluent's client do by themselves. */
function committing(handle: Handle, commit: (offsets: [number, bigint][]) => Promise<void>) {
  const offsets = new Map<number, bigint>();
  setInterval(() => offsets.size > 0 && commit([...offsets]), COMMIT_INTERVAL_MS);
  return async (partition: number, message: Message): Promise<void> => {
    await handle(idOf(message));
    offsets.set(partition, BigInt(message.offset) + 1n);
  };
}

/** None of them has an order by key, so each keeps it by running a partition in order. */
const consumers: Record<PeerClient, BacklogClient['consume']> = {
  async kafkajs({ server, topic, concurrency }, handle) {
    const consumer = openKafkajs(server).consumer({ groupId: crypto.randomUUID() });
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    const run = committing(handle, (offsets) =>
      consumer.commitOffsets(
        offsets.map(([partition, at]) => ({ topic, partition, offset: `${at}` })),
      ),
    );
    await consumer.run({
      autoCommit: false,
      partitionsConsumedConcurrently: concurrency,
      async eachBatch({ batch, heartbeat }: { readonly batch: Batch; heartbeat(): Promise<void> }) {
        for (const message of batch.messages)
          await Promise.all([run(batch.partition, message), heartbeat()]);
      },
    });
  },

  async confluent({ server, topic, concurrency, packages }, handle) {
    const { Kafka } = createRequire(packages!)('@confluentinc/kafka-javascript').KafkaJS;
    const consumer = new Kafka().consumer({
      'bootstrap.servers': server,
      'group.id': crypto.randomUUID(),
      'auto.offset.reset': 'earliest',
      'auto.commit.interval.ms': COMMIT_INTERVAL_MS,
      // With a limit, its cache holds few partitions at a time, and most workers are idle.
      'js.consumer.max.batch.size': -1,
      'fetch.wait.max.ms': 10,
      // It finishes its cache before it fills it again. So all partitions must be in the first.
      async rebalance_cb(
        _: unknown,
        partitions: unknown,
        { assign }: { assign(all: unknown): void },
      ) {
        assign(partitions);
        await sleep(PREFETCH_MS);
      },
    });
    await consumer.connect();
    await consumer.subscribe({ topics: [topic] });
    await consumer.run({
      partitionsConsumedConcurrently: concurrency,
      async eachBatch({ batch }: { readonly batch: Batch }) {
        for (const message of batch.messages) await handle(idOf(message));
      },
    });
  },

  /** It has only a stream. So this reads ahead without a limit, and lets the partitions take turns. */
  async platformatic({ server, topic, concurrency }, handle) {
    const { Consumer } = nodeClients()('@platformatic/kafka');
    const consumer = new Consumer({
      clientId: 'bench',
      bootstrapBrokers: [server],
      groupId: crypto.randomUUID(),
    });
    const run = committing(handle, (offsets) =>
      consumer.commit({
        offsets: offsets.map(([partition, offset]) => ({
          topic,
          partition,
          offset,
          leaderEpoch: -1,
        })),
      }),
    );
    const tails: Promise<void>[] = [];
    const waiting: (() => void)[] = [];
    let free = concurrency;
    const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false });
    stream.on('data', (message: Message & { readonly partition: number }) => {
      const { partition } = message;
      tails[partition] = Promise.resolve(tails[partition]).then(async () => {
        if (--free < 0) await new Promise<void>((resolve) => waiting.push(resolve));
        await run(partition, message);
        free++;
        waiting.shift()?.();
      });
    });
  },
};

export const client: BacklogClient = {
  async fill(job) {
    const { server, topic, partitions: numPartitions } = job;
    const kafka = openKafkajs(server);
    const [admin, producer] = [kafka.admin(), kafka.producer({ idempotent: true })];
    await admin.connect();
    await admin.createTopics({ topics: [{ topic, numPartitions }], waitForLeaders: false });
    await producer.connect();
    for (const messages of backlogOf(job)) await producer.send({ topic, messages });
  },
  consume: (job, handle) => consumers[job.client as PeerClient](job, handle),
};
