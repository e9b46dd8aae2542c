import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ApiError } from '../../src/base/model/errors.ts';
import { adminMethods, groupMethods } from '../../src/base/rpc/api/services.ts';
import { RpcError } from '../../src/base/rpc/transport.ts';
import { encodedRecords } from '../../src/core/controller/metadata-replica.ts';
import { alterableSettings } from '../../src/core/controller/settings/alter-broker-configs.ts';
import { ownGroupSettings } from '../../src/core/controller/settings/alter-group-configs.ts';
import { inertTopicSettings } from '../../src/core/log/inert-settings.ts';
import { topicLogDefaultSettings, topicLogSettings } from '../../src/core/log/topic-config.ts';
import { GROUPS_TOPIC, topicByName } from '../../src/core/metadata/image.ts';
import { messagesOf, versionsOf } from '../support/kafka-messages.ts';
import { apiNamed } from '../support/kafka-requests.ts';
import { ApiWorld } from '../unit/api/grpc/api-world.ts';
import { ConnectionWorld } from '../unit/api/kafka/connection-world.ts';
import { BrokerWorld, item, told } from '../unit/core/broker/broker-world.ts';
import { makeBatch } from '../unit/core/log/log-world.ts';

/** Mostly what works, so that odd values get as far as the metadata and the log of groups. */
const mostly = (usual, ...odd) =>
  fc.oneof({ weight: 5, arbitrary: usual }, { weight: 1, arbitrary: fc.constantFrom(...odd) });
const oneOf = (...values) => fc.constantFrom(...values);
const some = (of) => fc.array(of, { minLength: 1, maxLength: 2 });

const ODD_TEXTS = [
  '',
  ' ',
  '.',
  '..',
  '__proto__',
  'ö',
  '\0',
  '\u{1f600}'.repeat(500),
  'x'.repeat(249),
  'y'.repeat(32_767),
];
const topic = mostly(oneOf('t', 't', 'a.b', 'a_b', GROUPS_TOPIC), ...ODD_TEXTS);
const group = mostly(oneOf('g', 'h'), ...ODD_TEXTS);
const text = mostly(fc.constant('text'), ...ODD_TEXTS);
const count = mostly(fc.integer({ min: 0, max: 3 }), -1, -2, 2 ** 31 - 1, -(2 ** 31));
const offset = mostly(fc.nat(3), -1, -2, 2 ** 32, Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER);

const whole = oneOf(
  '0',
  '-0',
  '1',
  '-1',
  '-2',
  '+4',
  '007',
  ' 16384 ',
  '1 KiB',
  '3d',
  '2147483647',
  '2147483648',
  '9007199254740992',
  '9223372036854775807',
  '1e3',
);
const values = {
  double: fc.oneof(
    fc.double({ min: 0, max: 1 }).map(String),
    oneOf('.5', '1.', '1.0E-4', '0.0000001', '-0.0', '4.9E-324'),
  ),
  boolean: oneOf('true', 'False', ' TRUE'),
  choice: oneOf('lz4', 'LogAppendTime', 'replicated'),
  list: oneOf(
    '',
    'compact',
    'compact , delete',
    'delete,delete',
    '*',
    '0:1,1:1',
    '0:1,'.repeat(5000),
  ),
};

/** Types are drawn evenly, as most settings are whole numbers. */
function configsOf(...groups) {
  const byType = Map.groupBy(groups.flatMap(Object.values), ({ type }) => type);
  const each = [...byType].map(([type, settings]) =>
    fc.record({
      name: oneOf(...settings.map(({ key }) => key)),
      value: mostly(values[type] ?? whole, 'NaN', 'Infinity', ...ODD_TEXTS),
    }),
  );
  return some(fc.oneof(...each));
}
const topicConfigs = configsOf(topicLogSettings, inertTopicSettings);
const brokerConfigs = configsOf(alterableSettings);
const asObject = (configs) =>
  configs.map((all) => Object.fromEntries(all.map(({ name, value }) => [name, value])));

/**
 * A request of Kafka in any version. The fields that are not given here are drawn from its schema.
 */
