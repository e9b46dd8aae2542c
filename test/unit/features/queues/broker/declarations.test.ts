import { expect, test, vi } from 'vitest';
import { atLevel } from '../../../../support/older-level.ts';
import { queueWorld } from '../../../../support/queue-world.ts';

const only = (...kind: string[]) => ({ filter: { headers: { kind } } });

async function world(spec = {}, options = {}) {
  const all = await queueWorld(spec, options);
  const declare = (next) => all.run(all.admin.createQueue('q', { topics: ['t'], ...next }));
  return { ...all, declare, sendKind: (kind) => all.send([kind], { headers: { kind } }) };
}

test('an old instance that restarts during a deploy drops no job of the new version', async () => {
  const { declare, sendKind, work, pass, warnings } = await world(only('charge'));
  await declare(only('charge', 'refund'));
  await sendKind('refund');
  expect(warnings()).toEqual([]);
  await declare(only('charge'));
  const { seen } = work();
  await pass(500);
  expect(seen).toEqual(['refund#1']);
  expect(warnings()).toEqual([expect.stringContaining('keeps the jobs of its other filter')]);
  expect(await declare({ ...only('charge'), force: true })).toMatchObject(only('charge'));
});

test('a kind of job that was removed and added again survives the restart of an old instance', async () => {
  const { declare, sendKind, work, pass } = await world(only('paid', 'refunded'));
  await declare(only('paid'));
  await declare(only('paid', 'refunded'));
  await declare(only('paid'));
  await sendKind('refunded');
  const { seen } = work();
  await pass(500);
  expect(seen).toEqual(['refunded#1']);
});

test('a declaration sets the filter again once an operator has unset it', async () => {
  const { declare, admin, run } = await world(only('charge'));
  await declare(only('charge', 'refund'));
  await run(admin.alterQueue('q', only('void')));
  await run(admin.alterQueue('q', { filter: null }));
  expect(await declare(only('charge', 'refund'))).toMatchObject(only('charge', 'refund'));
});

test('a deploy that names another topic for dead letters keeps those that there are', async () => {
  const { declare, sendKind, client, admin, run, failure, pass, warnings } = await world();
  await sendKind('charge');
  void client.queue('q').run((job) => job.reject('no'));
  await pass(1_000);
  expect(await declare({ deadLetters: 'other' })).toMatchObject({ deadLetters: 'q.dead-letters' });
  expect((await run(admin.describeQueue('q'))).dead).toBe(1);
  expect(warnings().join()).toContain('varve queue alter q --dead-letters other');
  const move = () => admin.alterQueue('q', { deadLetters: 'other' });
  expect(await failure(move())).toMatchObject({ reason: 'unconfirmed' });
  await run(admin.discardDeadLetters('q', { all: true }));
  expect(await run(move())).toMatchObject({ deadLetters: 'other' });
});

test('a rollback gets its own jobs back, and keeps those of the newer version', async () => {
  const { declare } = await world(only('charge', 'void'));
  await declare(only('charge', 'refund'));
  expect(await declare(only('void', 'charge'))).toMatchObject(only('charge', 'refund', 'void'));
  expect(await declare(only('charge', 'refund'))).toMatchObject(only('charge', 'refund', 'void'));
});

test.each(['createQueue', 'alterQueue'])(
  'a narrower filter of %s keeps the jobs that wait, also after a restart',
  async (method) => {
    const { declare, sendKind, work, pass, run, admin, cluster, warnings } = await world(
      only('charge', 'refund', 'void'),
    );
    const narrow = (spec) =>
      method === 'createQueue' ? declare(spec) : run(admin.alterQueue('q', spec));
    for (const kind of ['void', 'other']) await sendKind(kind);
    await narrow(only('charge', 'refund'));
    for (const kind of ['void', 'refund']) await sendKind(kind);
    expect(await narrow(only('charge'))).toMatchObject(only('charge'));
    for (const kind of ['void', 'refund', 'charge']) await sendKind(kind);
    await cluster.killNode(1);
    await cluster.startNode(1);
    const { seen } = work();
    await pass(10_000);
    expect(seen).toEqual(['void#1', 'refund#1', 'charge#1']);
    expect(warnings().join()).not.toContain('filter');
  },
);

