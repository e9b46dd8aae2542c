import { expect, test } from 'vitest';
import { KafkaConnections } from '../../../../src/api/kafka/kafka-connections.ts';
import { idBytes } from '../../../../src/api/kafka/topics.ts';
import { batchOf } from '../../../support/kafka-caller.ts';
import { apiNamed, requestFrame } from '../../../support/kafka-requests.ts';
import { codesIn, requestOf } from '../../../support/kafka-rights.ts';
import { item } from '../../core/broker/broker-world.ts';
import { joinShareGroup, securedWorld } from './secured-world.ts';

const batch = (bytes: number) => batchOf('x'.repeat(bytes - 70), 1);
const produced = (bytes: number, acks = 1) => ({
  name: 't',
  acks,
  timeoutMs: 1_000,
  records: [batch(bytes)],
});
const frameOf = (api: string, version: number, given: object) =>
  requestFrame(apiNamed(api), version, 1, requestOf(api, given));

async function open(key: string, rate: number, settings = {}) {
  const secured = await securedWorld(settings);
  const { world } = secured;
  await world.createTopic('t');
  const kafka = await secured.user('alice', { admin: true });
  await secured.setQuota({ user: 'alice' }, key, rate);
  const stored = async () => (await world.run(world.useCases.listOffset('t', 0, 'latest'))).offset;
  return { ...secured, kafka, stored, nowMs: () => world.machine.env.clock.monotonicMs() };
}

test('a producer over its quota gets its answer with a throttle time, and is not read for so long', async () => {
  const { kafka, world } = await open('producer_byte_rate', 1_000);
  expect((await kafka.call('Produce', 9, produced(4_000))).throttleTimeMs).toBe(3_000);
  await world.pass(2_900);
  expect(kafka.wire.isPaused).toBe(true);
  await world.pass(100);
  expect(kafka.wire.isPaused).toBe(false);
});

test.each([0, 1, -1])('pipelined requests with acks=%i keep to the rate', async (acks) => {
  const { kafka, world, stored } = await open('producer_byte_rate', 10_000);
  await kafka.send(...Array(500).fill(frameOf('Produce', 9, produced(1_000, acks))));
  await world.pass(30_000);
  expect((await stored()) / 310).toBeCloseTo(1, 1);
});

test('the connections of a user share its rate, and none starves', async () => {
  const { kafka, connectAs, world, stored } = await open('producer_byte_rate', 10_000);
  const all = [kafka, await connectAs('alice'), await connectAs('alice')];
  for (const each of all)
    await each.send(...Array(500).fill(frameOf('Produce', 9, produced(1_000))));
  await world.pass(30_000);
  expect((await stored()) / 310).toBeCloseTo(1, 1);
  for (const { wire } of all) expect(wire.frames.length).toBeGreaterThan(80);
});

test('a new connection does not escape a debt, and another user has none', async () => {
  const { kafka, connectAs, user, nowMs } = await open('producer_byte_rate', 1_000);
  const bob = await user('bob', { producer: 't' });
  await kafka.call('Produce', 9, produced(21_000));
  const beganMs = nowMs();
  kafka.connection.closed();
  expect((await bob.call('Produce', 9, produced(21_000))).throttleTimeMs).toBe(0);
  await (await connectAs('alice')).call('Produce', 9, produced(100));
  expect((nowMs() - beganMs) / 20_000).toBeCloseTo(1, 1);
});

test('a wait ends soon after its quota is removed', async () => {
  const { kafka, setQuota, world } = await open('producer_byte_rate', 1);
  await kafka.call('Produce', 9, produced(10_000));
  await setQuota({ user: 'alice' }, 'producer_byte_rate');
  await world.pass(1_000);
  expect(kafka.wire.isPaused).toBe(false);
});

test('a wait counts toward no time limit', async () => {
  const limits = { 'kafka.connections.max.idle.ms': '2000', 'kafka.request.timeout.ms': '2000' };
  const { kafka, world } = await open('producer_byte_rate', 1_000, limits);
  await kafka.send(frameOf('Produce', 9, produced(11_000)), Uint8Array.of(0));
  await world.pass(11_500);
  expect(kafka.refused).toEqual([]);
  await world.pass(2_000);
  expect(kafka.refused).toEqual(['kafka.request.timeout.ms']);
});

test('the waiting request of a client that has gone does not hold memory for the whole debt', async () => {
  const { kafka, connectAs, world } = await open('producer_byte_rate', 1, {
    'kafka.request.timeout.ms': '2000',
  });
  await kafka.call('Produce', 9, produced(10_000));
  const second = await connectAs('alice');
  await second.send(frameOf('Produce', 9, produced(10_000)));
  second.connection.closed();
  await world.pass(3_000);
  expect([second.closed, second.memory.usedBytes]).toEqual([1, 0]);
});

