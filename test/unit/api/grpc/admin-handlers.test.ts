import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/base/model/features.ts';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import type { Error as ErrorMessage } from '../../../../src/base/rpc/generated/varve/v1/error.ts';
import { RpcError } from '../../../../src/base/rpc/transport.ts';
import { item } from '../../core/broker/broker-world.ts';
import { makeBatch } from '../../core/log/log-world.ts';
import { ApiWorld, MIB } from './api-world.ts';

type Outcome = { readonly name: string; readonly error?: ErrorMessage | undefined };

const told = (outcomes: readonly Outcome[]): string[] =>
  outcomes.map(({ name, error }) => `${name} ${error?.name ?? 'ok'}`);

const newTopic = (name: string, partitionCount = 0, configs = {}) => ({
  name,
  partitionCount,
  replicationFactor: 0,
  configs,
});

test('the capabilities say who this is and what it takes', async () => {
  const grpc = await ApiWorld.open();
  const capabilities = await grpc.call(adminMethods.getCapabilities, {});
  expect(capabilities).toEqual({
    serverVersion: '1.2.3',
    clusterId: grpc.world.useCases.describeCluster().clusterId,
    nodeId: 1,
    maxMessageBytes: 16 * MIB,
    features: ['plain_records'],
    deletedRetentionMs: 86_400_000,
    metadataVersions: { level: NEWEST_LEVEL, brokers: [{ nodeId: 1, maxLevel: NEWEST_LEVEL }] },
  });
  expect(capabilities.clusterId).not.toBe('');
});

test('the cluster is described with its brokers and controller', async () => {
  const grpc = await ApiWorld.open();
  expect(await grpc.call(adminMethods.describeCluster, {})).toEqual({
    clusterId: grpc.world.useCases.describeCluster().clusterId,
    controllerId: 1,
    brokers: [{ nodeId: 1, host: 'localhost', port: 9095, rack: '' }],
    fencedBrokers: [],
  });
});

test('topics are created with the defaults for what is not said, and those that cannot be say why', async () => {
  const grpc = await ApiWorld.open({ 'num.partitions': '3' });
  const { topics } = await grpc.call(adminMethods.createTopics, {
    topics: [
      newTopic('new'),
      newTopic('t'),
      newTopic('bad name'),
      newTopic('odd', 1, { 'no.such.setting': '1' }),
      newTopic('negative', -5),
      newTopic('huge', 2 ** 31 - 1),
    ],
    validateOnly: false,
  });
  expect(told(topics)).toEqual([
    'new ok',
    't TOPIC_ALREADY_EXISTS',
    'bad name INVALID_TOPIC_EXCEPTION',
    'odd INVALID_CONFIG',
    'negative INVALID_PARTITIONS',
    'huge INVALID_PARTITIONS',
  ]);
  expect(topics[0]).toMatchObject({ partitionCount: 3, replicationFactor: 1 });
  expect(topics[0]!.topicId).toMatch(/^[\w-]{22}$/);
  expect(topics[1]!.topicId).toBe('');
});

test('a creation that is only checked makes nothing', async () => {
  const grpc = await ApiWorld.open();
  const request = { topics: [newTopic('new'), newTopic('t')], validateOnly: true };
  const { topics } = await grpc.call(adminMethods.createTopics, request);
  expect(told(topics)).toEqual(['new ok', 't TOPIC_ALREADY_EXISTS']);
  const listed = await grpc.call(adminMethods.listTopics, {});
  expect(listed.topics.map(({ name }) => name)).toEqual(['t']);
});

test('topics are listed by name', async () => {
  const grpc = await ApiWorld.open();
  await grpc.world.createTopic('z');
  await grpc.world.createTopic('a', 4);
  const { topics } = await grpc.call(adminMethods.listTopics, {});
  expect(topics.map(({ name, partitionCount }) => `${name} ${partitionCount}`)).toEqual([
    'a 4',
    't 2',
    'z 1',
  ]);
});

test('topics are described by name, or all of them, with their partitions and the brokers', async () => {
  const grpc = await ApiWorld.open();
  await grpc.world.createTopic('__own');
  const all = await grpc.call(adminMethods.describeTopics, { names: [] });
  expect(all.topics.map(({ name, internal }) => `${name} ${internal}`)).toEqual([
    '__own false',
    't false',
  ]);
  expect(all.brokers).toHaveLength(1);
  const some = await grpc.call(adminMethods.describeTopics, { names: ['u', 't'] });
  expect(told(some.topics)).toEqual(['u UNKNOWN_TOPIC_OR_PARTITION', 't ok']);
  expect(some.topics[1]!.partitions).toEqual(
    [0, 1].map((partition) => ({
      partition,
      leaderId: 1,
      leaderEpoch: 0,
      replicaIds: [1],
      isrIds: [1],
      addingIds: [],
      removingIds: [],
      offlineIds: [],
      minInSync: 1,
    })),
  );
});

