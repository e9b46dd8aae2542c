import {
  COMMIT_INTERVAL_MS,
  GROUP,
  HEADERS,
  type OrderEvent,
  type ServiceClient,
} from '../load/service-events.ts';
import { gathering } from './gathering.ts';
import { nodeClients } from './node-clients.ts';

const { Kafka, logLevel, Partitioners } = nodeClients()('kafkajs');
const topic = 'bench';

interface Offset {
  readonly partition: number;
  readonly offset: string;
}

interface Batch {
  readonly partition: number;
  readonly messages: readonly { readonly value: Buffer }[];
  lastOffset(): string;
}

const open = (server: string) => new Kafka({ brokers: [server], logLevel: logLevel.ERROR });
const sumOf = (offsets: readonly Offset[]): number =>
  offsets.reduce((sum, { offset }) => sum + Math.max(0, Number(offset)), 0);

export const client: ServiceClient = {
  async openSender({ server, partitions: numPartitions, replicas: replicationFactor }) {
    const kafka = open(server);
    const admin = kafka.admin();
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await Promise.all([admin.connect(), producer.connect()]);
    // Its wait for leaders fails if the broker does not know the topic yet. The group's start takes
    // longer anyway.
    const topics = [{ topic, numPartitions, replicationFactor }];
    await admin.createTopics({ topics, waitForLeaders: false });
    const messageOf = (event: OrderEvent) => ({
      key: event.customer,
      value: JSON.stringify(event),
      headers: HEADERS,
    });
    return {
      send: gathering(
        (events) => producer.send({ topic, acks: -1, messages: events.map(messageOf) }),
        numPartitions,
      ),
      async uncommitted() {
        const [{ partitions }] = await admin.fetchOffsets({ groupId: GROUP, topics: [topic] });
        return sumOf(await admin.fetchTopicOffsets(topic)) - sumOf(partitions);
      },
    };
  },

  async join({ server }, _, handle) {
    const consumer = open(server).consumer({ groupId: GROUP });
    let partitionCount = 0;
    consumer.on(
      consumer.events.GROUP_JOIN,
      ({ payload }: { payload: { memberAssignment: Record<string, number[]> } }) => {
        partitionCount = payload.memberAssignment[topic]?.length ?? 0;
      },
    );
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    const handled = new Map<number, Offset & { readonly topic: string }>();
    await consumer.run({
      // Otherwise it waits for a commit after each batch, whatever `autoCommitInterval` says.
      autoCommit: false,
      async eachBatch({ batch }: { readonly batch: Batch }) {
        const { partition, messages } = batch;
        for (const { value } of messages) handle(JSON.parse(value.toString()));
        handled.set(partition, { topic, partition, offset: `${Number(batch.lastOffset()) + 1}` });
      },
    });
    setInterval(() => {
      if (handled.size > 0) void consumer.commitOffsets([...handled.values()]);
    }, COMMIT_INTERVAL_MS);
    return () => partitionCount;
  },
};
