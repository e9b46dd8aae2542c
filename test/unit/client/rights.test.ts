import { expect, test } from 'vitest';
import type { Grant } from '../../../src/base/model/grants.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';
import { type SecuredWorld, securedWorld } from '../../support/secured-world.ts';

type Rights = readonly Omit<Grant, 'user'>[];

async function open(): Promise<SecuredWorld> {
  const world = await securedWorld();
  const { run, admin, root } = world;
  await run(admin.createTopic({ name: 't' }));
  await run(admin.createTopic({ name: 'o' }));
  await run(admin.createTopic({ name: 'q.replies' }));
  await run(admin.createEventStore('e', { snapshots: true }));
  await run(admin.createTable('k'));
  await run(admin.createQueue('q', { topics: ['t'], attempts: 1 }));
  await run(root.producer().send({ topic: 't', value: 'x' }));
  return world;
}

const first = (items: AsyncIterable<unknown>) => items[Symbol.asyncIterator]().next();
const entity = (client: Client) =>
  client
    .eventStore('e', { value: 'string' })
    .entity({ initial: 0, apply: (sum) => sum + 1, snapshots: { every: 1, schema: 1 } });

async function work(client: Client): Promise<void> {
  const queue = client.queue('q');
  await queue.run(() => void queue.close());
}

/** No worker runs, so the time-out shows that the job is stored. */
async function request(client: Client): Promise<void> {
  await client
    .requester('q')
    .request({ topic: 't', value: 'y' }, { timeoutMs: 900 })
    .catch((error) => {
      if (!error.message.includes('its job is stored')) throw error;
    });
}

async function member(client: Client, options: object): Promise<void> {
  const consumer = client.consumer({ group: 'g', topics: ['t'], ...options });
  await consumer.run(() => consumer.stop());
  await consumer.commit();
  await consumer.lag();
}

function pipe(client: Client): Promise<void> {
  const pipeline = client.pipeline({ group: 'g', topics: ['t'] }, ({ value }, out) => {
    out.send({ topic: 'o', value });
    pipeline.stop();
  });
  return pipeline;
}

const WRITER = { producer: 't' };
const READER = { consumer: 't' };

/** Each feature with the least that it needs. */
const features: readonly (readonly [string, Rights, (client: Client) => Promise<unknown>])[] = [
  ['send', [WRITER], (c) => c.producer().send({ topic: 't', value: 'y' })],
  ['listSchedules', [READER], (c) => c.admin().listSchedules('t')],
  ['schedule', [WRITER], (c) => c.producer().schedule({ topic: 't', value: 'y', delayMs: 5 })],
  ['createTopic', [{ producer: 'n' }], (c) => c.admin().createTopic({ name: 'n' })],
  ['consumer', [READER], (c) => first(c.consumer({ topics: ['t'], from: 'earliest' }))],
  ['replay', [READER], (c) => first(c.replay('t'))],
  [
    'projection',
    [READER],
    (c) => c.projection('t', { initial: 0, apply: (sum) => sum + 1 }).caughtUp,
  ],
  [
    'named projection',
    [READER, { group: 'n.projection' }],
    (c) => {
      const { store } = new MemoryDatabase();
      return c.databaseProjection('t', { name: 'n', store, write() {}, clear() {} }).caughtUp;
    },
  ],
  ['group', [READER, { group: 'g' }], (c) => member(c, {})],
  [
    'transaction',
    [WRITER, { transactionalId: 'x' }],
    (c) =>
      c.producer({ transactionalId: 'x' }).transaction((tx) => tx.send({ topic: 't', value: 'y' })),
  ],
  ['pipeline', [READER, { group: 'g' }, { producer: 'o' }, { transactionalId: 'g-*' }], pipe],
  ['request', [WRITER, { consumer: 'q.replies' }], (c) => request(c)],
  ['worker', [READER, { group: 'q' }], (c) => work(c)],
  [
    'append',
    [{ producer: 'e' }],
    (c) => c.eventStore('e', { value: 'string' }).append('a', ['x'], { expected: 'any' }),
  ],
  [
    'append with a version',
    [{ producer: 'e' }, { consumer: 'e' }],
    (c) => c.eventStore('e', { value: 'string' }).append('a', ['x'], { expected: 'none' }),
  ],
  ['read', [{ consumer: 'e' }], (c) => first(c.eventStore('e').read('a'))],
  [
    'entity',
    [{ producer: 'e*' }, { consumer: 'e' }, { consumer: 'e.snapshots' }],
    (c) => entity(c).handle('a', () => ['x']),
  ],
  [
    'erase',
    [{ producer: 'e' }, { consumer: 'e' }, { producer: 'e.snapshots' }],
    (c) => c.eventStore('e').erase('a'),
  ],
  [
    'createEventStore again',
    [{ producer: 'e' }, { producer: 'e.snapshots' }],
    (c) => c.admin().createEventStore('e', { snapshots: true }),
  ],
  ['put', [{ producer: 'k' }], (c) => c.table('k', { value: 'string' }).put('a', 'x')],
  ['get', [{ consumer: 'k' }], (c) => c.table('k').get('a')],
  ['findByKey', [{ consumer: 'k' }], (c) => c.findByKey('k', 'a')],
  ['describeQueue', [{ group: 'q' }], (c) => c.admin().describeQueue('q')],
];

