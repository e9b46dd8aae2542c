import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { toErrorMessage } from '../../../../src/base/rpc/error-message.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { createAdmin } from '../../../../src/client/admin/admin.ts';
import { AdminCalls } from '../../../../src/client/admin/admin-calls.ts';
import { outcomesOf } from '../../../../src/client/admin/failed-items.ts';
import type { BrokerChannels } from '../../../../src/client/cluster/broker-channels.ts';
import { ClusterMetadata } from '../../../../src/client/cluster/cluster-metadata.ts';
import { LeaderCalls } from '../../../../src/client/cluster/leader-calls.ts';
import { simulatedEnv } from '../../../simulation/env/simulated-env.ts';
import { clientWorld } from '../../../support/client-world.ts';

/** An admin whose calls are written down and answered with `answer`. */
function setUp(response: unknown) {
  const calls: { method: string; request: unknown; options: unknown }[] = [];
  const channels = {
    callAny: async (method: { path: string }, request: unknown, options: unknown) => {
      calls.push({ method: method.path.split('/').at(-1)!, request, options });
      return response;
    },
    channelOf: () => undefined,
  } as unknown as BrokerChannels;
  const { env } = simulatedEnv({ seed: 1 });
  const metadata = new ClusterMetadata({ requestTimeoutMs: 2000, maxAgeMs: 60_000 }, env, channels);
  const leaders = new LeaderCalls(env, channels, metadata);
  return {
    admin: createAdmin(new AdminCalls(30_000, env, channels, leaders, silentLogger), undefined),
    calls,
  };
}

const exists = toErrorMessage(Errors.TOPIC_ALREADY_EXISTS);

test('topics are made, listed and told apart by a real call', async () => {
  const { client, run, failure, cluster } = await clientWorld();
  const admin = client.admin();
  const made = await run(admin.createTopic({ name: 'orders', partitionCount: 3 }));
  expect(made).toMatchObject({ name: 'orders', partitionCount: 3 });
  const foreign = { name: 'six', numPartitions: 6 } as never;
  await expect(run(admin.createTopic(foreign))).rejects.toThrow('give `partitionCount`');
  const described = await run(admin.describeTopic('orders'));
  expect(described.partitions).toHaveLength(3);
  const again = await failure(admin.createTopic({ name: 'orders' }));
  expect(again).toMatchObject({ code: 'TOPIC_ALREADY_EXISTS' });
  expect(again.message).toBe('topic "orders" exists');
  expect((await run(admin.capabilities())).clusterId).toBe(
    cluster.servers.node(1).server.clusterId,
  );
  expect((await run(admin.describeCluster())).brokers).toHaveLength(1);
});

test('a list answers item by item and does not throw', async () => {
  const { client, run } = await clientWorld();
  const admin = client.admin();
  await run(admin.createTopic({ name: 'a' }));
  const outcomes = await run(outcomesOf(admin.createTopics([{ name: 'a' }, { name: 'b' }])));
  expect(outcomes.map(({ name, error }) => [name, error?.code])).toEqual([
    ['a', 'TOPIC_ALREADY_EXISTS'],
    ['b', undefined],
  ]);
});

test('settings are sent as texts, and defaults are left to the broker', async () => {
  const { admin, calls } = setUp({ topics: [] });
  const configs = { 'retention.ms': 5, 'compression.type': 'zstd', preallocate: false };
  await admin.createTopics([{ name: 'orders', configs }], { validateOnly: true });
  expect(calls[0]!.request).toEqual({
    topics: [
      {
        name: 'orders',
        partitionCount: 0,
        replicationFactor: 0,
        configs: { 'retention.ms': '5', 'compression.type': 'zstd', preallocate: 'false' },
      },
    ],
    validateOnly: true,
    force: false,
  });
});

test('the time and the signal of a call are passed on', async () => {
  const { admin, calls } = setUp({ topics: [] });
  const { signal } = new AbortController();
  await admin.listTopics();
  await admin.listTopics({ timeoutMs: 5, signal });
  expect(calls.map(({ options }) => options)).toEqual([
    { timeoutMs: 30_000, attemptTimeoutMs: 5_000, signal: undefined },
    { timeoutMs: 5, attemptTimeoutMs: 5_000, signal },
  ]);
});