test('a queue whose jobs get done can be narrowed any number of times', async () => {
  const { declare, sendKind, work, pass } = await world(only('0'));
  const seen: string[] = [];
  for (let kind = 0; kind < 20; kind++) {
    await sendKind(`${kind}`);
    await declare(only(`${kind + 1}`));
    const worker = work();
    await pass(1_000);
    void worker.queue.close();
    await pass(100);
    seen.push(...worker.seen);
  }
  expect(seen).toHaveLength(20);
});

test('a rollback gets its jobs even if no single filter takes those of both versions', async () => {
  const { declare, send, sendKind, work, pass } = await world(only('charge'));
  await declare({ filter: { key: 'eu.*' } });
  await declare(only('charge'));
  await sendKind('charge');
  await declare({ filter: { key: 'eu.*' }, force: true });
  await send(['late'], { headers: { kind: 'charge' } });
  const { seen } = work();
  await pass(500);
  expect(seen).toEqual(['charge#1']);
});

test('a rollback to a version without a filter gets all records again', async () => {
  const { declare, sendKind, work, pass, warnings } = await world();
  await declare(only('charge'));
  await declare({});
  await declare({});
  expect(warnings()).toEqual([expect.stringContaining('loses its filter')]);
  await sendKind('refund');
  const { seen } = work();
  await pass(500);
  expect(seen).toEqual(['refund#1']);
});

test('an omitted filter stays, and the caller is told how to remove it', async () => {
  const { declare, sendKind, work, pass, warnings } = await world(only('refund'));
  expect(await declare({})).toMatchObject(only('refund'));
  expect(warnings()).toEqual([expect.stringMatching(/keeps its filter.*`filter: {}`/)]);
  expect((await declare({ filter: {} })).filter).toEqual({});
  await sendKind('order');
  const { seen } = work();
  await pass(500);
  expect(seen).toEqual(['order#1']);
});

test('a narrower filter is declared during an outage, and ends the old one at the next start', async () => {
  const { declare, admin, run, cluster, client, work, pass } = await world(only('charge', 'void'), {
    nodes: 3,
  });
  await run(admin.createTopic({ name: 'lone', partitionCount: 1, replicationFactor: 1 }));
  await cluster.move('lone', 0, 3);
  const topics = ['t', 'lone'];
  await declare({ topics });
  const producer = client.producer({ value: 'json' });
  const send = (value) => run(producer.send({ topic: 'lone', value, headers: { kind: 'void' } }));
  await send('waits');
  await cluster.killNode(3);
  await pass(5_000);
  await declare({ topics, ...only('charge') });
  await cluster.startNode(3);
  await pass(5_000);
  await declare({ topics, ...only('charge') });
  await send('late');
  const { seen } = work();
  await pass(10_000);
  expect(seen).toEqual(['waits#1']);
});

test('a former filter takes no records of a topic that is made again', async () => {
  const { declare, sendKind, work, pass, admin, run, cluster } = await world();
  for (const kind of ['a', 'b']) await sendKind(kind);
  await declare(only('charge'));
  await run(admin.deleteTopic('t'));
  await cluster.addTopic('t');
  await pass(1_000);
  for (const kind of ['other', 'charge']) await sendKind(kind);
  const { seen } = work();
  await pass(5_000);
  expect(seen).toEqual(['charge#1']);
});

