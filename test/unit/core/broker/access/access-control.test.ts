import { expect, test, vi } from 'vitest';
import { NO_LOGIN } from '../../../../../src/core/login/logins.ts';
import { accessWorld } from '../../../../support/access-world.ts';
import { makeBatch } from '../../log/log-world.ts';
import { item } from '../broker-world.ts';

const OPTIONS = { acks: 'all', timeoutMs: 1_000 };
const claim = {
  topic: 't',
  partition: 0,
  topicId: new Uint8Array(0),
  leaderEpoch: -1,
  offset: 0,
  maxBytes: 1e6,
};
const topic = (name: string, partitionCount = 1) => ({
  name,
  partitionCount,
  replicationFactor: -1,
  configs: {},
});
const mode = (value: string) => [{ name: '', set: { 'access.mode': value }, unset: [] }];

async function open(settings = {}) {
  const access = await accessWorld(settings);
  await access.world.createTopic('t');
  const write = async (user: string) =>
    (await access.world.run(access.as(user).produce([item('t', 0, makeBatch())], OPTIONS)))[0].error
      .name;
  return { ...access, write };
}

test('enforce refuses, audit only tells, and off does neither', async () => {
  const { world, write, setMode } = await open();
  const outcomes = [];
  for (const each of ['enforce', 'audit', 'off']) {
    await setMode(each);
    world.audited.length = 0;
    outcomes.push([await write('ann'), ...world.audited.map(({ outcome }) => outcome)]);
  }
  const denied = 'TOPIC_AUTHORIZATION_FAILED';
  expect(outcomes).toEqual([[denied, denied], ['NONE', 'would be denied'], ['NONE']]);
});

test('no denial stops a super user', async () => {
  const { write, grant } = await open({ 'super.users': 'User:CN=a,O=b; User:root' });
  await grant({ user: '*', admin: true, deny: true });
  expect([await write('root'), await write('CN=a,O=b'), await write('CN=a')]).toEqual([
    'NONE',
    'NONE',
    'TOPIC_AUTHORIZATION_FAILED',
  ]);
});

test('a fetch that waits while Read is revoked does not get the next record', async () => {
  const { world, as, grant, revoke } = await open();
  await grant({ user: 'ann', consumer: 't' });
  const terms = { minBytes: 1, maxBytes: 1e6, maxWaitMs: 60_000, isolation: 'read_uncommitted' };
  const { answered } = as('ann').fetchOnce([claim], terms);
  await revoke({ user: 'ann', consumer: 't' });
  await world.produce([item('t', 0, makeBatch())]);
  expect(await world.run(answered)).toMatchObject([
    { error: { name: 'TOPIC_AUTHORIZATION_FAILED' }, bytes: 0 },
  ]);
});

test('a stream loses the topic whose right is revoked, and keeps the other', async () => {
  const { world, as, grant, revoke } = await open();
  await world.createTopic('u');
  await grant({ user: 'ann', consumer: ['t', 'u'] });
  const got = [];
  const ann = as('ann');
  const send = (fetched) =>
    got.push(...fetched.map(({ topic, error, bytes }) => `${topic} ${error.name} ${bytes > 0}`)) >
    0;
  const session = ann.openFetch({ creditBytes: 1e6, messageBytes: 1e6 }, { send });
  for (const name of ['t', 'u', 'missing'])
    ann.beginFetch(session, { ...claim, topic: name, correlationId: 1 });
  session.grant(1e6);
  await revoke({ user: 'ann', consumer: 't' });
  await world.produce([item('t', 0, makeBatch()), item('u', 0, makeBatch())]);
  await world.createTopic('later');
  expect(got).toEqual([
    ...['missing TOPIC_AUTHORIZATION_FAILED false', 't NONE false', 'u NONE false'],
    ...['t TOPIC_AUTHORIZATION_FAILED false', 'u NONE true'],
  ]);
});

test('whoever would lose Alter on the cluster cannot enforce', async () => {
  const { world, as, grant } = await open({ 'access.mode': 'off' });
  const enforce = (user: string) => world.run(as(user).alterBrokerConfigs(mode('enforce'), false));
  await grant(
    { user: 'ann', operation: 'Alter', cluster: true },
    { user: 'ANONYMOUS', admin: true },
  );
  for (const user of ['ann', 'bob', 'ANONYMOUS'])
    await expect(enforce(user)).rejects.toThrow('would be locked out');
  await grant({ user: 'ann', admin: true });
  await enforce('ann');
  expect(as('ann').describeCaller().mode).toBe('enforce');
});

test.each([
  [mode('off')],
  [[{ name: '', set: {}, unset: ['access.mode'] }]],
  [[{ name: '', replacement: [] }]],
  [[{ name: '', operations: [{ key: 'access.mode', operation: 'delete', value: null }] }]],
])('AlterConfigs alone does not switch the checks off: %j', async (changes) => {
  const { world, as, grant, setMode } = await open({ 'access.mode': 'off' });
  await setMode('enforce');
  await grant({ user: 'ann', operation: 'AlterConfigs', cluster: true });
  await expect(world.run(as('ann').alterBrokerConfigs(changes, false))).rejects.toThrow(
    'Alter on the cluster',
  );
});