test('changes of settings and the place a value comes from', async () => {
  const { admin, calls } = setUp({
    topics: [
      {
        name: 'orders',
        entries: [{ name: 'x', value: '1', source: 'CONFIG_SOURCE_TOPIC', documentation: '' }],
      },
    ],
  });
  const [configs] = await admin.describeConfigs(['orders']);
  expect(configs!.entries[0]!.source).toBe('topic');
  await admin.alterConfigs([{ name: 'orders', set: { x: 2 }, unset: ['y'] }]);
  expect(calls[1]!.request).toEqual({
    topics: [{ name: 'orders', set: { x: '2' }, unset: ['y'] }],
    validateOnly: false,
    force: false,
  });
});

test('offsets are asked for by end or time', async () => {
  const error = toErrorMessage(Errors.UNKNOWN_TOPIC_OR_PARTITION);
  const response = { topic: 'orders', partition: 0, offset: 7, timestampMs: -1, leaderEpoch: 2 };
  const { admin, calls } = setUp({ partitions: [response, { ...response, error }] });
  const place = { topic: 'orders', partition: 0 };
  const outcomes = await admin.listOffsets(
    [
      { ...place, at: 'earliest' },
      { ...place, at: { timestampMs: 9 } },
    ],
    { isolation: 'read_committed' },
  );
  expect(calls[0]!.request).toEqual({
    partitions: [
      { ...place, topicId: '', earliest: true },
      { ...place, topicId: '', timestampMs: 9 },
    ],
    readCommitted: true,
  });
  expect(outcomes.map(({ offset, error: e }) => [offset, e?.message])).toEqual([
    [7, undefined],
    [7, 'orders-0: this cluster has no such topic or partition'],
  ]);
  await expect(admin.listOffsets([{ ...place, at: 'now' as never }])).rejects.toThrow('`at` is');
});

test('methods for one thing throw its error, or give it without one', async () => {
  const failing = setUp({ topics: [{ name: 'orders', error: exists }] });
  await expect(failing.admin.deleteTopic('orders')).rejects.toMatchObject({
    code: 'TOPIC_ALREADY_EXISTS',
  });
  const working = setUp({ topics: [{ name: 'orders' }] });
  expect(await working.admin.deleteTopic('orders')).toBeUndefined();
});

test('deleted records are answered with what is left', async () => {
  const { admin } = setUp({ partitions: [{ topic: 'orders', partition: 0, logStartOffset: 5 }] });
  const [outcome] = await admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 5 }]);
  expect(outcome).toEqual({ topic: 'orders', partition: 0, logStartOffset: 5, error: undefined });
  const misspelled = admin.deleteRecords([{ topic: 'orders', partition: 0, offset: 5 }]);
  await expect(misspelled).rejects.toThrow('`beforeOffset` must be a whole number');
});

test('the quorum is told with roles, and changed by node', async () => {
  const member = { nodeId: 1, directoryId: 'd', matchIndex: 7, lag: 0, heardOf: true };
  const about = { leaderId: 1, leaderEpoch: 2, commitIndex: 7, appliedIndex: 7 };
  const { admin, calls } = setUp({
    ...about,
    members: [
      { ...member, voter: true },
      { ...member, nodeId: 2, voter: false },
    ],
  });
  expect(await admin.describeQuorum()).toEqual({
    ...about,
    members: [
      { ...member, role: 'voter' },
      { ...member, nodeId: 2, role: 'observer' },
    ],
  });
  await admin.addVoter(2);
  await admin.removeVoter(1);
  await admin.removeVoter(1, { force: true, timeoutMs: 5 });
  await admin.transferLeadership(2);
  await admin.replaceBroker(3);
  expect(calls.slice(1).map(({ method, request }) => [method, request])).toEqual([
    ['AddVoter', { nodeId: 2 }],
    ['RemoveVoter', { nodeId: 1, force: false }],
    ['RemoveVoter', { nodeId: 1, force: true }],
    ['TransferLeadership', { nodeId: 2 }],
    ['ReplaceBroker', { nodeId: 3, force: false }],
  ]);
  expect(calls[3]!.options).toEqual({ timeoutMs: 5, signal: undefined });
  for (const wrong of [-1, 1.5, Number.NaN]) {
    await expect(admin.addVoter(wrong)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  }
});

test('offsets are told of partitions with a leader, and why not of another one', async () => {
  const world = await clientWorld({ nodes: 2 });
  await world.cluster.addTopic('orders', 2);
  await world.cluster.move('orders', 1, 2);
  await world.cluster.killNode(2);
  const asked = [0, 1].map((partition) => ({ topic: 'orders', partition, at: 'latest' }) as const);
  const [first, second] = await world.run(world.client.admin().listOffsets(asked));
  expect(first).toMatchObject({ partition: 0, offset: 0, error: undefined });
  expect(second).toMatchObject({ partition: 1, offset: -1, error: { retriable: true } });
});