test('a setting that a declaration omits keeps its value, until one removes it', async () => {
  const { declare, warnings } = await world(only('charge'));
  const spec = { order: 'key', attempts: 100, concurrency: 1, lockMs: 5_000, ...only('charge') };
  const set = await declare({
    ...spec,
    ...{ rate: { jobs: 1 }, perKey: {}, priorities: { t: 2 }, holdRetention: false },
    backoff: { firstMs: 5, maxMs: 50 },
  });
  expect(set).toMatchObject(spec);
  expect(await declare({})).toEqual(set);
  expect((await declare({ backoff: { firstMs: 7 } })).backoff).toEqual({ firstMs: 7, maxMs: 50 });
  const none = { order: 'none', rate: null, concurrency: null, filter: {} };
  const removed = await declare({ ...none, perKey: null, priorities: { t: 0 }, force: true });
  expect(removed).toEqual({
    ...removed,
    ...none,
    perKey: undefined,
    priorities: {},
    attempts: 100,
  });
  expect(warnings().filter((text) => !text.includes('keeps its filter'))).toEqual([]);
});

test('a declaration returns only when all leaders know its filter', async () => {
  const { admin, cluster, pass, run } = await world(only('charge'), { nodes: 3, partitions: 3 });
  const { service } = cluster.servers.node(2).server.broker.services.queues;
  const caughtUp = Promise.withResolvers();
  vi.spyOn(service, 'reachMetadata').mockReturnValue(caughtUp.promise);
  const returned = vi.fn();
  const declared = admin.createQueue('q', { topics: ['t'], filter: {} }).then(returned);
  await pass(2_000);
  expect(returned).not.toHaveBeenCalled();
  caughtUp.resolve({});
  await run(declared);
});

test('a queue that has had only one filter is declared without waiting for metadata', async () => {
  const { declare, cluster } = await world(only('charge'));
  const { service } = cluster.servers.node(1).server.broker.services.queues;
  using waits = vi.spyOn(service, 'reachMetadata');
  await declare(only('charge'));
  expect(waits).not.toHaveBeenCalled();
});

test('until the upgrade a declaration replaces all settings, and says what that loses', async () => {
  const { declare, sendKind, warnings } = await atLevel(8, () => world({ order: 'key' }));
  await sendKind('refund');
  expect(await declare(only('charge'))).toMatchObject({ order: 'none', ...only('charge') });
  expect(warnings()).toEqual([expect.stringMatching(/`order` and any waiting jobs.*upgrade/)]);
});

test('a new queue goes on where the group of its name has stopped', async () => {
  const { client, admin, run, failure, pass, send } = await world({}, { nodes: 3 });
  await send([1, 2]);
  const consumer = client.consumer({ group: 'g', topics: ['t'] });
  void consumer.run(() => {});
  await pass(10_000);
  const create = (more = {}) => admin.createQueue('g', { topics: ['t'], ...more });
  expect((await failure(create())).message).toContain('still has members');
  await run(consumer.close());
  await send([3]);
  await run(create());
  expect((await run(admin.describeQueue('g'))).waiting).toBe(1);
  await run(admin.deleteQueue('g', { force: true }));
  await run(create({ from: 'earliest' }));
  expect((await run(admin.describeQueue('g'))).waiting).toBe(3);
});

test('a new queue does not take over a group that retention has passed', async () => {
  const { client, admin, run, failure, pass, send } = await world();
  await run(admin.deleteQueue('q'));
  await send([1]);
  const consumer = client.consumer({ group: 'g', topics: ['t'] });
  void consumer.run(() => {});
  await pass(10_000);
  await run(consumer.close());
  await send([2]);
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': '1m' } }], { force: true }));
  await pass(700_000);
  const create = () => admin.createQueue('g', { topics: ['t'] });
  expect((await failure(create())).message).toContain('reset g --topic t:0 --to earliest');
  await run(admin.resetGroupOffsets('g', [{ topic: 't', partition: 0, to: 'earliest' }]));
  await run(create());
});

