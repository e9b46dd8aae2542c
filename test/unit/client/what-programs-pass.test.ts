import { expect, test } from 'vitest';
import { headerText, partitionForKey } from '../../../src/client/main.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';
import { groupWorld, numbers, T0 } from './group/group-world.ts';

const all = { from: 'earliest', until: 'end' } as const;

test('a list of partitions is read, and no others', async () => {
  const { client, send, run } = await groupWorld(4);
  await send(numbers(0, 4), (partition) => ({ partition }));
  const consumer = client.consumer({ ...all, topics: [{ topic: 't', partitions: [0, 2] }] });
  const records = await run(Array.fromAsync(consumer));
  expect(records.map(({ partition }) => partition).sort()).toEqual([0, 2]);
  expect(() => client.consumer({ topics: [{ topic: 't', partitions: [] }] })).toThrow(
    'at least one',
  );
});

const refusalOf = (name: string) => ({
  code: 'INVALID_ARGUMENT',
  message: expect.stringContaining(`has no \`${name}\``),
});

test('a call with an unknown option rejects, and does nothing', async () => {
  const { client, cluster, admin, run, pass, wire } = await groupWorld();
  const [producer, transactional] = [client.producer(), client.producer({ transactionalId: 'x' })];
  const record = { ...T0, value: 'x' };
  const calls = {
    timeout: () => producer.send(record, { timeout: 1 }),
    acks: () => producer.sendBatch([record], { acks: 1 }),
    header: () => producer.send({ ...record, header: {} }),
    wait: () => producer.flush({ wait: true }),
    retries: () => transactional.transaction((tx) => tx.send(record), { retries: 1 }),
    dryRun: () => admin.deleteTopics(['t'], { dryRun: true }),
    configs: () => admin.alterConfigs([{ name: 't', configs: {} }]),
    offset: () => admin.resetGroupOffsets('g', [{ ...T0, offset: 1 }]),
    partitionId: () => admin.deleteGroupOffsets('g', [{ topic: 't', partitionId: 0 }]),
    moves: () => admin.reassignPartitions({ moves: [] }),
  };
  wire.calls.length = 0;
  for (const [name, call] of Object.entries(calls))
    await expect(run(call())).rejects.toMatchObject(refusalOf(name));
  await pass(1_000);
  expect(wire.calls).toEqual([]);
  const sending = transactional.transaction((tx) => tx.send(record, { timeout: 1 }));
  await expect(run(sending)).rejects.toMatchObject(refusalOf('timeout'));
  expect(await cluster.values('t')).toEqual([]);
});

test('a reader with an unknown option is not made', async () => {
  const { client } = await groupWorld();
  const projection = { initial: 0, apply() {} };
  for (const [make, message] of [
    [() => client.consumer({ topics: [{ topic: 't', offset: 3 }] }), 'has no `offset`'],
    [() => client.projection('t', { ...projection, from: 'latest' }), 'no `from`; it reads all'],
    [() => client.projection('t', { ...projection, topics: ['u'] }), 'has no `topics`'],
    [() => client.replay('t', { topics: ['u'] }), 'no `topics`; name them in its first argument'],
  ])
    expect(make).toThrow(message);
});

test.each(
  Object.entries({
    consumer: (client) => client.consumer({ topics: ['t'] }),
    member: (client) => client.consumer({ group: 'g', topics: ['t'] }),
    pipeline: (client) => client.pipeline({ group: 'g', topics: ['t'] }, () => {}),
    queue: (client) => client.queue('q'),
    replay: (client) => client.replay('t'),
    projection: (client) => client.projection('t', { initial: 0, apply() {} }),
    'database projection': (client) =>
      client.databaseProjection('t', {
        name: 'n',
        store: new MemoryDatabase().store,
        clear() {},
        write() {},
      }),
  }),
)('`close` of a %s with an unknown option closes, and then rejects', async (_, make) => {
  const { client, run } = await groupWorld();
  const running = make(client);
  await expect(run(running.close({ force: true }))).rejects.toMatchObject(refusalOf('force'));
  await run(running.done);
});

test.each(['producer', 'client'])(
  '`close` of a %s with an unknown option sends what waits, and then rejects',
  async (kind) => {
    const { client, cluster, run } = await groupWorld();
    const producer = client.producer({ lingerMs: 60_000 });
    void producer.send({ ...T0, value: 'x' });
    const closing = { producer, client }[kind].close({ force: true });
    await expect(run(closing)).rejects.toMatchObject(refusalOf('force'));
    expect(await cluster.values('t')).toEqual(['x']);
    await expect(producer.send({ ...T0, value: 'y' })).rejects.toMatchObject({ code: 'CLOSED' });
  },
);

