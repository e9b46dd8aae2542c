// librdkafka through @confluentinc/kafka-javascript as a member of a group, and its admin client.
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { assigned, job, positions, read, serve, unsupported } from '../harness/group.mjs';

const require = createRequire(process.env.CLIENT_PACKAGES);
const {
  AdminClient,
  CODES,
  ConsumerGroupStates,
  KafkaConsumer,
  Producer,
} = require('@confluentinc/kafka-javascript');

const { groupId, topic, sessionTimeoutMs } = job;
const settings = { 'bootstrap.servers': job.server, 'reconnect.backoff.max.ms': 500 };
const admin = AdminClient.create(settings);
let consumer;
let polling;
let producer;

const call = (target, method, ...args) =>
  new Promise((resolve, reject) => {
    target[method](...args, (error, result) => (error ? reject(error) : resolve(result)));
  });

async function poll() {
  let told = '';
  while (consumer !== undefined) {
    const messages = await call(consumer, 'consume', 100).catch(() => []);
    if (consumer === undefined) return;
    const partitions = consumer.assignments().map(({ partition }) => partition);
    if (String(partitions) !== told) assigned(partitions);
    told = String(partitions);
    for (const { partition, offset, value } of messages) read(partition, offset, value);
  }
}

await serve({
  async join({ instanceId, isCooperative, isModern }) {
    const classic = {
      'session.timeout.ms': sessionTimeoutMs,
      'heartbeat.interval.ms': 500,
      'partition.assignment.strategy': isCooperative ? 'cooperative-sticky' : 'range',
    };
    const made = new KafkaConsumer(
      {
        ...settings,
        'group.id': groupId,
        rebalance_cb: true,
        'enable.auto.commit': false,
        'fetch.wait.max.ms': 100,
        ...(isModern ? { 'group.protocol': 'consumer' } : classic),
        ...(instanceId ? { 'group.instance.id': instanceId } : {}),
      },
      { 'auto.offset.reset': 'earliest' },
    );
    await call(made, 'connect', {});
    made.setDefaultConsumeTimeout(100);
    made.subscribe([topic]);
    consumer = made;
    polling = poll().catch(console.error);
  },
  commit({ metadata = '' }) {
    const offsets = [...positions].map(([partition, offset]) => ({
      topic,
      partition,
      offset,
      metadata,
    }));
    consumer.commitSync(offsets);
  },
  async begin() {
    if (producer === undefined) {
      producer = new Producer({ ...settings, 'transactional.id': groupId, dr_cb: true });
      await call(producer, 'connect', {});
      producer.setPollInterval(10);
      await call(producer, 'initTransactions', 30_000);
    }
    await call(producer, 'beginTransaction');
  },
  async send({ partition, value }) {
    producer.produce(topic, partition, Buffer.from(value));
    const [error] = await once(producer, 'delivery-report');
    if (error) throw error;
  },
  async sendOffsets() {
    const offsets = [...positions].map(([partition, offset]) => ({ topic, partition, offset }));
    await call(producer, 'sendOffsetsToTransaction', offsets, consumer, 30_000);
  },
  async end({ commits }) {
    await call(producer, commits ? 'commitTransaction' : 'abortTransaction', 30_000);
  },
  async leave() {
    const leaving = consumer;
    consumer = undefined;
    // The binding frees the consumer on another thread, even while a `consume` holds messages of
    // it.
    await polling;
    await call(leaving, 'disconnect');
  },
  async committed() {
    const [{ partitions }] = await call(admin, 'listConsumerGroupOffsets', [{ groupId }], {});
    return partitions
      .map(({ partition, offset, metadata }) => [partition, offset, metadata])
      .sort(([a], [b]) => a - b);
  },
  async list() {
    const { groups } = await call(admin, 'listGroups', {});
    return groups.map((each) => each.groupId);
  },
  async describe() {
    const [group] = (await call(admin, 'describeGroups', [groupId], {})).groups;
    const state = Object.keys(ConsumerGroupStates).find(
      (name) => ConsumerGroupStates[name] === group.state,
    );
    const members = group.members.map(({ assignment }) =>
      assignment.topicPartitions.map(({ partition }) => partition).sort(),
    );
    return { state: state.charAt(0) + state.slice(1).toLowerCase(), members };
  },
  reset: () => unsupported('the binding has no call for it'),
  async delete() {
    const [{ error }] = await call(admin, 'deleteGroups', [groupId], {});
    if (error?.code)
      throw new Error(Object.keys(CODES.ERRORS).find((name) => CODES.ERRORS[name] === error.code));
  },
});