test.each(['createQueue', 'alterQueue'])(
  'a job that arrives while %s is on its way to narrow the filter stays a job',
  async (method) => {
    const { admin, cluster, sendKind, work, pass, run } = await world(only('charge', 'refund'));
    const { controller } = cluster.servers.node(1).server.broker.services;
    const change = controller[method].bind(controller);
    const gate = Promise.withResolvers();
    using _ = vi
      .spyOn(controller, method)
      .mockImplementation((...args) => gate.promise.then(() => change(...args)));
    const topics = method === 'createQueue' && { topics: ['t'] };
    const narrowing = admin[method]('q', { ...topics, ...only('charge') });
    await pass(500);
    await sendKind('refund');
    gate.resolve();
    await run(narrowing);
    for (const kind of ['refund', 'charge']) await sendKind(kind);
    const { seen } = work();
    await pass(500);
    expect(seen).toEqual(['refund#1', 'charge#1']);
  },
);

test('a former filter takes no records of a topic that comes with the new one', async () => {
  const { declare, cluster, client, run, work, pass } = await world(only('charge'));
  await cluster.addTopic('u');
  const producer = client.producer({ value: 'json' });
  for (const kind of ['charge', 'refund'])
    await run(producer.send({ topic: 'u', value: kind, headers: { kind } }));
  await declare({ topics: ['t', 'u'], ...only('refund') });
  const { seen } = work();
  await pass(2_000);
  expect(seen).toEqual(['refund#1']);
});

test('a refusal that `force` would lift says so in its reason', async () => {
  const { admin, failure, send } = await world({ order: 'key' }, { nodes: 3 });
  await send([1]);
  const unconfirmed = { code: 'POLICY_VIOLATION', reason: 'unconfirmed' };
  expect(await failure(admin.deleteQueue('q'))).toMatchObject(unconfirmed);
  const growing = admin.createPartitions([{ name: 't', totalCount: 5 }]);
  expect(await failure(growing)).toMatchObject(unconfirmed);
});

test('only a caller that asks is told what the queue has kept', async () => {
  const { declare, admin, run, warnings } = await world(only('charge'));
  await run(admin.alterQueue('q', { concurrency: 5 }));
  await declare({ ...only('charge'), concurrency: 1 });
  const told: string[] = [];
  const onWarning = (text: string) => void told.push(text);
  await run(
    admin.createQueue('q', { topics: ['t'], concurrency: 1, ...only('charge') }, { onWarning }),
  );
  expect([warnings(), told]).toEqual([[], [expect.stringContaining('value of concurrency')]]);
});

test('a slow change of the filter neither undoes a later one nor ends its former filter', async () => {
  const { admin, cluster, pass, run, sendKind, work } = await world(only('a', 'b'));
  const { service } = cluster.servers.node(1).server.broker.services.queues;
  const describe = service.describeLedQueue;
  const gates = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const spy = vi.spyOn(service, 'describeLedQueue');
  spy.mockImplementationOnce(async (request) => {
    const response = await describe(request);
    await gates[0].promise;
    return response;
  });
  const slow = admin.alterQueue('q', { ...only('a'), concurrency: 1 });
  await pass(100);
  await sendKind('a');
  // The later change asks once before it is stored, and once after.
  spy.mockImplementationOnce(describe).mockImplementationOnce(async (request) => {
    await gates[1].promise;
    return await describe(request);
  });
  const later = admin.alterQueue('q', { ...only('c'), concurrency: 2 });
  await pass(100);
  gates[0].resolve();
  await run(slow);
  gates[1].resolve();
  await run(later);
  await sendKind('c');
  const { seen } = work();
  await pass(1_000);
  expect(seen).toEqual(['a#1', 'c#1']);
  expect(await run(admin.describeQueue('q'))).toMatchObject({ ...only('c'), concurrency: 2 });
});