test('a broker that is fenced is not told of, and what it led has no leader', async () => {
  const grpc = await ApiWorld.open();
  const { controller, broker } = grpc.world;
  await grpc.world.run(controller.fenceBrokers([broker.nodeId]));
  const { topics, brokers } = await grpc.call(adminMethods.describeTopics, { names: ['t'] });
  expect(brokers).toEqual([]);
  expect(topics[0]!.partitions[0]).toMatchObject({
    leaderId: -1,
    leaderEpoch: 1,
    isrIds: [],
    offlineIds: [1],
  });
  expect((await grpc.call(adminMethods.describeCluster, {})).brokers).toEqual([]);
});

test('a name that is asked for again and again is described once', async () => {
  const grpc = await ApiWorld.open();
  const names = Array.from({ length: 9000 }, () => 't');
  const { topics } = await grpc.call(adminMethods.describeTopics, { names });
  expect(topics).toHaveLength(1);
  const described = await grpc.call(adminMethods.describeConfigs, { topics: names });
  expect(described.topics).toHaveLength(1);
});

test('topics are deleted, and those that are not there say so', async () => {
  const grpc = await ApiWorld.open();
  const { topics } = await grpc.call(adminMethods.deleteTopics, { names: ['t', 'u'] });
  expect(told(topics)).toEqual(['t ok', 'u UNKNOWN_TOPIC_OR_PARTITION']);
});

test('partitions are added, never taken away', async () => {
  const grpc = await ApiWorld.open();
  const add = async (name: string, totalCount: number) => {
    const request = { topics: [{ name, totalCount }], validateOnly: false };
    return told((await grpc.call(adminMethods.createPartitions, request)).topics)[0];
  };
  expect(await add('t', 5)).toBe('t ok');
  expect(await add('t', 4)).toBe('t INVALID_PARTITIONS');
  expect(await add('u', 4)).toBe('u UNKNOWN_TOPIC_OR_PARTITION');
});

test('settings of topics are described and changed', async () => {
  const grpc = await ApiWorld.open();
  const changed = await grpc.call(adminMethods.alterConfigs, {
    topics: [
      { name: 't', set: { 'max.message.bytes': '5000' }, unset: [] },
      { name: 'u', set: {}, unset: [] },
    ],
    validateOnly: false,
  });
  expect(told(changed.topics)).toEqual(['t ok', 'u UNKNOWN_TOPIC_OR_PARTITION']);
  const { topics } = await grpc.call(adminMethods.describeConfigs, { topics: ['t', 'u'] });
  expect(told(topics)).toEqual(['t ok', 'u UNKNOWN_TOPIC_OR_PARTITION']);
  const entries = new Map(topics[0]!.entries.map((entry) => [entry.name, entry]));
  expect(entries.get('max.message.bytes')).toMatchObject({ source: 'CONFIG_SOURCE_TOPIC' });
  expect(entries.get('durability')).toMatchObject({
    value: 'durable',
    source: 'CONFIG_SOURCE_DEFAULT',
  });
});

test('a change of settings that is not valid is refused and changes nothing', async () => {
  const grpc = await ApiWorld.open();
  const topics = [{ name: 't', set: { 'max.message.bytes': 'many' }, unset: [] }];
  const changed = await grpc.call(adminMethods.alterConfigs, { topics, validateOnly: false });
  expect(told(changed.topics)).toEqual(['t INVALID_CONFIG']);
});

test('offsets are listed for each partition that is asked for, in order', async () => {
  const grpc = await ApiWorld.open();
  await grpc.world.produce([item('t', 0, makeBatch({ count: 3, timestampMs: 1000 }))]);
  const { partitions } = await grpc.call(adminMethods.listOffsets, {
    partitions: [
      { topic: 't', partition: 0, latest: true },
      { topic: 't', partition: 0, earliest: true },
      { topic: 't', partition: 9, latest: true },
      { topic: 't', partition: 0, timestampMs: 1001 },
      { topic: 't', partition: 0, timestampMs: 5000 },
      { topic: 't', partition: 0 },
    ],
    readCommitted: false,
  });
  expect(partitions.map(({ offset, error }) => `${offset} ${error?.name ?? 'ok'}`)).toEqual([
    '3 ok',
    '0 ok',
    '-1 UNKNOWN_TOPIC_OR_PARTITION',
    '1 ok',
    '-1 ok',
    '3 ok',
  ]);
});

