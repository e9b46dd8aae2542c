import kafkajs from 'kafkajs';
import { expect, test, vi } from 'vitest';
import { ClusterProcesses, LONG_SESSIONS, until, within } from '../support/cluster-processes.ts';

// kafkajs sets a negative timeout, of which Node warns.
vi.spyOn(process, 'emitWarning').mockImplementation(() => {});

const TOPIC = 'orders';
const ROUND = 300;

interface Order {
  readonly key: string;
  readonly value: string;
}

const orders: Order[] = Array.from({ length: 3 * ROUND }, (_, at) => ({
  key: `customer-${at % 20}`,
  value: `${at}`,
}));

const byKey = (records: readonly Order[]) => Object.groupBy(records, ({ key }) => key);

test('a group, a replay and a Kafka client get every record although a node is killed', async () => {
  await using cluster = await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS);
  await using stack = new AsyncDisposableStack();
  const client = stack.adopt(await cluster.connect(), (each) => each.close());
  await client.admin().createTopic({ name: TOPIC, partitionCount: 3 });
  const strings = { key: 'string', value: 'string' } as const;
  const kafka = new kafkajs.Kafka({
    brokers: [...cluster.nodes.values()].map((node) => node.kafkaAddress!),
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { retries: 10 },
  });

  const processed = new Set<string>();
  const members = [1, 2].map(() => client.consumer({ group: 'mail', topics: [TOPIC], ...strings }));
  const working = members.map(async (member) => {
    for await (const { value } of member) processed.add(value!);
  });

  const kafkaProducer = kafka.producer({
    idempotent: true,
    createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
  });
  await kafkaProducer.connect();
  await kafkaProducer.send({ topic: TOPIC, messages: orders.slice(0, ROUND) });
  await kafkaProducer.disconnect();

  const producer = client.producer(strings);
  const send = (some: readonly Order[]) =>
    Promise.all(some.map((order) => producer.send({ topic: TOPIC, ...order })));
  const [topic] = await client.admin().describeTopics([TOPIC]);
  const { leaderId } = topic!.partitions[0]!;
  await Promise.all([send(orders.slice(ROUND, 2 * ROUND)), cluster.node(leaderId).kill()]);
  await send(orders.slice(2 * ROUND));
  await until('the group has processed each record', () => processed.size === orders.length);
  for (const member of members) member.stop();
  await Promise.all(working);

  // The killed node leads again, so the readers below also check its recovered log.
  await cluster.bringBack(leaderId, client);
  const replayed: Order[] = [];
  const replay = async (): Promise<void> => {
    for await (const { key, value } of client.replay(TOPIC, strings))
      if (replayed.push({ key: key!, value: value! }) === orders.length) return;
  };
  await within(replay(), 'the replay');
  expect(byKey(replayed)).toEqual(byKey(orders));

  const consumed: Order[] = [];
  const consumer = kafka.consumer({ groupId: 'audit', maxWaitTimeInMs: 100 });
  stack.defer(() => consumer.disconnect());
  await consumer.connect();
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message: { key, value } }) => {
      consumed.push({ key: `${key}`, value: `${value}` });
    },
  });
  await until('the Kafka consumer has each record', () => consumed.length >= orders.length);
  expect(byKey(consumed)).toEqual(byKey(orders));
});
