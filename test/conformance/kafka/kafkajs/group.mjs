// kafkajs as a member of a group, and its admin client.
import { createRequire } from 'node:module';
import { assigned, job, positions, read, serve, unsupported } from '../harness/group.mjs';

const require = createRequire(process.env.CLIENT_PACKAGES);
const { Kafka, logLevel } = require('kafkajs');

const { groupId, topic, sessionTimeoutMs } = job;
const kafka = new Kafka({
  brokers: job.server.split(','),
  clientId: 'conformance',
  logLevel: logLevel.ERROR,
  retry: { initialRetryTime: 100, maxRetryTime: 500, retries: 80 },
});
const admin = kafka.admin({ retry: { retries: 3, initialRetryTime: 100, maxRetryTime: 300 } });
await admin.connect();
let consumer;
let producer;
let transaction;

await serve({
  async join({ instanceId, isCooperative, isModern }) {
    if (isModern) unsupported('kafkajs has only the classic protocol');
    if (instanceId) unsupported('kafkajs has no static members');
    if (isCooperative) unsupported('kafkajs has only the eager protocol');
    consumer = kafka.consumer({
      groupId,
      sessionTimeout: sessionTimeoutMs,
      rebalanceTimeout: 20_000,
      // It sends heartbeats only between two fetches.
      heartbeatInterval: 500,
      maxWaitTimeInMs: 300,
    });
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) =>
      assigned(payload.memberAssignment[topic] ?? []),
    );
    await consumer.connect();
    await consumer.subscribe({ topics: [topic], fromBeginning: true });
    await consumer.run({
      autoCommit: false,
      eachMessage: async ({ partition, message }) => read(partition, message.offset, message.value),
    });
  },
  async commit({ metadata }) {
    const offsets = [...positions].map(([partition, offset]) => ({
      topic,
      partition,
      offset: String(offset),
      metadata,
    }));
    await consumer.commitOffsets(offsets);
  },
  async begin() {
    if (producer === undefined) {
      producer = kafka.producer({ transactionalId: groupId, idempotent: true });
      await producer.connect();
    }
    transaction = await producer.transaction();
  },
  async send(message) {
    await transaction.send({ topic, messages: [message] });
  },
  async sendOffsets() {
    const partitions = [...positions].map(([partition, at]) => ({ partition, offset: String(at) }));
    await transaction.sendOffsets({ consumerGroupId: groupId, topics: [{ topic, partitions }] });
  },
  async end({ commits }) {
    await (commits ? transaction.commit() : transaction.abort());
  },
  async leave() {
    await consumer.disconnect();
  },
  async committed() {
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: [topic] });
    return partitions.map((each) => [each.partition, Number(each.offset), each.metadata]);
  },
  async list() {
    const { groups } = await admin.listGroups();
    return groups.map((each) => each.groupId);
  },
  async describe() {
    const { AssignerProtocol } = require('kafkajs');
    const [group] = (await admin.describeGroups([groupId])).groups;
    const members = group.members.map(({ memberAssignment }) =>
      memberAssignment.length === 0
        ? []
        : (AssignerProtocol.MemberAssignment.decode(memberAssignment)?.assignment[topic] ?? []),
    );
    return { state: group.state, members };
  },
  async reset({ offsets }) {
    const partitions = offsets.map(([partition, offset]) => ({
      partition,
      offset: String(offset),
    }));
    await admin.setOffsets({ groupId, topic, partitions });
  },
  async delete() {
    await admin.deleteGroups([groupId]).catch((error) => {
      throw error.groups?.[0]?.error ?? error;
    });
  },
});