function kafka(name, fields) {
  const api = apiNamed(name);
  const all = versionsOf(api).map((version) =>
    fc.tuple(messagesOf(api.request, version), fc.record(fields)).map(([drawn, given]) => ({
      name,
      version,
      request: { ...drawn, validateOnly: false, ...given },
    })),
  );
  return fc.oneof(...all);
}
const grpc = (name, fields) => fc.record(fields).map((request) => ({ name, request }));

const resources = (change) =>
  some(
    fc.oneof(
      fc.record({ resourceType: oneOf(2), resourceName: topic, configs: change(topicConfigs) }),
      fc.record({
        resourceType: oneOf(32),
        resourceName: group,
        configs: change(configsOf(ownGroupSettings)),
      }),
      fc.record({
        resourceType: oneOf(4),
        resourceName: oneOf('', '', '1'),
        configs: change(brokerConfigs),
      }),
    ),
  );
const operated = (configs) =>
  fc
    .tuple(configs, mostly(oneOf(0), 1, 2, 3, 9))
    .map(([all, configOperation]) => all.map((each) => ({ ...each, configOperation })));
const none = fc.constant([]);

const requests = fc.oneof(
  kafka('CreateTopics', {
    topics: some(
      fc.record({
        name: topic,
        numPartitions: count,
        replicationFactor: oneOf(1, -1),
        assignments: none,
        configs: topicConfigs,
      }),
    ),
  }),
  kafka('AlterConfigs', { resources: resources((configs) => configs) }),
  kafka('IncrementalAlterConfigs', { resources: resources(operated) }),
  kafka('CreatePartitions', {
    topics: some(fc.record({ name: topic, count, assignments: fc.constant(null) })),
  }),
  kafka('DeleteRecords', {
    topics: some(
      fc.record({ name: topic, partitions: some(fc.record({ partitionIndex: count, offset })) }),
    ),
  }),
  kafka('OffsetCommit', {
    groupId: group,
    generationIdOrMemberEpoch: oneOf(-1),
    memberId: oneOf(''),
    groupInstanceId: fc.constant(null),
    topics: some(
      fc.record({
        name: topic,
        partitions: some(
          fc.record({
            partitionIndex: count,
            committedOffset: offset,
            committedLeaderEpoch: count,
            committedMetadata: text,
          }),
        ),
      }),
    ),
  }),
  kafka('JoinGroup', {
    groupId: group,
    memberId: oneOf(''),
    sessionTimeoutMs: oneOf(1000),
    rebalanceTimeoutMs: count,
    protocolType: text,
  }),
  kafka('ConsumerGroupHeartbeat', {
    groupId: group,
    memberId: text,
    memberEpoch: oneOf(0),
    rebalanceTimeoutMs: count,
    topicPartitions: none,
    subscribedTopicNames: some(topic),
    serverAssignor: fc.constant(null),
    subscribedTopicRegex: fc.constant(null),
  }),
  kafka('DeleteGroups', { groupsNames: some(group) }),
  grpc('createTopics', {
    topics: some(
      fc.record({
        name: topic,
        partitionCount: count,
        replicationFactor: oneOf(0),
        configs: asObject(topicConfigs),
      }),
    ),
  }),
  grpc('alterConfigs', {
    topics: some(fc.record({ name: topic, set: asObject(topicConfigs), unset: none })),
  }),
  grpc('alterBrokerConfigs', { set: asObject(brokerConfigs), unset: none }),
  grpc('createPartitions', { topics: some(fc.record({ name: topic, totalCount: count })) }),
  grpc('deleteTopics', { names: fc.tuple(topic) }),
  grpc('resetOffsets', {
    groupId: group,
    offsets: some(fc.record({ topic, partition: count, offset, metadata: text })),
  }),
  grpc('deleteGroup', { groupId: group }),
);

const SETTINGS = {
  'metadata.snapshot.interval.entries': '5',
  'offsets.topic.num.partitions': '2',
  'group.consumer.session.timeout.ms': '6000',
  'log.retention.check.interval.ms': '3000',
  'log.cleaner.backoff.ms': '3000',
};

