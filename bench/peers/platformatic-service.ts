import {
  COMMIT_INTERVAL_MS,
  GROUP,
  HEADERS,
  type OrderEvent,
  type ServiceClient,
} from '../load/service-events.ts';
import { gathering } from './gathering.ts';
import { nodeClients } from './node-clients.ts';

const kafka = nodeClients()('@platformatic/kafka');
const topic = 'bench';

const optionsOf = (server: string, ca?: string) => ({
  clientId: 'bench',
  bootstrapBrokers: [server],
  ...(ca && { tls: { ca } }),
});
const sumOf = (offsets: ReadonlyMap<string, readonly bigint[]>): number =>
  offsets.get(topic)!.reduce((sum, offset) => sum + Math.max(0, Number(offset)), 0);

export const client: ServiceClient = {
  async openSender({ ca, server, partitions, replicas }) {
    await new kafka.Admin(optionsOf(server, ca)).createTopics({
      topics: [topic],
      partitions,
      replicas,
    });
    const serializers = { ...kafka.stringSerializers, value: kafka.jsonSerializer };
    const producer = new kafka.Producer({ ...optionsOf(server, ca), serializers });
    const messageOf = (value: OrderEvent) => ({
      topic,
      key: value.customer,
      value,
      headers: HEADERS,
    });
    const observer = new kafka.Consumer({ ...optionsOf(server, ca), groupId: GROUP });
    const topics = [{ topic, partitions: Array.from({ length: partitions }, (_, at) => at) }];
    return {
      send: gathering(
        (events) => producer.send({ acks: kafka.ProduceAcks.ALL, messages: events.map(messageOf) }),
        partitions,
      ),
      uncommitted: async () =>
        sumOf(await observer.listOffsets({ topics: [topic] })) -
        sumOf(await observer.listCommittedOffsets({ topics })),
    };
  },

  async join({ ca, server }, _, handle) {
    const deserializers = { key: kafka.stringDeserializer, value: kafka.jsonDeserializer };
    const consumer = new kafka.Consumer({
      ...optionsOf(server, ca),
      groupId: GROUP,
      deserializers,
    });
    const stream = await consumer.consume({
      topics: [topic],
      mode: 'committed',
      fallbackMode: 'earliest',
      autocommit: COMMIT_INTERVAL_MS,
    });
    stream.on('data', ({ value }: { readonly value: OrderEvent }) => handle(value));
    return () => consumer.assignments?.[0]?.partitions.length ?? 0;
  },
};
