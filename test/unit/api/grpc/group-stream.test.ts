import { expect, test } from 'vitest';
import { GroupStream } from '../../../../src/api/grpc/group-stream.ts';
import { groupMethods } from '../../../../src/base/rpc/api/services.ts';
import { ApiWorld, StreamClient } from './api-world.ts';

const membership = {
  groupId: 'g',
  memberId: '',
  memberEpoch: 0,
  instanceId: '',
  clientId: 'c',
  rack: '',
  topics: ['t'],
  topicPattern: '',
  sessionTimeoutMs: 0,
  rebalanceTimeoutMs: 5_000,
};
const request = { commits: [], leave: false };

async function openGroups() {
  const grpc = await ApiWorld.open({ 'offsets.topic.num.partitions': '1' });
  expect(await grpc.call(groupMethods.findCoordinator, { groupId: 'g' })).toEqual({ nodeId: 1 });
  const open = () => {
    const client = new StreamClient(grpc, groupMethods.join);
    const send = (message) => client.stream.send({ ...request, ...message });
    return { client, send };
  };
  return { grpc, open };
}

const parts = ({ assignment }) => assignment?.partitions.map(({ partition }) => partition).join();

test('a member is told what to read, at once and when that changes', async () => {
  const { open } = await openGroups();
  const a = open();
  a.send({ correlationId: 1, membership });
  const [joined] = await a.client.received(1);
  expect(joined).toMatchObject({ correlationId: 1, memberEpoch: 1 });
  expect(joined.assignment.partitions[0]).toMatchObject({ topic: 't', committedOffset: -1 });
  const b = open();
  b.send({ correlationId: 1, membership });
  const [, news] = await a.client.received(2);
  expect([news.correlationId, parts(news)]).toEqual([0, '0']);
  const { topicId } = joined.assignment.partitions[0];
  a.send({ correlationId: 2, owned: { partitions: [{ topicId, partition: 0 }] } });
  expect(parts((await b.client.received(2))[1])).toBe('1');
  a.send({ correlationId: 3, leave: true });
  expect(parts((await b.client.received(3))[2])).toBe('0,1');
});

test('offsets are committed in the stream, each with its outcome', async () => {
  const { grpc, open } = await openGroups();
  const { client, send } = open();
  send({ correlationId: 1, membership });
  const offset = (partition, at) => ({ topic: 't', partition, offset: at, metadata: 'm' });
  send({ correlationId: 2, commits: [offset(0, 5), offset(7, 5)] });
  const response = (await client.received(2))[1];
  expect(response.commits.map(({ error }) => error?.name)).toEqual([
    undefined,
    'STALE_MEMBER_EPOCH',
  ]);
  const group = await grpc.call(groupMethods.describeGroup, { groupId: 'g' });
  expect(group).toMatchObject({
    state: 'Stable',
    type: 'consumer',
    members: [{ clientId: 'c' }],
    offsets: [{ topic: 't', partition: 0, offset: 5, metadata: 'm' }],
  });
});

test.each([
  [{ correlationId: 1 }, 'INVALID_REQUEST: the first message of a member has no membership'],
  [{ correlationId: 0, membership }, 'INVALID_REQUEST: correlation id 0 is not above 0'],
  [
    { correlationId: 1, membership: { ...membership, topics: [], topicPattern: '(' } },
    'INVALID_REGULAR_EXPRESSION',
  ],
  [
    { correlationId: 1, membership: { ...membership, sessionTimeoutMs: 5 } },
    'INVALID_SESSION_TIMEOUT: a session time-out of 5 ms was asked for; it has to be from 1000',
  ],
])('%o ends the stream with a reason', async (message, reason) => {
  const { open } = await openGroups();
  const { client, send } = open();
  send(message);
  expect(await client.closed()).toContain(reason);
});

test('a broker that stops sends its members away', async () => {
  const { grpc, open } = await openGroups();
  const { client, send } = open();
  send({ correlationId: 1, membership });
  await client.received(1);
  grpc.api.stop();
  expect(await client.closed()).toContain('BROKER_STOPPING');
});

test('who is gone while its coordinator still reads its log does not join', async () => {
  const { promise: loaded, resolve: load } = Promise.withResolvers();
  let joins = 0;
  const member = { join: async () => joins++, close() {} };
  const stream = new GroupStream(
    { as: () => ({ openMember: () => loaded }) },
    undefined,
    { send() {} },
    'h',
  );
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  stream.onMessage({ ...request, correlationId: 1, membership });
  await settled();
  stream.onClose();
  load(member);
  await settled();
  expect(joins).toBe(0);
});

test('a member that names no rebalance time-out has time to give up partitions', async () => {
  const { grpc, open } = await openGroups();
  const [a, b] = [open(), open()];
  for (const { client, send } of [a, b]) {
    send({ correlationId: 1, membership: { ...membership, rebalanceTimeoutMs: 0 } });
    await client.received(1);
  }
  await grpc.world.pass(5_000);
  expect((await grpc.call(groupMethods.describeGroup, { groupId: 'g' })).members).toHaveLength(2);
});