test('a caller without a login is sent away when the cluster begins to enforce', async () => {
  const { logins, setMode } = await open({ 'access.mode': 'audit' });
  const ends = [];
  logins.watch(NO_LOGIN, () => ends.push('grpc'), true);
  logins.watch(NO_LOGIN, () => ends.push('kafka'));
  await setMode('enforce');
  expect(ends).toEqual(['grpc']);
});

test('the quota of changes refuses topics while its debt lasts, and a refused topic costs nothing', async () => {
  const { world, as, setQuota } = await open({ 'access.mode': 'off' });
  await setQuota({ user: 'ann' }, 'controller_mutation_rate', 2);
  const create = async (...topics) =>
    (await world.run(as('ann').createTopics(topics, false))).map(({ error }) => error?.error.name);
  expect(await create(topic('t', 1000))).toEqual(['TOPIC_ALREADY_EXISTS']);
  expect(await create(topic('a', 10), topic('b'))).toEqual([
    undefined,
    'THROTTLING_QUOTA_EXCEEDED',
  ]);
  await world.run(new Promise((resolve) => world.machine.env.timers.after(4_100, resolve)));
  expect(await create(topic('b'))).toEqual([undefined]);
});

test('the audit log has each change with its outcome, and no secret', async () => {
  const { world, as, grant, setPassword } = await open();
  await grant({ user: 'ann', producer: 'a*' }, { user: 'root', admin: true });
  world.audited.length = 0;
  await world.run(as('ann').createTopics([topic('a1'), topic('b1')], false));
  await world.run(as('ann').createTopics([topic('a2')], true));
  await world.run(
    as('root').alterBrokerConfigs(
      [{ name: '', set: { 'ssl.key.password': 'hunter2' }, unset: [] }],
      false,
    ),
  );
  await setPassword('bob', 'hunter2');
  expect(world.audited.map((line) => JSON.stringify(line)).join('\n')).toMatchInlineSnapshot(`
    "{"event":"denial","principal":"User:ann","host":"10.0.0.1","clientId":"c","operation":"Create","resource":"topic","name":"b1","outcome":"TOPIC_AUTHORIZATION_FAILED"}
    {"event":"change","principal":"User:ann","host":"10.0.0.1","clientId":"c","action":"createTopics","subject":{"topic":"a1"},"outcome":"ok"}
    {"event":"change","principal":"User:ann","host":"10.0.0.1","clientId":"c","action":"createTopics","subject":{"topic":"b1"},"outcome":"TOPIC_AUTHORIZATION_FAILED"}
    {"event":"change","principal":"User:root","host":"10.0.0.1","clientId":"c","action":"alterBrokerConfigs","subject":{"broker":"","settings":["ssl.key.password"]},"outcome":"INVALID_REQUEST"}
    {"event":"change","principal":"Node:self","host":"","clientId":"","action":"alterUsers","subject":{"user":"bob","set":["SCRAM-SHA-256","SCRAM-SHA-512"],"removed":[]},"outcome":"ok"}"
  `);
});

test('a broker that cannot confirm its metadata sends its clients away, until it can again', async () => {
  const { world, logins, write, grant } = await open({ 'access.max.staleness.ms': '10s' });
  await grant({ user: 'ann', producer: 't' });
  const ends = [];
  logins.watch(NO_LOGIN, ({ error }) => ends.push(error.name));
  await world.pass(60_000);
  const heard = Promise.withResolvers();
  vi.spyOn(world.controller, 'currentPosition').mockReturnValueOnce(heard.promise);
  await world.pass(7_000);
  expect([await write('ann'), ...ends]).toEqual(['NONE']);
  await world.pass(6_000);
  expect([await write('ann'), ...ends]).toEqual(['STALE_METADATA', 'STALE_METADATA']);
  heard.resolve(0);
  // That answer is too old to count, so the broker asks again, without its usual pause of 2.5 s.
  const { scheduler } = world.machine;
  const heardMs = scheduler.nowMs;
  await world.until(() => logins.whyEnded(NO_LOGIN) === undefined);
  expect(scheduler.nowMs - heardMs).toBeLessThan(2_500);
  expect(await write('ann')).toBe('NONE');
});

const DEAD_LETTERS = 'errors.deadletterqueue.topic.name';
const queue = (more = {}) => ({
  name: 'q',
  topics: ['t'],
  attempts: 3,
  lockMs: 30_000,
  deadLetters: '',
  unset: [],
  starts: [],
  ordersKeys: false,
  priorities: [],
  validateOnly: false,
  ...more,
});