/** These use more rights if they have them. */
const ASK_FOR_MORE = ['request', 'createEventStore again', 'describeQueue'];
const DENIAL = /User:\w+ lacks the right .*; to (grant it|let it write), run: varve acl grant /;

test.for(features)(
  '%s works with its roles, and fails at once without any of them',
  async ([name, rights, use]) => {
    const world = await open();
    for (const at of rights.keys()) {
      const client = await world.user(`lacking${at}`, ...rights.toSpliced(at, 1));
      const beganMs = world.elapsedMs();
      const { code, message } = await world.failure(use(client));
      expect({ code, message }).toEqual({
        code: expect.stringMatching(/_AUTHORIZATION_FAILED$/),
        message: expect.stringMatching(DENIAL),
      });
      expect(world.elapsedMs() - beganMs).toBeLessThan(1000);
    }
    const { log } = world.cluster.servers.node(1);
    const client = await world.user('ann', ...rights);
    await world.run(use(client));
    await world.run(client.close());
    expect(world.cluster.errors).toEqual([]);
    // Else the audit log of a cluster that is being secured would never be quiet.
    const denials = log.filter((line) => /"denial".*User:ann/.test(JSON.stringify(line)));
    if (!ASK_FOR_MORE.includes(name)) expect(denials).toEqual([]);
  },
);

test('a redrive needs the settings of the queue, and its dead letters', async () => {
  const world = await open();
  const queue = world.root.queue('q');
  void queue.run((job) => job.reject('no'));
  await world.pass(2000);
  await world.run(queue.close());
  const client = await world.user(
    'ann',
    { operation: ['Read', 'Delete'], topic: 'q.dead-letters' },
    { group: 'q' },
  );
  expect((await world.failure(client.admin().redrive('q'))).message).toMatch(DENIAL);
  await world.grant('ann', { operation: 'AlterConfigs', group: 'q' });
  expect(await world.run(client.admin().redrive('q'))).toBe(1);
});

test('steering a queue needs only its settings, and its dead letters need their own rights', async () => {
  const world = await open();
  const admin = (await world.user('ann', { operation: 'Describe', group: 'q' })).admin();
  const isDenied = async (call) => expect((await world.failure(call)).message).toMatch(DENIAL);
  await isDenied(admin.pauseQueue('q'));
  await world.grant('ann', { operation: 'AlterConfigs', group: 'q' });
  await world.run(admin.alterQueue('q', { paused: true, concurrency: 1 }));
  await isDenied(admin.listDeadLetters('q'));
  await world.grant('ann', { operation: 'Read', topic: 'q.dead-letters' });
  await world.run(admin.listDeadLetters('q'));
  await isDenied(admin.discardDeadLetters('q', { ids: [] }));
  await isDenied(admin.redrive('q', { ids: [] }));
  // Dead letters of her own would give her the records of a topic that she may not read.
  await world.run(world.root.admin().createTopic({ name: 'own' }));
  for (const topic of ['own', 'own.dead']) await world.grant('ann', { operation: 'All', topic });
  await isDenied(admin.alterQueue('q', { deadLetters: 'own.dead' }));
  await isDenied(admin.createQueue('q', { topics: ['own'], deadLetters: 'own.dead' }));
});

test.for<[string, Rights, (client: Client) => Promise<unknown>]>([
  ['a consumer', [READER], (c) => Array.fromAsync(c.consumer({ topics: ['t'] }))],
  [
    'a member',
    [READER, { group: 'g' }],
    (c) => c.consumer({ group: 'g', topics: ['t'] }).run(() => {}),
  ],
  ['a worker', [READER, { group: 'q' }], (c) => c.queue('q').run(() => {})],
  ['a subscription', [{ consumer: 'e' }], (c) => Array.fromAsync(c.eventStore('e').subscribe('a'))],
])('%s fails when a right is revoked, or its user is deleted', async ([, rights, use]) => {
  for (const right of [...rights, undefined]) {
    const world = await open();
    const running = use(await world.user('ann', ...rights)).catch((error: Error) => error.message);
    await world.pass(2000);
    if (right === undefined) await world.run(world.admin.deleteUser('ann'));
    else await world.run(world.admin.revoke({ user: 'ann', ...right }));
    expect(await world.run(running)).toMatch(right ? DENIAL : /has been deleted|password is wrong/);
  }
});

