// @platformatic/kafka as a member of a group, and its admin client.
import { createRequire } from 'node:module';
import { assigned, job, positions, read, serve, unsupported } from '../harness/group.mjs';

const require = createRequire(process.env.CLIENT_PACKAGES);
const { Admin, Consumer, MessagesStreamFallbackModes, MessagesStreamModes, Producer } =
  await import(require.resolve('@platformatic/kafka'));

const { groupId, topic, sessionTimeoutMs } = job;
const options = {
  clientId: 'conformance',
  bootstrapBrokers: job.server.split(','),
  retries: 80,
  retryDelay: 250,
};
const admin = new Admin(options);
let consumer;
let producer;
let transaction;
/** The last message of each partition: a transaction takes its offsets from them. */
const latest = new Map();
let told = '';
const owned = () => consumer.assignments?.find((each) => each.topic === topic)?.partitions ?? [];

await serve({
  async join({ instanceId, isCooperative, isModern }) {
    const classic = {
      sessionTimeout: sessionTimeoutMs,
      heartbeatInterval: 500,
      protocols: [{ name: isCooperative ? 'cooperative-sticky' : 'roundrobin', version: 1 }],
    };
    consumer = new Consumer({
      ...options,
      groupId,
      rebalanceTimeout: 60_000,
      maxWaitTime: 100,
      ...(isModern ? { groupProtocol: 'consumer' } : classic),
      ...(instanceId ? { groupInstanceId: instanceId } : {}),
    });
    const stream = await consumer.consume({
      topics: [topic],
      autocommit: false,
      mode: MessagesStreamModes.COMMITTED,
      fallbackMode: MessagesStreamFallbackModes.EARLIEST,
    });
    stream.on('data', (message) => {
      const { partition, offset, value } = message;
      // The client delivers a fetch from before a rebalance, and then goes back to the committed
      // offsets.
      const isNew = offset >= (positions.get(partition) ?? 0);
      if (!isNew || !owned().includes(partition)) return;
      latest.set(partition, message);
      read(partition, offset, value);
    });
    stream.on('error', (error) => console.error(error));
    // Not all changes come with an event that tells them.
    setInterval(() => {
      const partitions = owned();
      if (String(partitions) !== told) assigned(partitions);
      told = String(partitions);
    }, 20);
  },
  async commit({ metadata }) {
    if (metadata) unsupported('the client commits no metadata');
    const offsets = [...positions].map(([partition, offset]) => ({
      topic,
      partition,
      offset: BigInt(offset),
      leaderEpoch: -1,
    }));
    await consumer.commit({ offsets });
  },
  async begin() {
    // Unless it is told otherwise, a new producer says that it is producer 0, and a coordinator
    // that knows the id refuses it.
    const isNew = { producerId: -1n, producerEpoch: -1 };
    producer ??= new Producer({ ...options, ...isNew, transactionalId: groupId, idempotent: true });
    transaction = await producer.beginTransaction();
  },
  async send({ partition, value }) {
    await transaction.send({ messages: [{ topic, partition, value: Buffer.from(value) }] });
  },
  async sendOffsets() {
    await transaction.addConsumer(consumer);
    for (const message of latest.values()) await transaction.addOffset(message);
  },
  async end({ commits }) {
    await (commits ? transaction.commit() : transaction.abort());
  },
  async leave() {
    await consumer.close(true);
  },
  async list() {
    return [...(await admin.listGroups()).keys()];
  },
  async describe() {
    const group = (await admin.describeGroups({ groups: [groupId] })).get(groupId);
    const members = [...group.members.values()].map(({ assignments }) =>
      (assignments.get(topic)?.partitions ?? []).toSorted(),
    );
    return { state: group.state, members };
  },
  async reset({ offsets }) {
    const partitionOffsets = offsets.map(([partition, offset]) => ({
      partition,
      offset: BigInt(offset),
    }));
    await admin.alterConsumerGroupOffsets({ groupId, topics: [{ name: topic, partitionOffsets }] });
  },
  async delete() {
    await admin.deleteGroups({ groups: [groupId] });
  },
});