test('one request looks into a few logs at a time, however many it asks for', async () => {
  const grpc = await ApiWorld.open({ 'log.tail.cache.bytes': '0' });
  await grpc.world.produce([item('t', 0, makeBatch({ timestampMs: 1000 }))]);
  let reads = 0;
  const { disk } = grpc.world.machine;
  disk.plan({ operation: 'read', path: /t-0/, delayMs: 1000, times: 1_000_000 });
  const query = { topic: 't', partition: 0, timestampMs: 1 };
  const partitions = Array.from({ length: 80 }, () => query);
  const before = grpc.world.machine.scheduler.nowMs;
  const listed = await grpc.call(adminMethods.listOffsets, { partitions, readCommitted: false });
  for (const { offset } of listed.partitions) reads += offset === 0 ? 1 : 0;
  expect(reads).toBe(80);
  // Ten rounds of eight: virtual time, no measurement.
  expect(grpc.world.machine.scheduler.nowMs - before).toBeGreaterThan(9000);
});

test('records are deleted up to an offset, and what cannot be says why', async () => {
  const grpc = await ApiWorld.open();
  await grpc.world.produce([item('t', 0, makeBatch({ count: 3 }))]);
  const { partitions } = await grpc.call(adminMethods.deleteRecords, {
    partitions: [
      { topic: 't', partition: 0, beforeOffset: 2 },
      { topic: 't', partition: 1, beforeOffset: 1 },
      { topic: 'u', partition: 0, beforeOffset: 0 },
    ],
  });
  expect(
    partitions.map(({ logStartOffset, error }) => `${logStartOffset} ${error?.name ?? 'ok'}`),
  ).toEqual(['2 ok', '-1 OFFSET_OUT_OF_RANGE', '-1 UNKNOWN_TOPIC_OR_PARTITION']);
});

test('each producer gets an id of its own', async () => {
  const grpc = await ApiWorld.open();
  const first = await grpc.call(adminMethods.allocateProducerId, {});
  const second = await grpc.call(adminMethods.allocateProducerId, {});
  expect(first.producerEpoch).toBe(0);
  expect(second.producerId).not.toBe(first.producerId);
});

test('numbers beyond what can be counted are refused, and the broker stays up', async () => {
  const grpc = await ApiWorld.open();
  const partitions = [{ topic: 't', partition: 0, beforeOffset: 2 ** 60 }];
  const refused = grpc.call(adminMethods.deleteRecords, { partitions });
  await expect(refused).rejects.toBeInstanceOf(RpcError);
  await expect(refused).rejects.toThrow(/malformed request: beforeOffset 1152921504606846976/);
  expect(grpc.unexpected).toEqual([]);
});

test('the quorum of one node is told, and stays what it is', async () => {
  const grpc = await ApiWorld.open();
  const { members, ...quorum } = await grpc.call(adminMethods.describeQuorum, {});
  expect(quorum).toMatchObject({ leaderId: 1, leaderEpoch: 1 });
  expect(quorum.appliedIndex).toBe(quorum.commitIndex);
  const { directoryId } = grpc.world.data.identity;
  const matchIndex = quorum.commitIndex;
  expect(members).toEqual([
    { nodeId: 1, directoryId, voter: true, matchIndex, lag: 0, heardOf: true },
  ]);
  expect(await grpc.call(adminMethods.addVoter, { nodeId: 1 })).toEqual({});
  expect(await grpc.call(adminMethods.transferLeadership, { nodeId: 1 })).toEqual({});
  const refused = async (asked: Promise<unknown>) =>
    asked.then(
      () => 'done',
      (error: RpcError) => `${error.status.errorCode} ${error.message}`,
    );
  expect(await refused(grpc.call(adminMethods.removeVoter, { nodeId: 1, force: true }))).toBe(
    '42 node 1 is the last voter of the metadata quorum; add another one first; nothing was changed',
  );
  expect(await refused(grpc.call(adminMethods.addVoter, { nodeId: -1 }))).toBe(
    '42 node id -1 cannot be, give one from 0',
  );
});
