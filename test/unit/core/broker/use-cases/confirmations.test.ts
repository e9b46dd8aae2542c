import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { atLevel } from '../../../../support/older-level.ts';
import { queueWorld } from '../../../../support/queue-world.ts';
import { makeBatch } from '../../log/log-world.ts';
import { item } from '../broker-world.ts';

const AUDITED = { settings: { 'access.mode': 'audit' } };
const FORCE = { force: true };
const refusal = (text: string) => ({
  code: 'POLICY_VIOLATION',
  message: expect.stringMatching(new RegExp(`${text}.*force: true`)),
});

/** The error of adding a partition, if there is one. */
const grow = ({ run, admin }, name: string, totalCount: number, options = {}) =>
  run(
    admin.createPartitions([{ name, totalCount }], options).then(
      () => undefined,
      (error) => error,
    ),
  );

test('a queue is not deleted with the only copies of redriven jobs, unless that is confirmed', async () => {
  const { send, work, pass, run, failure, admin } = await queueWorld({}, { nodes: 3 });
  await send([1, 2]);
  const { queue } = work((job) => job.reject('no'));
  await pass(1_000);
  await run(queue.close());
  await run(admin.redrive('q'));
  expect(await failure(admin.deleteQueue('q'))).toMatchObject(refusal('2 are redriven'));
  await run(admin.deleteQueue('q', FORCE));
  await run(admin.createQueue('idle', { topics: ['t'], from: 'latest' }));
  await run(admin.deleteQueue('idle'));
  expect(await run(admin.listQueues())).toEqual([]);
});

test('deleting a queue does not open its dead letters to a denied user', async () => {
  const { run, send, work, pass, failure, admin } = await queueWorld({ attempts: 1 }, AUDITED);
  await send([1]);
  const { queue } = work((job) => job.reject('no'));
  await pass(2_000);
  await run(queue.close());
  await run(admin.grant({ user: 'eve', consumer: '*' }));
  await run(admin.grant({ user: 'eve', consumer: 't', deny: true }));
  expect(await failure(admin.deleteQueue('q'))).toMatchObject(refusal('deny them q.dead-letters'));
  await run(admin.grant({ user: 'eve', consumer: 'q.dead-letters', deny: true }));
  await run(admin.deleteQueue('q'));
});

test.each([
  ['alice', 'oidc:alice'],
  ['oidc:alice', 'staff:alice'],
  ['oidc:Bob', 'oidc:bob'],
  ['CN=billing', 'CN=billing,O=Example'],
  ['O = Example, CN = billing', 'CN=billing,O=Example'],
])('no confirmation lets a denial for %s miss %s', async (user, meant) => {
  const { run, failure, admin } = await queueWorld({}, AUDITED);
  await run(admin.grant({ user: meant, consumer: 't' }));
  const denial = { user, admin: true, deny: true };
  expect((await failure(admin.grant(denial, FORCE))).message).toContain(`block User:${meant}`);
  await run(admin.grant({ ...denial, user: meant }, FORCE));
  await run(admin.grant({ user, consumer: 'other' }));
  await run(admin.grant(denial, FORCE));
});

test('with tokens, a denial for a plain name that no user has needs a confirmation', async () => {
  const { run, failure, admin, cluster } = await queueWorld({}, AUDITED);
  const { loginConfig } = cluster.servers.node(1).server.broker.services;
  Object.assign(loginConfig, { jwksUrl: 'file:///keys' });
  const denial = { user: 'alice', consumer: 't', deny: true };
  expect(await failure(admin.grant(denial))).toMatchObject(refusal('oidc:alice'));
  await run(admin.grant({ ...denial, user: 'oidc:alice' }));
  await run(admin.grant(denial, FORCE));
});

test('a reset gives up jobs only by going to the end, or with a confirmation', async () => {
  const { run, send, failure, admin, counts, pass } = await queueWorld();
  await send([1, 2, 3]);
  await run(admin.resetQueue('q', { to: 'earliest' }));
  await pass(500);
  expect(await failure(admin.resetQueue('q', { to: { offset: 1 } }))).toMatchObject(
    refusal('t-0 from offset 0'),
  );
  await run(admin.resetQueue('q', { to: { offset: 1 } }, FORCE));
  await run(admin.resetQueue('q', { to: 'latest' }));
  expect(await counts()).toMatchObject({ waiting: 0 });
});

