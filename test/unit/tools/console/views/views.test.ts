import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

test('the views count what the cluster holds, and name what a dead broker leaves', async () => {
  const { call, send, pass, cluster } = await consoleWorld([1, 2, 3]);
  await send(30);
  await pass(6_000);
  const healthy = await call('cluster', {});
  expect(healthy).toMatchObject({ topicCount: 1, partitionCount: 3, records: 30, troubled: [] });
  expect(healthy.bytes).toBeGreaterThan(300);
  cluster.crash(3);
  await pass(15_000);
  const { brokers, troubledCount } = await call('cluster', {});
  expect(brokers[2]).toMatchObject({ isInService: false, leaders: 0, replicas: 3, outOfSync: 3 });
  expect(troubledCount).toBe(3);
  expect(await call('topics', {})).toMatchObject([
    { name: 't', problem: 'under-replicated', records: 30, replicationFactor: 3 },
  ]);
});

test('without a majority the views count silent brokers as down, and say what their totals lack', async () => {
  const { call, pass, cluster, send, preview } = await consoleWorld([1, 2, 3]);
  await send(30);
  await pass(2_000);
  // Neither leaves a closed port that would give it away.
  for (const id of [2, 3]) cluster.node(id).machine.crash('power');
  expect(await call('contact', {})).toEqual({
    histories: [],
    consoles: [{ nodeId: 1, host: expect.any(String), url: null }],
    isStale: true,
    silence: 'brokers 2, 3 do not answer',
  });
  await pass(15_000);
  expect(await call('cluster', {})).toMatchObject({
    controllerId: -1,
    troubledCount: 3,
    blockedCount: 3,
    records: 10,
    missing: 2,
    brokers: [{ state: 'answers' }, { state: 'no answer', leaders: 0 }, { state: 'no answer' }],
  });
  expect((await call('health', {})).problems.map(({ kind }) => kind).sort()).toEqual([
    'below-minimum',
    'no-controller',
    'partition-offline',
  ]);
  const topic = { problem: 'offline', records: 10, missing: 2 };
  expect([...(await call('topics', {})), await call('topic', { topic: 't' })]).toMatchObject([
    topic,
    topic,
  ]);
  expect(await call('broker', { nodeId: 2 })).toMatchObject({
    disk: null,
    replicas: 3,
    warning: expect.stringContaining('does not answer'),
  });
  await expect(call('brokerSettings', { nodeId: 2 })).rejects.toThrow('broker 2 does not answer');
  await expect(preview('deleteTopic', { topic: 't' })).rejects.toThrow('needs a controller');
  expect((await call('quorum', {})).leaderId).toBe(-1);
});

test('the views count more partitions than one call asks for', async () => {
  const { call, pass, cluster, context } = await consoleWorld();
  const topics = ['a', 'b', 'c'].map((name) => ({ name, partitionCount: 300 }));
  await cluster.run(context.session.admin.createTopics(topics));
  await call('cluster', {});
  await pass(6_000);
  expect(await call('cluster', {})).toMatchObject({ topicCount: 4, partitionCount: 903 });
  expect(await call('topics', {})).toMatchObject(
    ['a', 'b', 'c', 't'].map((name) => ({ name, records: 0 })),
  );
});

test('the problems of users come before those of internal topics', async () => {
  const { call, make, pass, cluster } = await consoleWorld([1, 2, 3]);
  await make('createTopic', { topic: '__redrive.q', partitions: 3, replicationFactor: 1 });
  cluster.crash(3);
  await pass(15_000);
  const { troubled } = await call('cluster', {});
  expect(troubled.map(({ topic }) => topic)).toEqual(['t', 't', 't', '__redrive.q']);
  expect((await call('health', {})).problems).toMatchObject([
    { kind: 'partition-offline' },
    { kind: 'under-replicated' },
    { kind: 'no-voter-to-spare' },
    { kind: 'broker-down' },
    { kind: 'few-copies', partitions: ['__redrive.q-0', '__redrive.q-1', '__redrive.q-2'] },
  ]);
});

test('a broker shows its replicas and its traffic, and the list of topics what they keep', async () => {
  const { call, make, pass, send } = await consoleWorld();
  await make('createTopic', { topic: 'u', settings: [['cleanup.policy', 'compact']] });
  await pass(6_000);
  await send(300);
  await pass(6_000);
  await call('messages', { topic: 't', order: 'oldest' });
  await pass(6_000);
  const { disk, partitions, incoming, outgoing } = await call('broker', { nodeId: 1 });
  expect(disk.replicaBytes).toBeGreaterThan(3_000);
  expect(partitions.reduce((sum, { bytes }) => sum + bytes, 0)).toBe(disk.replicaBytes);
  expect(Math.max(...incoming[1]) * 5).toBeCloseTo(disk.replicaBytes, -2);
  expect(Math.max(...outgoing[1])).toBeGreaterThan(0);
  await expect(call('broker', { nodeId: 9 })).rejects.toThrow('no broker 9');
  expect((await call('topics', {})).map(({ retention }) => retention)).toEqual([
    { ms: 604_800_000, bytes: null, isCompacted: false },
    { ms: null, bytes: null, isCompacted: true },
  ]);
});

test('a broker is not drained while it holds a deleted topic', async () => {
  const { call, make } = await consoleWorld([1, 2, 3]);
  await make('deleteTopic', { topic: 't' });
  await make('setBrokerSetting', { nodeId: 3, name: 'cordoned.log.dirs', value: '*' });
  const states = async () => [
    (await call('cluster', {})).brokers[2].state,
    (await call('broker', { nodeId: 3 })).state,
  ];
  expect(await states()).toEqual(['draining', 'draining']);
  const [{ topicId }] = await call('deletedTopics', {});
  await make('purgeTopic', { topic: 't', topicId });
  expect(await states()).toEqual(['drained', 'drained']);
});