test('requests that wait for a quota leave memory to the other clients', async () => {
  const { kafka, connectAs, user } = await open('producer_byte_rate', 1, {
    'queued.max.request.bytes': '1750KiB',
  });
  await kafka.call('Produce', 9, produced(10_000));
  for (let i = 0; i < 12; i++)
    await (await connectAs('alice')).send(frameOf('Produce', 9, produced(100_000)));
  expect(kafka.memory.usedBytes).toBeGreaterThan(300_000);
  expect(kafka.memory.isShort).toBe(false);
  const bob = await user('bob', { producer: 't' });
  expect(codesIn(await bob.call('Produce', 9, produced(200_000)))).toEqual([]);
});

test('a consumer keeps to its rate, also over new connections', async () => {
  const { connectAs, world, nowMs } = await open('consumer_byte_rate', 1_000);
  await world.produce([item('t', 0, batch(2_000))]);
  const beganMs = nowMs();
  for (let round = 0; round < 11; round++) {
    const kafka = await connectAs('alice');
    const { throttleTimeMs } = await kafka.call('Fetch', 12, { topic: 't', partitionMaxBytes: 1 });
    expect(throttleTimeMs).toBeGreaterThan(900);
  }
  expect((nowMs() - beganMs) / 19_000).toBeCloseTo(1, 1);
});

test('a share consumer gets a throttle time', async () => {
  const { kafka, world } = await open('consumer_byte_rate', 1_000);
  const member = { groupId: 'g', memberId: 'm', subscribedTopicNames: ['t'] };
  await joinShareGroup(kafka, member);
  await world.produce([item('t', 0, batch(4_000))]);
  const { throttleTimeMs } = await kafka.call('ShareFetch', 2, {
    ...member,
    topicId: idBytes(world.useCases.findTopic('t').topicId),
    maxRecords: 1,
    maxWaitMs: 5_000,
    acknowledgementBatches: [],
    forgottenTopicsData: [],
  });
  expect(throttleTimeMs / 3_000).toBeCloseTo(1, 1);
  const answered = kafka.wire.frames.length;
  await kafka.send(frameOf('ApiVersions', 0, {}));
  await world.pass(2_000);
  expect(kafka.wire.frames).toHaveLength(answered);
});

const created = (name: string) => ({
  name,
  numPartitions: 5,
  replicationFactor: 1,
  assignments: [],
  configs: [],
});
const CHANGES = [
  ['CreateTopics', 6, { topics: ['c', 'd'].map(created) }],
  [
    'CreatePartitions',
    3,
    { topics: ['a', 'b'].map((name) => ({ name, count: 10, assignments: null })) },
  ],
  ['DeleteTopics', 5, { topicNames: ['a', 'b'] }],
] as const;

test.each(CHANGES)(
  '%s refuses over the quota from version %i on, and waits before it',
  async (api, version, given) => {
    for (const isOld of [false, true]) {
      const { kafka, world, nowMs } = await open('controller_mutation_rate', 1);
      for (const name of ['a', 'b']) await world.createTopic(name, 5);
      const beganMs = nowMs();
      const response = await kafka.call(api, isOld ? version - 1 : version, given);
      expect(codesIn(response)).toEqual(isOld ? [] : [89]);
      expect(nowMs() - beganMs >= 4_000).toBe(isOld);
      expect(response.throttleTimeMs).toBeGreaterThan(3_000);
    }
  },
);

test('an address over its rate of connections waits, and is refused if that does not help', async () => {
  const { world, setQuota } = await securedWorld();
  await setQuota({ ip: '' }, 'connection_creation_rate', 2);
  const refused = [];
  const connections = new KafkaConnections({
    ...world.machine.env,
    onRefused: (reason) => refused.push(reason),
  });
  const admitted = [];
  const come = (host: string) =>
    connections.awaitQuota(
      host,
      { broker: world.broker.api },
      (isAdmitted) => isAdmitted && admitted.push(host),
    );
  for (let count = 0; count < 50; count++) come('192.0.2.1');
  come('192.0.2.2');
  expect([admitted.length, refused.length]).toEqual([4, 0]);
  await world.pass(1_100);
  expect([admitted.length, new Set(refused)]).toEqual([5, new Set(['connection_creation_rate'])]);
  come('192.0.2.1');
  expect(admitted).toHaveLength(6);
});
