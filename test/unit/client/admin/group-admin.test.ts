import { afterAll, beforeAll, expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { toErrorMessage } from '../../../../src/base/rpc/error-message.ts';
import { outcomesOf } from '../../../../src/client/admin/failed-items.ts';
import { GroupAdmin } from '../../../../src/client/admin/group-admin.ts';
import { openClient } from '../../../../src/client/client.ts';
import { CoordinatorCalls } from '../../../../src/client/cluster/coordinator-calls.ts';
import { startBroker } from '../../../../src/testing/main.ts';
import { simulatedEnv } from '../../../simulation/env/simulated-env.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

let broker;
let client;
let admin;
let count = 0;
beforeAll(async () => {
  broker = await startBroker({ settings: { 'offsets.topic.num.partitions': '2' } });
  client = await broker.connect();
  admin = client.admin();
});
afterAll(async () => {
  await client.close();
  await broker.close();
});

/** A group, and a topic of two partitions with three records each, at 1, 2 and 3 s. */
async function setUp() {
  const topic = `t${count++}`;
  await admin.createTopic({ name: topic, partitionCount: 2 });
  const producer = client.producer();
  for (const timestampMs of [1000, 2000, 3000]) {
    for (const partition of [0, 1]) {
      await producer.send({ topic, partition, value: 'v', timestampMs });
    }
  }
  await producer.close();
  const reset = async (...resets) => {
    const outcomes = await outcomesOf(admin.resetGroupOffsets(topic, resets));
    return outcomes.map(({ partition, offset, previousOffset, error }) =>
      error === undefined ? `${partition}: ${previousOffset} -> ${offset}` : error.message,
    );
  };
  return { topic, group: topic, reset };
}

test('a group goes on where it is told to, and tells how far it is behind', async () => {
  const { topic, group, reset } = await setUp();
  expect(await reset({ topic, to: 'latest' })).toEqual(['0: -1 -> 3', '1: -1 -> 3']);
  expect(await reset({ topic, to: { last: 9 } })).toEqual(['0: 3 -> 0', '1: 3 -> 0']);
  expect(await reset({ topic, to: { last: 0 } })).toEqual(['0: 0 -> 3', '1: 0 -> 3']);
  expect(await reset({ topic, to: { timestampMs: 1500 } })).toEqual(['0: 3 -> 1', '1: 3 -> 1']);
  expect(await reset({ topic, partition: 1, to: { timestampMs: 9000 } })).toEqual(['1: 1 -> 3']);
  expect(await reset({ topic, partition: 0, to: { offset: 2 }, metadata: 'm' })).toEqual([
    '0: 1 -> 2',
  ]);
  expect(await admin.describeGroup(group)).toMatchObject({
    groupId: group,
    state: 'Empty',
    members: [],
    partitions: [
      { topic, partition: 0, offset: 2, endOffset: 3, lag: 1, metadata: 'm', memberId: '' },
      { topic, partition: 1, offset: 3, endOffset: 3, lag: 0, metadata: '' },
    ],
  });
  expect(await reset({ topic, to: 'earliest' })).toEqual(['0: 2 -> 0', '1: 3 -> 0']);
});

test('what cannot be reset says why, and the rest is', async () => {
  const { topic, reset } = await setUp();
  const outcomes = await reset(
    { topic, partition: 0, to: { offset: 4 } },
    { topic, partition: 1, to: 'latest' },
    { topic, partition: 2, to: 'latest' },
    { topic: 'none', to: 'latest' },
  );
  expect(outcomes).toEqual([
    `${topic}-0 has offsets from 0 to 3, not 4`,
    '1: -1 -> 3',
    expect.stringContaining('there is no partition 2'),
    expect.stringContaining("there is no topic 'none'"),
  ]);
  await expect(reset({ topic, to: 'first' })).rejects.toThrow("to must be one of 'earliest'");
  await expect(reset({ topic, partition: -1, to: 'latest' })).rejects.toThrow('whole number');
  await expect(admin.describeGroup(7)).rejects.toThrow('the id of a group must be a text');
});

test('a reset that is only checked changes nothing', async () => {
  const { topic, group } = await setUp();
  const resets = [{ topic, to: 'latest' }];
  const checked = await admin.resetGroupOffsets(group, resets, { validateOnly: true });
  expect(checked.map(({ offset }) => offset)).toEqual([3, 3]);
  await expect(admin.describeGroup(group)).rejects.toMatchObject({ code: 'GROUP_ID_NOT_FOUND' });
});

test('a group with members is shown with them, and left alone', async () => {
  const { topic, group } = await setUp();
  const consumer = client.consumer({ group, topics: [topic] });
  for await (const _ of consumer) break;
  const { state, type, members, partitions } = await admin.describeGroup(group);
  expect({ state, type }).toEqual({ state: 'Stable', type: 'consumer' });
  const [{ memberId, partitions: reads }] = members;
  expect(reads).toEqual([0, 1].map((partition) => ({ topic, partition })));
  const unread = { offset: -1, endOffset: 3, lag: 3, committedMs: -1, memberId };
  expect(partitions).toMatchObject([unread, unread]);
  for (const validateOnly of [true, false]) {
    const reset = admin.resetGroupOffsets(group, [{ topic, to: 'latest' }], { validateOnly });
    await expect(reset).rejects.toMatchObject({ code: 'NON_EMPTY_GROUP' });
  }
  await expect(admin.deleteGroup(group)).rejects.toThrow('has members; stop them first');
  const [refused] = await outcomesOf(admin.deleteGroupOffsets(group, [{ topic, partition: 0 }]));
  expect(refused.error.code).toBe('GROUP_SUBSCRIBED_TO_TOPIC');
  await consumer.close();
  await admin.deleteGroup(group);
});

test('offsets are deleted by topic or partition, and then the group', async () => {
  const { topic, group, reset } = await setUp();
  await reset({ topic, to: 'latest' });
  expect(await outcomesOf(admin.deleteGroupOffsets(group, ['none']))).toEqual([]);
  const deleted = await admin.deleteGroupOffsets(group, [{ topic, partition: 1 }]);
  expect(deleted).toEqual([{ topic, partition: 1, error: undefined }]);
  expect((await admin.describeGroup(group)).partitions).toMatchObject([
    { offset: 3, lag: 0 },
    { offset: -1, lag: 3 },
  ]);
  await reset({ topic, to: 'latest' });
  expect(await admin.deleteGroupOffsets(group, [topic])).toHaveLength(2);
  await reset({ topic, to: 'latest' });
  await admin.deleteGroup(group);
  await expect(admin.deleteGroup(group)).rejects.toMatchObject({ code: 'GROUP_ID_NOT_FOUND' });
});

/** Three nodes that coordinate some of the groups `g0`, `g1`, … each. */
async function groupCluster() {
  const cluster = await ServerCluster.started(5);
  const { env } = cluster.clients;
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const { transport } = cluster;
  const own = (await cluster.run(openClient({ brokers }, { env, transport }))).admin();
  const spec = { name: 't', partitionCount: 1, replicationFactor: 3 };
  await cluster.run(own.createTopic(spec));
  const groups = Array.from({ length: 9 }, (_, at) => `g${at}`);
  for (const group of groups) {
    await cluster.run(own.resetGroupOffsets(group, [{ topic: 't', to: 'latest' }]));
  }
  return { cluster, admin: own, groups };
}

test('the groups of all brokers are listed, without those of one that is down', async () => {
  const { cluster, admin: own, groups } = await groupCluster();
  const all = await cluster.run(own.listGroups());
  expect(all.errors).toEqual([]);
  expect(all.groups.map(({ groupId }) => groupId)).toEqual(groups);
  const coordinators = new Set(all.groups.map(({ coordinatorId }) => coordinatorId));
  expect(coordinators).toEqual(new Set([1, 2, 3]));
  cluster.crash(3);
  const some = await cluster.run(own.listGroups());
  expect(some.errors).toMatchObject([{ code: 'NETWORK_EXCEPTION' }]);
  const left = all.groups.filter(({ coordinatorId }) => coordinatorId !== 3);
  expect(some.groups).toEqual(left);
});

test('the list of groups says when some can have no coordinator', async () => {
  const settings = { 'offsets.topic.num.partitions': '2', 'offsets.topic.replication.factor': '1' };
  const { cluster, client, run, pass } = await clientWorld({ nodes: 2, settings });
  await cluster.addTopic('t');
  await run(client.admin().resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await cluster.killNode(2);
  await pass(5_000);
  expect((await run(client.admin().listGroups())).errors.at(-1)?.code).toBe(
    'COORDINATOR_NOT_AVAILABLE',
  );
});

test('a group whose coordinator is gone is asked for where it is coordinated then', async () => {
  const { cluster, admin: own } = await groupCluster();
  const { groups } = await cluster.run(own.listGroups());
  const moved = groups.find(({ coordinatorId }) => coordinatorId === 3);
  cluster.crash(3);
  const reset = own.resetGroupOffsets(moved.groupId, [{ topic: 't', to: 'earliest' }]);
  expect(await cluster.run(reset)).toMatchObject([{ offset: 0, error: undefined }]);
  const found = (await cluster.run(own.listGroups())).groups;
  expect(found.find(({ groupId }) => groupId === moved.groupId).coordinatorId).not.toBe(3);
});

test.each(['NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE'])(
  'who says %s of an offset is asked again, by way of another broker',
  async (name) => {
    const { env, scheduler } = simulatedEnv({ seed: 1 });
    const place = { topic: 't', partition: 0 };
    const rows = [Errors[name], Errors[name], Errors.GROUP_SUBSCRIBED_TO_TOPIC].values();
    const rotates = [];
    const channels = {
      channelOf: () => ({}),
      callAny: async (_, __, options) => {
        rotates.push(options.rotate);
        return { nodeId: 1 };
      },
      callNode: async (_, { path }) =>
        path.endsWith('DescribeGroup')
          ? { members: [], offsets: [{ ...place, offset: 1 }] }
          : { partitions: [{ ...place, error: toErrorMessage(rows.next().value) }] },
    };
    const groups = new GroupAdmin(30_000, new CoordinatorCalls(30_000, env, channels), {});
    const [refused] = await scheduler.complete(groups.deleteOffsets('g', ['t'], {}));
    expect(refused.error.code).toBe('GROUP_SUBSCRIBED_TO_TOPIC');
    expect(rotates).toEqual([false, false, true, true]);
  },
);

test('a reset names the id of its topic, so that a coordinator that lags cannot take a namesake', async () => {
  const { env, scheduler } = simulatedEnv({ seed: 1 });
  const place = { topic: 't', partition: 0 };
  const sent = [];
  const channels = {
    channelOf: () => ({}),
    callAny: async () => ({ nodeId: 1 }),
    callNode: async (_, __, { offsets = [] }) => {
      sent.push(...offsets);
      return { members: [], offsets };
    },
  };
  const groups = new GroupAdmin(30_000, new CoordinatorCalls(30_000, env, channels), {
    describeTopics: async () => [{ name: 't', topicId: 'new', partitions: [] }],
    listOffsets: async () => [{ ...place, offset: 3 }],
  });
  await scheduler.complete(groups.resetOffsets('g', [{ ...place, to: 'latest' }], {}));
  expect(sent).toMatchObject([{ offset: 3, topicId: 'new' }]);
});