test('the redriven jobs of a queue need Read on its topics', async () => {
  const { world, as, grant } = await open();
  await world.run(world.useCases.createQueue(queue()));
  await grant({ user: 'eve', group: '*' });
  const terms = { minBytes: 0, maxBytes: 1e6, maxWaitMs: 0, isolation: 'read_uncommitted' };
  const read = async () =>
    (await world.run(as('eve').fetchOnce([{ ...claim, topic: '__redrive.q' }], terms).answered))[0];
  expect((await read()).detail).toContain('Read on topic "t"');
  await grant({ user: 'eve', consumer: 't' });
  expect((await read()).error.name).toBe('NONE');
});

test('a denial of Read on a store holds for its snapshots', async () => {
  const { as, grant } = await open();
  await grant({ user: 'eve', consumer: '*' });
  expect(as('eve').may('Read', 'topic', 's.snapshots')).toBe(true);
  await grant({ user: 'eve', consumer: 's', deny: true });
  expect(as('eve').may('Read', 'topic', 's.snapshots')).toBe(false);
});

test('a denial of Read on a topic holds for the copies of its jobs', async () => {
  const { world, as, grant } = await open();
  const [first, second] = ['q.dead-letters', 'r.dead-letters'];
  await world.run(world.useCases.createQueue(queue()));
  await world.run(world.useCases.createQueue(queue({ name: 'r', topics: [first] })));
  for (const user of ['eve', 'bob']) await grant({ user, consumer: '*', group: '*' });
  await grant({ user: 'ann', consumer: first });
  const terms = { minBytes: 0, maxBytes: 1e6, maxWaitMs: 0, isolation: 'read_uncommitted' };
  const read = async (user: string, topic: string) =>
    (await world.run(as(user).fetchOnce([{ ...claim, topic }], terms).answered))[0].error.name;
  expect(await read('eve', second)).toBe('NONE');
  await grant({ user: 'eve', operation: 'Read', topic: 't', deny: true });
  for (const topic of [first, second, '__redrive.r'])
    expect(await read('eve', topic)).toBe('TOPIC_AUTHORIZATION_FAILED');
  await expect(world.run(as('eve').listDeadLetters({ name: 'q' }))).rejects.toThrow(
    'Read on topic "t"',
  );
  expect(await read('ann', first)).toBe('NONE');
});

test('a share consumer does not send its topic into dead letters that it may not write', async () => {
  const { world, as, grant } = await open({ 'offsets.topic.num.partitions': '1' });
  await grant(
    { user: 'eve', operation: 'All', group: 'q', topic: 'eve.*' },
    { user: 'bob', consumer: 't', group: 'q' },
  );
  await world.run(
    as('eve').alterGroupConfigs(
      [{ name: 'q', set: { [DEAD_LETTERS]: 'eve.loot' }, unset: [] }],
      false,
    ),
  );
  await world.run(world.useCases.findCoordinator('q'));
  const starts = [{ topic: 't', partition: 0, offset: 0 }];
  await expect(world.run(as('bob').resetShareOffsets('q', starts))).rejects.toThrow(
    'Write on topic "eve.loot"',
  );
});

test('a replacement of all settings does not move the dead letters without their rights', async () => {
  const { world, as, grant } = await open();
  await world.run(world.useCases.createQueue(queue({ deadLetters: 'morgue' })));
  await grant({ user: 'eve', operation: 'AlterConfigs', group: 'q' });
  const [{ error }] = await world.run(
    as('eve').alterGroupConfigs([{ name: 'q', replacement: [] }], false),
  );
  expect(error.detail).toContain('on topic "q.dead-letters"');
});

test('Create on the cluster makes none of the topics that brokers make', async () => {
  const { world, as, grant } = await open();
  await grant({ user: 'eve', operation: 'Create', cluster: true });
  const created = await world.run(
    as('eve').createTopics(
      ['__scheduled', '__redrive.q', 'own'].map((name) => topic(name)),
      false,
    ),
  );
  expect(created.map(({ error }) => error === undefined)).toEqual([false, false, true]);
});

test('a huge request without a right leaves a small line', async () => {
  const { world, as } = await open();
  await world
    .run(as('eve').createQueue(queue({ topics: Array(1000).fill('x'.repeat(1000)) })))
    .catch(() => {});
  expect(JSON.stringify(world.audited).length).toBeLessThan(2_000);
});

test('a change that fails as a whole costs no quota', async () => {
  const { world, as, setQuota } = await open({ 'access.mode': 'off' });
  await setQuota({ user: 'ann' }, 'controller_mutation_rate', 2);
  vi.spyOn(world.controller, 'createTopics').mockRejectedValueOnce(new Error('lost'));
  await expect(world.run(as('ann').createTopics([topic('a', 1000)], false))).rejects.toThrow(
    'lost',
  );
  expect((await world.run(as('ann').createTopics([topic('a')], false)))[0].error).toBeUndefined();
});

test('the end of enforce needs a confirmation', async () => {
  const { world, as, grant } = await open({ 'access.mode': 'enforce' });
  await grant({ user: 'root', admin: true });
  const audit = (force?: boolean) =>
    world.run(as('root').alterBrokerConfigs(mode('audit'), false, force));
  await expect(audit()).rejects.toThrow('rights will no longer be enforced');
  expect(await audit(true)).toEqual([{ name: '' }]);
});