test('an option in the place of a field adds no partitions', async () => {
  const { failure, admin } = await queueWorld();
  const growth = { name: 't', totalCount: 3, validateOnly: true };
  expect((await failure(admin.createPartitions([growth]))).code).toBe('INVALID_ARGUMENT');
});

test('keys do not move away from unfinished jobs in key order', async () => {
  const world = await queueWorld({ order: 'key' }, { nodes: 3 });
  await world.send([1], { key: 'a' });
  expect(await grow(world, 't', 2)).toMatchObject(refusal('queue q .* 1 unfinished job'));
  expect(await grow(world, 't', 2, FORCE)).toBeUndefined();
  world.work();
  await world.pass(2_000);
  expect(await grow(world, 't', 3)).toBeUndefined();
});

test('keys do not move away from their values in a compacted topic', async () => {
  const world = await queueWorld();
  await world.run(world.admin.createTopic({ name: 'c', configs: { 'cleanup.policy': 'compact' } }));
  expect(await grow(world, 'c', 4)).toBeUndefined();
  await world.send([1], { topic: 'c', key: 'a' });
  expect(await grow(world, 'c', 5)).toMatchObject(refusal('outlast compaction'));
  expect(await grow(world, 'c', 5, FORCE)).toBeUndefined();
});

test.each([
  ['c', { delayMs: 60_000 }],
  ['t', { everyMs: 60_000 }],
])(
  'keys do not move away from the records that are scheduled for a partition of %s',
  async (topic, when) => {
    const world = await queueWorld({ order: 'key' }, { nodes: 3 });
    const { client, admin, run } = world;
    await run(admin.createTopic({ name: 'c', configs: { 'cleanup.policy': 'compact' } }));
    await run(admin.createTopic({ name: 'plain' }));
    const schedule = (record) =>
      run(client.producer().schedule({ value: '1', ...when, ...record }));
    await schedule({ topic: 'plain', id: 'keyed', key: 'a', partition: 0 });
    expect((await grow(world, 'plain', 5)).message).toContain('scheduled records with these keys');
    if (topic === 't') await schedule({ topic, id: 'keyless' });
    expect(await grow(world, topic, 4)).toBeUndefined();
    await schedule({ topic, id: 'keyed', key: 'a', partition: 0 });
    expect(await grow(world, topic, 5)).toMatchObject(refusal('scheduled records'));
    expect(await grow(world, topic, 5, FORCE)).toBeUndefined();
  },
);

test.each(['createEventStore', 'createTable'])(
  '%s does not replace a history that can be undeleted',
  async (create) => {
    const { run, failure, admin } = await queueWorld();
    await run(admin[create]('s'));
    await run(admin.deleteTopic('s'));
    expect(await failure(admin[create]('s'))).toMatchObject(refusal('topic undelete s'));
    await run(admin.undeleteTopic('s'));
    await run(admin.deleteTopic('s', { purge: true }));
    await run(admin[create]('s'));
    await run(admin.deleteTopic('s'));
    await run(admin[create]('s', FORCE));
  },
);

test('a service starts although the snapshots of its store were deleted', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.createEventStore('s', { snapshots: true }));
  await run(admin.deleteTopic('s.snapshots'));
  await run(admin.createEventStore('s', { snapshots: true }));
  expect((await run(admin.describeTopic('s.snapshots'))).keyIndex).toBe('table');
});

test('until the upgrade queues and partitions need no confirmation, which older clients cannot give', async () => {
  const world = await atLevel(8, () => queueWorld({ order: 'key' }));
  await world.send([1], { key: 'a' });
  expect(await grow(world, 't', 2)).toBeUndefined();
  await world.run(world.admin.deleteQueue('q'));
});