test('after a rollback, a group does not repeat what its queue has finished', async () => {
  const { client, admin, run, failure, pass, send } = await world();
  const reset = (offset) =>
    run(admin.resetGroupOffsets('g', [{ topic: 't', partition: 0, to: { offset } }]));
  await send([1, 2]);
  await reset(1);
  await run(admin.createQueue('g', { topics: ['t'] }));
  const queue = client.queue('g');
  void queue.run(() => {});
  await pass(2_000);
  await run(queue.close());
  await send([3]);
  const join = () => client.consumer({ group: 'g', topics: ['t'] });
  const { message } = await failure(Array.fromAsync(join()));
  expect(message).toContain('varve group reset g --topic t:0 --to 2');
  await reset(2);
  const offsets: number[] = [];
  void join().run(({ offset }) => void offsets.push(offset));
  await pass(10_000);
  expect(offsets).toEqual([2]);
});

test.each([
  ['is refused if later jobs are finished', 2],
  ['joins if all jobs have failed', 0],
])('behind a failing job, a group that returns %s', async (_, finished) => {
  const { cluster, client, admin, run, failure, pass, send } = await world();
  await send([0]);
  await run(admin.resetGroupOffsets('g', [{ topic: 't', partition: 0, to: { offset: 1 } }]));
  await run(admin.createQueue('g', { topics: ['t'], attempts: 100 }));
  const producer = client.producer({ transactionalId: 'x' });
  for (const value of ['1', '2', '3'])
    await run(producer.transaction((tx) => tx.send({ topic: 't', value })));
  const queue = client.queue('g');
  void queue.run({ onError() {} }, ({ offset }) => {
    if (offset === 1 || finished === 0) throw new Error('bug');
  });
  await pass(2_000);
  await run(queue.close());
  await cluster.killNode(1);
  await cluster.startNode(1);
  await pass(10_000);
  const join = () => client.consumer({ group: 'g', topics: ['t'] });
  if (finished > 0) {
    const { message } = await failure(Array.fromAsync(join()));
    expect(message).toMatch(/stop the workers, and delete the queue. In t-0 /);
    await run(admin.deleteQueue('g', { force: true }));
  }
  const offsets: number[] = [];
  void join().run(({ offset }) => void offsets.push(offset));
  await pass(10_000);
  expect(offsets).toEqual([1, 3, 5]);
});

test('the erase markers of keys that the filter once took still come, and no others', async () => {
  const { client, admin, run, pass } = await world();
  await run(admin.createEventStore('s'));
  const store = client.eventStore('s', { value: 'json' });
  const declare = (key) => run(admin.createQueue('m', { topics: ['s'], filter: { key } }));
  await declare(['eu.*', 'us.*']);
  const seen = [];
  void client
    .queue('m', { key: 'string', value: 'json' })
    .run(({ key, value }) => void seen.push(`${key}=${value}`));
  for (const key of ['us.1', 'jp.1']) await run(store.append(key, [1], { expected: 'any' }));
  await pass(1_000);
  for (const key of [['eu.*'], ['eu.*'], ['eu.de.*']]) await declare(key);
  await run(store.append('us.2', [1], { expected: 'any' }));
  for (const key of ['us.1', 'jp.1']) await run(store.erase(key));
  await pass(3_000);
  expect(seen).toEqual(['us.1=1', 'us.1=null']);
});

test('in a table, the retry of an old value does not follow the deletion of its key', async () => {
  const { client, admin, run, pass } = await world();
  await run(admin.createTable('prices'));
  await run(admin.createQueue('m', { topics: ['prices'] }));
  const done = [];
  void client.queue('m', { value: 'json' }).run(({ value, attempt }) => {
    if (value !== null && attempt === 1) throw new Error('busy');
    done.push(value);
  });
  const prices = client.table('prices', { value: 'json' });
  await run(prices.put('tea', 3));
  await run(prices.delete('tea'));
  await pass(10_000);
  expect(done).toEqual([3, null]);
});
