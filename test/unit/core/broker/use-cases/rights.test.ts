import { expect, test } from 'vitest';
import { useCaseTable } from '../../../../../src/api/broker-api.ts';
import { servedApis } from '../../../../../src/api/kafka/api-table.ts';
import type { Fields } from '../../../../../src/api/kafka/fields.ts';
import { idBytes } from '../../../../../src/api/kafka/topics.ts';
import { STRING } from '../../../../../src/api/kafka/wire-types.ts';
import { ANONYMOUS } from '../../../../../src/base/model/caller.ts';
import { NEWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { adminMethods } from '../../../../../src/base/rpc/api/services.ts';
import { onBehalfOf } from '../../../../../src/base/rpc/callers.ts';
import { call } from '../../../../../src/base/rpc/method.ts';
import { silentLogger as logger } from '../../../../../src/base/telemetry/logger.ts';
import { openConsoleClient } from '../../../../../src/server/listeners/console-client.ts';
import { NodeRoutes } from '../../../../../src/server/peers/node-routes.ts';
import { ApiWorld } from '../../../api/grpc/api-world.ts';
import { ConnectionWorld } from '../../../api/kafka/connection-world.ts';
import { makeBatch } from '../../log/log-world.ts';
import { BrokerWorld, item } from '../broker-world.ts';

/** Denies what `isDenied` picks, and returns the list of all questions, as `Read topic t`. */
function watch(world: BrokerWorld, isDenied = (_: string) => false) {
  const asked = { rights: new Set<string>(), callers: [] };
  world.authorizer = (caller, { operation, resource, name }) => {
    const right = `${operation} ${resource} ${resource === 'cluster' ? '' : name}`.trim();
    asked.rights.add(right);
    asked.callers.push(caller);
    return !isDenied(right);
  };
  return asked;
}

/** A request with one item in every list, in which every text is `t`. */
const filled = (fields: Fields, given: object) =>
  Object.fromEntries(
    Object.entries(fields).map(([name, { shape, default: empty }]) => {
      if (name in given) return [name, given[name]];
      if (shape.kind === 'structs') return [name, [filled(shape.fields, given)]];
      if (shape.kind === 'values') return [name, [shape.type === STRING ? 't' : 0]];
      return [name, shape.type === STRING ? 't' : empty];
    }),
  );

test('each Kafka API asks for the rights that Kafka asks for', async () => {
  const lines = [];
  for (const { name, versions, request } of servedApis.toSorted((a, b) => a.key - b.key)) {
    const kafka = await ConnectionWorld.open({}, (world) => world.createTopic('t'));
    const topicId = idBytes(kafka.world.useCases.findTopic('t').topicId);
    const { rights } = watch(kafka.world);
    const given = {
      topicId,
      transactionalId: ['Produce', 'InitProducerId'].includes(name) ? null : 't',
      cursor: null,
      resourceType: 2,
      resourceTypes: [],
      keyType: 0,
      acks: 1,
      records: [makeBatch()],
      feature: 'varve.metadata.version',
      upgradeType: 1,
      maxVersionLevel: NEWEST_LEVEL,
    };
    await kafka.ask(name, versions.last, filled(request, given));
    lines.push(`${name}: ${[...rights].join(', ') || '-'}`);
  }
  expect(lines.join('\n')).toMatchInlineSnapshot(`
    "Produce: Write topic t
    Fetch: Describe topic t, Read topic t
    ListOffsets: Describe topic t
    Metadata: Describe topic t
    OffsetCommit: Read group t, Read topic t
    OffsetFetch: Describe group t
    FindCoordinator: Describe group t
    JoinGroup: Read group t
    Heartbeat: Read group t
    LeaveGroup: Read group t
    SyncGroup: Read group t
    DescribeGroups: Describe group t
    ListGroups: -
    SaslHandshake: -
    ApiVersions: -
    CreateTopics: Create topic t
    DeleteTopics: Delete topic t, Delete topic t.snapshots
    DeleteRecords: Delete topic t
    InitProducerId: Write topic
    OffsetForLeaderEpoch: Describe topic t
    AddPartitionsToTxn: Write transactional-id t, Write topic t
    AddOffsetsToTxn: Write transactional-id t, Read group t
    EndTxn: Write transactional-id t
    WriteTxnMarkers: Alter cluster
    TxnOffsetCommit: Write transactional-id t, Read group t, Read topic t
    DescribeAcls: Describe cluster
    CreateAcls: Alter cluster
    DeleteAcls: Alter cluster
    DescribeConfigs: DescribeConfigs topic t
    AlterConfigs: AlterConfigs topic t
    DescribeLogDirs: Describe cluster
    SaslAuthenticate: -
    CreatePartitions: Alter topic t
    DeleteGroups: Delete group t
    ElectLeaders: Alter cluster
    IncrementalAlterConfigs: AlterConfigs topic t
    AlterPartitionReassignments: Alter cluster
    ListPartitionReassignments: Describe cluster
    OffsetDelete: Delete group t, Read topic t
    DescribeClientQuotas: DescribeConfigs cluster
    AlterClientQuotas: AlterConfigs cluster
    DescribeUserScramCredentials: Describe cluster
    AlterUserScramCredentials: Alter cluster
    DescribeQuorum: Describe cluster
    UpdateFeatures: Alter cluster
    DescribeCluster: -
    DescribeProducers: Read topic t
    UnregisterBroker: Alter cluster
    DescribeTransactions: Describe transactional-id t
    ListTransactions: -
    ConsumerGroupHeartbeat: Read group t, Describe topic t
    ConsumerGroupDescribe: Describe group t
    ListConfigResources: DescribeConfigs cluster, Describe topic t
    DescribeTopicPartitions: Describe topic t, Read topic t, Write topic t, Create topic t, Delete topic t, Alter topic t, ClusterAction topic t, DescribeConfigs topic t, AlterConfigs topic t, IdempotentWrite topic t
    ShareGroupHeartbeat: Read group t, Describe topic t
    ShareGroupDescribe: Describe group t
    ShareFetch: Read group t
    ShareAcknowledge: Read group t
    DescribeShareGroupOffsets: Describe group t
    AlterShareGroupOffsets: Read group t, Read topic t
    DeleteShareGroupOffsets: Delete group t, Read topic t"
  `);
});

test('few use cases begin without a right', () => {
  const free = Object.entries(useCaseTable).filter(
    ([, { needs, shows }]) => needs.length === 0 && needs().length === 0 && !shows,
  );
  expect(free.map(([name]) => name)).toEqual([
    'openFetch',
    'allocateProducerId',
    'groupCoverage',
    'listRetentionHolds',
    'transactionCoverage',
    'describeCaller',
    'explainAccess',
    'allowedOperations',
    'may',
    'confirmMetadata',
    'listBrokerProblems',
    'describeTiers',
    'describeCluster',
    'metadataPosition',
  ]);
});

test('a finding about nodes is shown only to those who may describe the cluster', async () => {
  const world = await BrokerWorld.open();
  world.repairFindings = [{ kind: 'voters-too-few', cause: 'two', nextStep: 'add', nodeIds: [1] }];
  const shown = async () => (await world.run(world.useCases.listBrokerProblems())).problems.length;
  expect(await shown()).toBe(1);
  watch(world, (right) => right === 'Describe cluster');
  expect(await shown()).toBe(0);
});

test('an item without its right is refused, and the others go on', async () => {
  const world = await BrokerWorld.open();
  for (const name of ['a', 'b']) await world.createTopic(name);
  const { useCases } = world;
  const { topicId } = useCases.findTopic('b');
  watch(world, (right) => right.endsWith('topic b'));
  const produced = world.produce([item('a', 0, makeBatch()), item('b', 0, makeBatch())]);
  expect(await produced).toMatchObject([
    { error: { name: 'NONE' } },
    { detail: expect.stringContaining('Node:self lacks the right Write on topic "b"') },
  ]);
  expect((await world.run(useCases.listOffset('a', 0, 'latest'))).offset).toBe(1);
  const [deleted] = await useCases.deleteTopics([{ topicId }]);
  expect(deleted.error.detail).toBe(
    `Node:self lacks the right Delete on the topic with id ${topicId}`,
  );
  expect(() => useCases.findTopicById(topicId)).toThrow('Describe on the topic with id');
  expect(useCases.listTopics().map(({ name }) => name)).toEqual(['a']);
  expect(world.broker.image.topics.size).toBe(2);
});

test('a Kafka request has the name and host of its client', async () => {
  const kafka = await ConnectionWorld.open();
  const { callers } = watch(kafka.world);
  await kafka.ask('DescribeLogDirs', 1, { topics: null });
  expect(callers).toMatchObject([{ principal: ANONYMOUS, clientId: 'me', host: '127.0.0.1' }]);
});

test('the relay believes the console who is calling, and the gRPC listener believes no client', async () => {
  const grpc = await ApiWorld.open();
  const { world } = grpc;
  const { callers } = watch(world);
  const named = onBehalfOf({ principal: 'User:admin', clientId: 'x', host: '192.0.2.1' });
  await world.run(
    call(grpc.channel, adminMethods.listTopics, {}, { timeoutMs: 1_000, onBehalfOf: named }),
  );
  expect(callers.splice(0)).toMatchObject([{ principal: ANONYMOUS, clientId: '', host: '' }]);
  const { broker, machine } = world;
  const routes = new NodeRoutes({
    env: machine.env,
    logger,
    broker,
    handlers: grpc.api.handlers,
    maxMessageBytes: 1 << 20,
    peers: undefined,
  });
  const client = await world.run(
    openConsoleClient({ broker, routes }, { principal: ANONYMOUS, host: '' }),
  );
  await world.run(client.admin().listTopics());
  expect(callers.at(-1)).toMatchObject({ principal: ANONYMOUS, clientId: 'varve-console' });
});