/** What must be the same after a restart. */
async function stateOf(world) {
  const { groups, replicas } = world.broker.services;
  const { image } = replicas;
  expect(replicas.unserved()).toEqual([]);
  const offsetsOf = (id) =>
    groups.offsets(id).catch((error) => {
      if (!(error instanceof ApiError)) throw error;
      return error.message;
    });
  const offsets = await world.run(Promise.all(['g', 'h', ...ODD_TEXTS].map(offsetsOf)));
  expect(JSON.stringify(offsets)).not.toContain('out of service');
  const topics = Object.fromEntries(
    [...image.topics.values()].map((each) => [
      each.topicId,
      [each.name, each.partitions.length, each.configs],
    ]),
  );
  return {
    topics,
    brokerConfigs: image.brokerConfigs,
    groupConfigs: new Map(image.groupConfigs),
    offsets,
  };
}

test('whatever clients ask to change, the node goes on, and has the same after a restart', async () => {
  let changes = 0;
  const check = fc.property(fc.array(requests, { minLength: 40, maxLength: 40 }), async (drawn) => {
    const grpc = await ApiWorld.open(SETTINGS);
    const { world } = grpc;
    const connection = new ConnectionWorld(world);
    await world.run(world.useCases.findCoordinator('g'));
    for (const { name, version, request } of drawn) {
      const { image } = world.broker;
      const response =
        version === undefined
          ? await grpc.call(adminMethods[name] ?? groupMethods[name], request).catch((error) => {
              if (!(error instanceof RpcError)) throw error;
              return error.message;
            })
          : await connection.ask(name, version, request);
      // The controller's trial is the last guard: a request that only it stops shows a bug.
      expect(JSON.stringify(response)).not.toMatch(/could not (use|apply)/);
      if (world.broker.image !== image) changes++;
      await world.produce([item('t', 0, makeBatch())]);
    }
    // Members time out, and retention and compaction run.
    await world.pass(10_000);
    const before = await stateOf(world);
    expect(() => [...encodedRecords(world.broker.image)]).not.toThrow();
    await world.crashAndStart();
    expect(await stateOf(world)).toEqual(before);
    const errors = world.lines.filter(({ level }) => level === 'error');
    expect([...errors, ...world.failures, ...grpc.unexpected]).toEqual([]);
  });
  const numRuns = 40;
  await fc.assert(check, { numRuns });
  expect(changes).toBeGreaterThan(3 * numRuns);
});

test('whichever settings of a topic cannot be read, its records stay, and it can be mended', async () => {
  // Any text is a value of `copy.source`, `copy.source.end` and `copy.cutover`. The controller
  // writes `compression.active` again with every change, which mends it.
  const keys = Object.values(topicLogSettings)
    .map(({ key }) => key)
    .filter(
      (key) =>
        !key.startsWith('copy.source') && !['copy.cutover', 'compression.active'].includes(key),
    );
  const broken = fc.shuffledSubarray(keys, { minLength: 1 });
  const check = fc.property(broken, async (unreadable) => {
    const { key: retention } = topicLogDefaultSettings.retentionMs;
    const world = await BrokerWorld.open({ ...SETTINGS, [retention]: '1' });
    await world.createTopic('t', 1, { 'retention.ms': '-1' });
    await world.createTopic('other');
    const produce = async (name) => told(await world.produce([item(name, 0, makeBatch())]))[0];
    await produce('t');
    // As a controller with a bug would write them.
    const { topicId } = topicByName(world.broker.image, 't');
    const records = unreadable.map((key) => ({ type: 'topic-config', topicId, key, value: '?' }));
    await world.run(world.controller.write(() => ({ records })));
    await world.crashAndStart();
    await world.pass(10_000);
    expect(await produce('other')).toBe('0 NONE');
    for (const key of unreadable) {
      expect(await produce('t')).toBe('-1 KAFKA_STORAGE_ERROR');
      const change =
        key === 'retention.ms' ? { set: { [key]: '-1' }, unset: [] } : { set: {}, unset: [key] };
      const mended = await world.run(
        world.useCases.alterTopicConfigs([{ name: 't', ...change }], false),
      );
      expect(mended).toEqual([{ name: 't' }]);
    }
    expect(await produce('t')).toBe('1 NONE');
    expect(world.logs.log({ topic: 't', partition: 0 }).logStartOffset).toBe(0);
  });
  await fc.assert(check, { numRuns: 15 });
});