test.each([
  ['__consumer_offsets', 'the offsets of all consumer groups'],
  ['__queue_state', 'their finished jobs'],
  ['__redrive.q', 'redriven jobs of queue q'],
])('%s is deleted only with a confirmation', async (name, content) => {
  const { run, failure, admin } = await queueWorld();
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'earliest' }]));
  await run(admin.describeQueue('q'));
  const { topicId } = await run(admin.describeTopic(name));
  expect(await failure(admin.deleteTopic(name, { purge: true }))).toMatchObject(refusal(content));
  expect(await run(admin.describeTopic(name))).toMatchObject({ topicId });
  await run(admin.deleteTopic(name, FORCE));
});

const SHORT = { set: { 'retention.ms': 365 } };

test.each([
  [{}, SHORT, '365 milliseconds instead of 7 days'],
  [{ 'retention.ms': -1 }, { unset: ['retention.ms'] }, '7 days instead of for ever'],
  [{}, { set: { 'retention.bytes': 50 } }, '50 bytes'],
  [{}, { set: { 'cleanup.policy': 'compact' } }, 'only the newest record'],
  [{}, { set: { 'retention.ignored.queues': '*' } }, 'jobs of any queue'],
])(
  'a topic with %j and records takes %j only with a confirmation',
  async (configs, change, text) => {
    const { run, send, failure, admin } = await queueWorld({}, { nodes: 3 });
    await run(admin.createTopics(['empty', 'u'].map((name) => ({ name, configs }))));
    await run(admin.alterConfigs([{ name: 'empty', ...change }]));
    await send([1], { topic: 'u', key: 'a' });
    const before = await run(admin.describeConfigs(['u']));
    const changes = [{ name: 'u', ...change }];
    expect(await failure(admin.alterConfigs(changes))).toMatchObject(refusal(text));
    expect(await run(admin.describeConfigs(['u']))).toEqual(before);
    await run(admin.alterConfigs(changes, FORCE));
    expect(await run(admin.describeConfigs(['u']))).not.toEqual(before);
  },
);

test('records without a timestamp count as records', async () => {
  const { run, failure, admin, cluster } = await queueWorld();
  const useCases = cluster.servers.node(1).server.broker.api.as(nodeCaller);
  await run(
    useCases.produce([item('t', 0, makeBatch({ timestampMs: -1 }))], {
      acks: 'all',
      timeoutMs: 1_000,
    }),
  );
  const changes = [{ name: 't', ...SHORT }];
  expect(await failure(admin.alterConfigs(changes))).toMatchObject(refusal('365 milliseconds'));
});

test('a lower default needs a confirmation for a topic that can be undeleted', async () => {
  const { run, send, failure, admin } = await queueWorld();
  await run(admin.createTopic({ name: 'u' }));
  await send([1], { topic: 'u' });
  await run(admin.deleteTopic('u'));
  const ofAll = { set: { 'log.retention.ms': 365 } };
  expect(await failure(admin.alterBrokerConfigs(ofAll))).toMatchObject(refusal('u .deleted. will'));
});

test('no confirmation shortens the retention of a protected topic', async () => {
  const { run, send, failure, admin } = await queueWorld();
  await send([1]);
  await run(admin.alterConfigs([{ name: 't', set: { 'deletion.protection': true } }]));
  const refused = { code: 'POLICY_VIOLATION', message: expect.stringContaining('protection=true') };
  expect(await failure(admin.alterConfigs([{ name: 't', ...SHORT }], FORCE))).toMatchObject(
    refused,
  );
  const ofAll = { set: { 'log.retention.ms': 365 } };
  expect(await failure(admin.alterBrokerConfigs(ofAll, FORCE))).toMatchObject(refused);
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': '30d' } }]));
  await run(admin.alterBrokerConfigs(ofAll, FORCE));
});

test('before the upgrade only a client that can confirm has to', async () => {
  const { run, send, failure, admin, cluster } = await atLevel(8, () => queueWorld());
  await send([1]);
  expect(await failure(admin.alterConfigs([{ name: 't', ...SHORT }]))).toMatchObject(
    refusal('365'),
  );
  const older = cluster.servers.node(1).server.broker.api.as(nodeCaller);
  const changes = [{ name: 't', set: { 'retention.ms': '365' }, unset: [] }];
  expect(await run(older.alterTopicConfigs(changes, false))).toEqual([{ name: 't' }]);
});