test('a producer that was refused sends again once it has the right', async () => {
  const world = await open();
  const producer = (await world.user('ann', { operation: 'Describe', topic: 't' })).producer();
  const send = () => producer.send({ topic: 't', value: 'y' });
  for (let round = 0; round < 2; round++) {
    expect((await world.failure(send())).message).toMatch(DENIAL);
    await world.pass(70_000);
    await world.grant('ann', WRITER);
    await world.pass(2000);
    await world.run(send());
    await world.run(world.admin.revoke({ user: 'ann', ...WRITER }));
  }
});

test('a refused commit names the right', async () => {
  const world = await open();
  const client = await world.user('ann', { group: 'g' }, { operation: 'Describe', topic: 't' });
  const [reset] = await world.run(
    outcomesOf(client.admin().resetGroupOffsets('g', [{ topic: 't', to: 'latest' }])),
  );
  expect(reset!.error!.message).toMatch(/varve acl grant ann --consumer t$/);
});

test('a member with a pattern, and who describes its group, see only their topics', async () => {
  const world = await open();
  const { run, admin, root } = world;
  await run(admin.createTopic({ name: 't-hidden' }));
  await run(root.producer().send({ topic: 't-hidden', value: 'x' }));
  const client = await world.user('ann', READER, { group: 'g' });
  const consumer = client.consumer({ group: 'g', topics: /^t/ });
  const read: string[] = [];
  void consumer.run(({ topic }) => void read.push(topic));
  await world.pass(5000);
  expect(read).toEqual(['t']);
  expect(JSON.stringify(await run(client.admin().describeGroup('g')))).not.toContain('hidden');
  await world.grant('ann', { consumer: 't-hidden' });
  await world.pass(5000);
  expect(read).toEqual(['t', 't-hidden']);
});

test('one hidden topic spoils only its own item', async () => {
  const world = await open();
  const admin = (await world.user('ann', { operation: 'All', topic: 't' })).admin();
  const places = ['k', 't'].map((topic) => ({ topic, partition: 0 }));
  for (const items of [
    admin.describeTopics(['k', 't']),
    admin.describeConfigs(['k', 't']),
    admin.describeReplicas(places),
  ]) {
    const outcomes = await world.run<readonly { error?: { code: string } | undefined }[]>(items);
    expect(outcomes.map(({ error }) => error?.code)).toEqual([
      'TOPIC_AUTHORIZATION_FAILED',
      undefined,
    ]);
  }
});

test('a broker that may have missed a revocation holds sends and reads up, and fails none', async () => {
  const world = await securedWorld({
    nodes: 2,
    settings: { 'access.max.staleness.ms': '2000', 'broker.session.timeout.ms': '60000' },
  });
  const { run, pass, admin, root, cluster } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 2, replicationFactor: 1 }));
  const { partition } = (await run(admin.describeTopic('t'))).partitions.find(
    ({ leaderId }) => leaderId === 2,
  )!;
  const producer = root.producer();
  const send = () => producer.send({ topic: 't', partition, value: 'x' });
  await run(send());
  const consumer = root.consumer({ topics: ['t'], from: 'earliest' });
  const offsets: number[] = [];
  void Array.fromAsync(consumer, ({ offset }) => offsets.push(offset));
  cluster.servers.wires.cut(...(cluster.addresses as [string, string]));
  await pass(5000);
  const sending = send();
  expect(await run(admin.listTopics())).toHaveLength(1);
  await pass(5000);
  expect(offsets).toEqual([0]);
  cluster.servers.wires.mend();
  await run(sending);
  await pass(2000);
  expect(offsets).toEqual([0, 1]);
});

test('listAcls gets all pages, or as many as its limit needs', async () => {
  const { run, admin } = await securedWorld();
  const topic = Array.from({ length: 2_500 }, (_, n) => `t${n}`);
  await run(admin.grant({ user: 'ann', operation: 'Read', topic }));
  const names = (await run(admin.listAcls({ principal: 'ann' }))).map(({ name }) => name);
  expect(names).toEqual(topic.toSorted());
  expect(await run(admin.listAcls({}, { limit: 1_500 }))).toHaveLength(1_500);
});