test('an argument that is no object stands for no options, unless it could mean one', async () => {
  const { client, cluster, admin, run } = await groupWorld();
  const producer = client.producer();
  const records = ['a', 'b'].map((value) => ({ ...T0, value }));
  await run(Promise.all(records.map(producer.send.bind(producer))));
  await expect(admin.deleteTopics(['t'], true)).rejects.toThrow('must be an object');
  expect(await run(admin.describeQuorum(0))).toBeDefined();
  await run(client.close('SIGTERM'));
  expect(await cluster.values('t')).toEqual(['a', 'b']);
});

test('a record that was read may be sent as it is, and its headers read as text', async () => {
  const { client, run, warnings } = await groupWorld(3);
  const producer = client.producer();
  const sent = await run(
    producer.send({ topic: 't', key: 'größe', value: 'x', headers: { kind: 'é' } }),
  );
  expect(sent.partition).toBe(partitionForKey('größe', 3));
  const [record] = await run(Array.fromAsync(client.consumer({ ...all, topics: ['t'] })));
  expect([headerText(record, 'kind'), headerText(record, 'none')]).toEqual(['é', undefined]);
  await run(producer.sendBatch([record, { ...record, timestampMs: -1 }]));
  expect(warnings()).toEqual([]);
});

test.each([
  ['INVALID_RECORD', { 'cleanup.policy': 'compact' }, { key: null }],
  ['INVALID_TIMESTAMP', { 'message.timestamp.before.max.ms': 60_000 }, { timestampMs: 5 }],
])('a record that is refused with %s fails alone', async (code, configs, flaw) => {
  const { client, cluster, admin, run } = await groupWorld();
  await run(admin.createTopic({ name: 'c', configs }));
  const producer = client.producer();
  const bad = [0, 17, 18, 99];
  // The second time the broker knows the producer, and several batches are in flight.
  for (const _ of [1, 2]) {
    const sends = numbers(0, 100).map((at) =>
      producer.send({ topic: 'c', key: 'k', value: `${at}`, ...(bad.includes(at) ? flaw : {}) }),
    );
    const outcomes = await run(Promise.allSettled(sends));
    expect(outcomes.flatMap(({ reason }, at) => (reason ? `${at} ${reason.code}` : []))).toEqual(
      bad.map((at) => `${at} ${code}`),
    );
  }
  const good = numbers(0, 100).filter((at) => !bad.includes(at));
  expect((await cluster.values('c')).map(Number)).toEqual([...good, ...good]);
});

test('a record that was read goes to the partition of its new key', async () => {
  const { client, admin, send, run, pass } = await groupWorld(4);
  await run(admin.createTopic({ name: 'by-customer', partitionCount: 3 }));
  await send(numbers(0, 4), (partition) => ({ partition }));
  const producer = client.producer();
  for (const record of await run(Array.fromAsync(client.consumer({ ...all, topics: ['t'] })))) {
    const forwarded = { ...record, topic: 'by-customer', key: 'ann' };
    await run(producer.send(forwarded));
    await run(producer.schedule({ ...forwarded, delayMs: 1 }));
  }
  await pass(5_000);
  const records = await run(Array.fromAsync(client.consumer({ ...all, topics: ['by-customer'] })));
  expect(records.map(({ partition }) => partition)).toEqual(
    Array(8).fill(partitionForKey('ann', 3)),
  );
});

test("`until: 'end'` alone reads all records, and a time in seconds is refused", async () => {
  const { client, send, run } = await groupWorld();
  await send(numbers(0, 3));
  expect(await run(Array.fromAsync(client.consumer({ topics: ['t'], until: 'end' })))).toHaveLength(
    3,
  );
  const from = { timestampMs: 1_769_860_800 };
  expect(() => client.consumer({ topics: ['t'], from })).toThrow(
    'give milliseconds: 1769860800000',
  );
});

test.each([[{}], [{ kind: 'x' }]])(
  'another partition for a record that was read is refused until its offset is gone: %j',
  async (headers) => {
    const { client, run, failure } = await groupWorld(4);
    const producer = client.producer();
    await run(producer.send({ topic: 't', partition: 1, value: 'x', headers }));
    const [record] = await run(Array.fromAsync(client.consumer({ ...all, topics: ['t'] })));
    const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('`offset`') };
    const moved = { ...record, partition: 3 };
    expect(await failure(producer.send(moved))).toMatchObject(refusal);
    expect(await failure(producer.schedule({ ...moved, delayMs: 1 }))).toMatchObject(refusal);
    const { offset: _, ...rest } = moved;
    expect((await run(producer.send(rest))).partition).toBe(3);
  },
);

