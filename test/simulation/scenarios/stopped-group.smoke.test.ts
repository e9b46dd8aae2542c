import { expect, test } from 'vitest';
import { offsetsIn } from '../../../src/api/kafka/apis/offset-commit.ts';
import { openClient } from '../../../src/client/client.ts';
import { recordingLogger } from '../../support/recording-logger.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { written } from './one-partition.ts';

const PARTITION = { topic: 't', partition: 0 };
const GROUP = { group: 'g', topics: ['t'], from: 'earliest', value: 'string' };

/** Node 1 has the records a, b and c. Node 2 has only a, and is down. */
async function open() {
  const cluster = new ServerCluster(1, [3]);
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id))));
  const { clients, transport } = cluster;
  const log = [];
  const options = { brokers: [`${hostOf(3)}:9095`], logger: recordingLogger(log) };
  const client = await cluster.run(openClient(options, { env: clients.env, transport }));
  const admin = client.admin();
  const step = async (work) => {
    await cluster.run(Promise.resolve(work));
    await cluster.pass(3_000);
  };
  const producer = client.producer({ value: 'string', idempotent: false });
  const send = async (values) => {
    for (const value of values) await cluster.run(producer.send({ topic: 't', value }));
  };
  const configs = { 'min.insync.replicas': '1' };
  await step(admin.createTopic({ name: 't', partitionCount: 1, configs }));
  await step(admin.reassignPartitions({ partitions: [{ ...PARTITION, replicaIds: [1, 2] }] }));
  // This creates the topic of offsets while all nodes are up.
  await step(admin.resetGroupOffsets('other', [{ ...PARTITION, to: 'earliest' }]));
  await send('a');
  await step(cluster.crash(2));
  await send('bc');
  return {
    client,
    step,
    send,
    losses: () => log.filter(({ message }) => message.includes('has lost records')),
    /** Returns what the group reads. The record `stuck` never finishes. */
    async read(stuck) {
      let values = '';
      const consumer = client.consumer({ ...GROUP, closeTimeoutMs: 100 });
      const handle = async ({ value }) => {
        values += value;
        if (value === stuck) await new Promise(() => {});
      };
      void consumer.run({ concurrency: 4 }, handle);
      await cluster.pass(8_000);
      await step(consumer.close());
      return values;
    },
    async elect(unclean) {
      if (!unclean) await step(cluster.start(2));
      await step(cluster.crash(1));
      if (!unclean) return;
      await step(cluster.start(2));
      await step(admin.electLeaders([PARTITION], { unclean }));
    },
  };
}

const COMMITTERS = {
  'a member': async ({ read }) => expect(await read()).toBe('abc'),
  'a reset': ({ client, step }) =>
    step(client.admin().resetGroupOffsets('g', [{ ...PARTITION, to: 'latest' }])),
  'a pipeline': async ({ client, step }) => {
    const pipeline = client.pipeline(GROUP, () => {});
    for (let count = 0; count < 3; count++) await step();
    await step(pipeline.close());
  },
};

test.each([
  ['a member', 'xyz'],
  ['a member', 'xy'],
  ['a reset', 'xyz'],
  ['a pipeline', 'xyz'],
])('a group goes back from the offset of %s when %s replace lost records', async (by, values) => {
  const world = await open();
  await COMMITTERS[by](world);
  await world.elect(true);
  await world.send(values);
  expect(await world.read()).toBe(values);
  expect(await world.read()).toBe('');
  expect(world.losses()).toMatchObject([{ level: 'warn', fields: { offset: 1 } }]);
});

test.each([true, false])(
  'records finished out of order hide no new ones (unclean: %s)',
  async (unclean) => {
    const world = await open();
    expect(await world.read('a')).toBe('abc');
    await world.elect(unclean);
    await world.send('xyz');
    expect(await world.read('a')).toBe('axyz');
    expect(await world.read()).toBe('a');
  },
);

test('a wrong epoch of a Kafka client rewinds nothing', async () => {
  const { cluster, client, crash, start, send } = await written();
  await crash(1);
  await start(1);
  for (const value of ['read', 'unread']) await send(value);
  const committed = { committedOffset: 2, committedLeaderEpoch: 0, committedMetadata: '' };
  const offsets = offsetsIn([{ name: 't', partitions: [{ partitionIndex: 0, ...committed }] }]);
  const groupsOf = (id) => cluster.node(id).server.broker.services.groups;
  const coordinator = await cluster.run(groupsOf(2).find('g'));
  await cluster.pass(1_000);
  const commit = { memberId: '', instanceId: null, generation: -1, offsets };
  await cluster.run(groupsOf(coordinator).commit('g', commit));
  const member = client.consumer({ group: 'g', topics: ['t'], value: 'string' });
  const { value: record } = await cluster.run(member[Symbol.asyncIterator]().next());
  expect(record.value).toBe('<unread>');
});