test('a record that was read is sent on with a deduplication id', async () => {
  const { client, admin, run } = await groupWorld();
  const configs = { 'deduplication.window.ms': '1d' };
  await run(admin.createTopics(['a', 'b'].map((name) => ({ name, configs }))));
  const producer = client.producer();
  await run(producer.send({ topic: 'a', key: 'k', value: 'x', deduplicationId: 'first' }));
  const [record] = await run(Array.fromAsync(client.consumer({ ...all, topics: ['a'] })));
  const duplicates = [];
  for (const deduplicationId of ['x', 'x', 'y', 'first'])
    duplicates.push(
      (await run(producer.send({ ...record, topic: 'b', deduplicationId }))).duplicate,
    );
  expect(duplicates).toEqual([false, true, false, false]);
});

test('a dead letter is sent as it is, but not to a changed partition', async () => {
  const { client, admin, send, run, pass, failure } = await groupWorld(2);
  await run(admin.createQueue('q', { topics: ['t'] }));
  await send([1], () => ({ partition: 0 }));
  const queue = client.queue('q');
  void queue.run((job) => job.reject('no'));
  await pass(5_000);
  await run(queue.close());
  const [letter] = (await run(admin.listDeadLetters('q'))).letters;
  const producer = client.producer();
  for (const each of [letter, { ...letter, timestampMs: null }])
    expect((await run(producer.send(each))).topic).toBe('t');
  expect((await failure(producer.send({ ...letter, partition: 1 }))).message).toContain('`offset`');
  expect(await failure(producer.send({ ...T0, value: 'x', id: 'a' }))).toMatchObject(
    refusalOf('id'),
  );
});

test('a topic that exists gets what keeps more, and the caller is told of the rest', async () => {
  const { admin, run, warnings } = await groupWorld();
  const name = 'orders';
  const declare = (spec, options = {}) =>
    run(admin.createTopic({ name, ...spec }, { ifNotExists: true, ...options }));
  const configs = { 'retention.ms': '1d', 'max.message.bytes': '1MiB' };
  await declare({ configs });
  expect([(await declare({ configs })).differences, warnings()]).toEqual([undefined, []]);
  const forEver = { configs: { 'retention.ms': -1 } };
  expect((await declare(forEver, { validateOnly: true })).differences).toHaveLength(1);
  expect((await declare(forEver)).differences).toBeUndefined();
  expect((await declare({ configs, partitionCount: 6 })).differences).toEqual([
    { setting: 'partitionCount', declared: '6', actual: '1' },
    { setting: 'retention.ms', declared: '1d', actual: '-1' },
  ]);
  expect(warnings()).toEqual([
    expect.stringContaining('has raised retention.ms from 86400000 to -1'),
    expect.stringContaining('partitionCount is 1, not 6'),
  ]);
  await run(admin.createEventStore('s'));
  const again = admin.createEventStore('s', { configs: { 'max.message.bytes': 5_000_000 } });
  expect((await run(again)).differences).toMatchObject([{ setting: 'max.message.bytes' }]);
});

test('a declaration takes `delete` out of a compacted topic', async () => {
  const { admin, run } = await groupWorld();
  const declare = (policy) =>
    run(
      admin.createTopic(
        { name: 'c', configs: { 'cleanup.policy': policy } },
        { ifNotExists: true },
      ),
    );
  await declare('compact,delete');
  await declare('compact');
  expect((await declare('compact,delete')).differences).toMatchObject([{ actual: 'compact' }]);
});

test('a view gives each caller its own value', async () => {
  const { client, admin, run } = await groupWorld();
  await run(admin.createTable('stock'));
  const table = client.table('stock', { value: 'json' });
  await run(table.put('a', { n: 3 }));
  const view = await run(table.view());
  view.get('a').value.n -= 5;
  for (const { value } of view) value.n -= 5;
  expect(view.get('a').value).toEqual({ n: 3 });
});

test('a declaration that would keep more is met or fails, unless the topic was set otherwise', async () => {
  const { admin, run, failure, warnings } = await groupWorld();
  const declare = (name, configs) => admin.createTopic({ name, configs }, { ifNotExists: true });
  await run(declare('ids', { 'deduplication.window.ms': '1s' }));
  const longer = { 'deduplication.window.ms': '1d' };
  expect((await run(declare('ids', longer))).differences).toBeUndefined();
  const compact = { 'cleanup.policy': 'compact' };
  expect((await failure(declare('t', compact))).message).toContain('cleanup.policy=compact');
  await run(declare('compacted', compact));
  expect((await failure(declare('compacted', longer))).message).toContain('could not set it');
  await run(declare('chosen', { 'cleanup.policy': 'delete' }));
  expect((await run(declare('chosen', compact))).differences).toHaveLength(1);
  expect(warnings()).toEqual([
    expect.stringContaining('has raised deduplication.window.ms'),
    expect.stringContaining('cleanup.policy is delete, not compact'),
  ]);
});
