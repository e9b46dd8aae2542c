import { describe, expect, test, vi } from 'vitest';
import { crc32c } from '../../../../../../src/base/codec/crc32c.ts';
import { nodeCaller } from '../../../../../../src/base/model/caller.ts';
import { ApiError, Errors } from '../../../../../../src/base/model/errors.ts';
import { adminMethods } from '../../../../../../src/base/rpc/api/services.ts';
import { BatchBuilder } from '../../../../../../src/core/records/batch-builder.ts';
import { JobGuard } from '../../../../../../src/features/event-stores/broker/erasures/job-guard.ts';
import { fail, hang } from '../../../../../support/queue-world.ts';
import { securedWorld } from '../../../../../support/secured-world.ts';
import { item } from '../../../../core/broker/broker-world.ts';
import { erasureWorld } from './erasure-world.ts';

const jobs = (counts: object) => [
  { queue: 'q', waiting: 0, running: 0, delayed: 0, dead: 0, isComplete: true, ...counts },
];
const ifFinished = ({ client }, key = 'a') =>
  client.eventStore('s').erase(key, { timeoutMs: 3_000 });

test('jobs in each state refuse an erasure, or are reported by it, wherever their leaders are', async () => {
  const world = await erasureWorld({ attempts: 3, backoff: { firstMs: 600_000 } }, 3);
  for (const [index, topic] of ['s', 'q.dead-letters', '__redrive.q'].entries())
    await world.cluster.move(topic, 0, index + 1);
  await world.append('a', 'redriven', 'dead');
  await world.append('b', 'dead');
  await world.rejectAll();
  await world.append('a', 'done', 'delayed', 'running');
  world.work(({ value }) => (value === 'delayed' ? fail() : value === 'running' && hang()), {
    concurrency: 3,
  });
  await world.pass(1_000);
  await world.run(world.admin.pauseQueue('q'));
  await world.pass(100);
  await world.run(world.admin.redrive('q', { limit: 1 }));
  await world.append('a', 'waiting');
  expect(await world.failure(ifFinished(world))).toMatchObject({
    code: 'POLICY_VIOLATION',
    message: expect.stringContaining('2 waiting, 1 running, 1 delayed, 1 dead in queue q'),
  });
  expect(await world.cluster.values('s')).not.toContain(null);
  expect((await world.erase('a')).unfinishedJobs).toEqual(
    jobs({ waiting: 2, running: 1, delayed: 1, dead: 1 }),
  );
  expect(world.warnings().at(-1)).toContain('drops unfinished jobs');
  expect((await world.run(ifFinished(world))).unfinishedJobs).toEqual([]);
  await world.failure(ifFinished(world, 'b'));
  await world.run(world.admin.discardDeadLetters('q', { all: true }));
  await world.run(ifFinished(world, 'b'));
});

test('blocked jobs count, and filtered or dropped records do not', async () => {
  const world = await erasureWorld({ order: 'key', filter: { key: 'a' } });
  await world.append('a', '1', '2', '3');
  await world.append('b', '1');
  await world.run(ifFinished(world, 'b'));
  expect((await world.failure(ifFinished(world))).message).toContain('3 waiting');
  await world.run(world.admin.dropJobs('q', { ids: ['s/0/2'] }));
  world.work(hang, { concurrency: 3 });
  await world.pass(500);
  expect((await world.erase('a')).unfinishedJobs).toEqual(jobs({ waiting: 1, running: 1 }));
});

test('an event that arrives during the search refuses the erasure', async () => {
  const world = await erasureWorld({}, 2);
  await world.cluster.move('s', 0, 1);
  await world.append('a', 'done');
  const { queue } = world.work();
  await world.pass(500);
  await world.run(queue.close());
  const gate = Promise.withResolvers<void>();
  for (const { server } of world.cluster.servers.nodes.values()) {
    const { service } = server.broker.services.deadLetters;
    const { listLetters } = service;
    service.listLetters = (request) => gate.promise.then(() => listLetters(request));
  }
  const erasing = ifFinished(world);
  await world.pass(200);
  await world.append('a', 'late');
  gate.resolve();
  expect((await world.failure(erasing)).message).toContain('1 waiting');
});

test('a dead letter is found beyond the first page', async () => {
  const world = await erasureWorld();
  await world.append('a', ...Array(1_100).fill('x'));
  world.work((job) => job.reject('no'), { concurrency: 500 });
  await world.pass(5_000);
  expect((await world.erase('a')).unfinishedJobs).toEqual(jobs({ dead: 1_100 }));
});

test('dead letters that are offline refuse an erasure, unless it may drop jobs', async () => {
  const world = await erasureWorld({ filter: { key: 'other' } }, 2);
  await world.cluster.move('s', 0, 1);
  await world.cluster.move('q.dead-letters', 0, 2);
  await world.append('a', '1');
  await world.cluster.killNode(2);
  expect((await world.failure(ifFinished(world))).message).toContain('could not be counted');
  expect((await world.erase('a')).unfinishedJobs).toEqual(jobs({ isComplete: false }));
});

test('the queue of another team counts, without its name', async () => {
  const { run, admin, user } = await securedWorld();
  await run(admin.createEventStore('s'));
  await run(admin.createQueue('q', { topics: ['s'] }));
  const store = (await user('app', { producer: 's*', consumer: 's' })).eventStore('s');
  await run(store.append('a', ['1'], { expected: 'any' }));
  expect((await run(store.erase('a', { ifFinished: false }))).unfinishedJobs).toEqual(
    jobs({ queue: '', waiting: 1 }),
  );
});

test('an erasure waits for a worker that is away, whose job may append to the key', async () => {
  const world = await erasureWorld({ filter: { headers: { type: 'debit' } } });
  const store = world.client.eventStore('s');
  await world.run(store.append('a', ['1'], { expected: 'any', headers: { type: 'debit' } }));
  const erasing = store.erase('a');
  await world.pass(5_000);
  world.work(({ value }) => value && store.append('a', ['paid'], { expected: 'any' }));
  expect((await world.run(erasing)).unfinishedJobs).toEqual([]);
  expect(await world.cluster.values('s')).toEqual(['1', 'paid', null]);
});

test('the job that erases its own key does not count, but another one of the key does', async () => {
  const world = await erasureWorld();
  await world.append('a', 'close');
  await world.append('b', 'close', 'slow');
  const outcomes = {};
  world.work(
    async ({ key, value }) => {
      if (value === 'slow') await hang();
      if (value === null) return;
      outcomes[`${key}`] = await ifFinished(world, `${key}`).then(
        () => 'erased',
        ({ message }) => message,
      );
    },
    { concurrency: 3 },
  );
  await world.pass(4_000);
  expect(outcomes).toEqual({ a: 'erased', b: expect.stringContaining(': 1 running in queue q') });
});

test('the workers of two queues that both erase a key do not wait for each other', async () => {
  const world = await erasureWorld();
  await world.run(world.admin.createQueue('r', { topics: ['s'] }));
  await world.append('a', 'close');
  const erased: string[] = [];
  for (const name of ['q', 'r'])
    void world.client.queue(name).run(async ({ value }) => {
      if (value !== null) await world.client.eventStore('s').erase('a');
      if (value !== null) erased.push(name);
    });
  await world.pass(5_000);
  expect(erased.sort()).toEqual(['q', 'r']);
});

describe('a marker beside other records', () => {
  const event = (key: string) => ({ topic: 's', key, value: 'x' });
  const marker = (key: string) => ({ ...event(key), value: null, headers: { 'varve-erase': '' } });

  async function producerWorld() {
    const world = await erasureWorld();
    await world.run(world.admin.alterConfigs([{ name: 's', set: { 'allowed.writes': 'all' } }]));
    await world.pass(100);
    return { ...world, producer: world.client.producer({ key: 'string', value: 'string' }) };
  }

  test('of a plain producer waits for the jobs of its key, and keeps its order', async () => {
    const { producer, ...world } = await producerWorld();
    await world.append('a', 'debit');
    const sent = [producer.sendBatch([event('b'), marker('c'), marker('a')])];
    await world.pass(20);
    sent.push(producer.sendBatch([event('a')]));
    await world.pass(5_000);
    expect(await world.cluster.values('s')).toEqual(['"debit"', 'x', null]);
    const values: unknown[] = [];
    void world.client.queue('q', { value: 'string' }).run(({ value }) => void values.push(value));
    await world.run(Promise.all(sent));
    expect(values[0]).toBe('"debit"');
    expect(await world.cluster.values('s')).toEqual(['"debit"', 'x', null, null, 'x']);
  });

  /** Sends one batch, as Kafka's producers do. Its sequence is 0. */
  async function produce({ cluster, run }, records: ReturnType<typeof event | typeof marker>[]) {
    const builder = new BatchBuilder({ compression: 0 });
    for (const { key, value } of records)
      builder.append({
        key: Buffer.from(key),
        timestampMs: 1,
        value: value && Buffer.from(value),
        headers: value === null ? [{ key: 'varve-erase', value: null }] : [],
      });
    const bytes = Buffer.from(builder.build());
    bytes.writeBigInt64BE(77n, 43);
    bytes.fill(0, 51, 57);
    bytes.writeUInt32BE(crc32c(bytes.subarray(21)), 17);
    const broker = cluster.servers.node(1).server.broker.api.as(nodeCaller);
    const options = { acks: 'all', timeoutMs: 5_000 };
    return (await run(broker.produce([item('s', 0, bytes)], options)))[0];
  }

  test('is known as a repeat, although its key has a new job', async () => {
    const world = await producerWorld();
    await produce(world, [marker('a')]);
    await world.append('a', 'new');
    expect(await produce(world, [marker('a')])).toMatchObject({
      error: Errors.NONE,
      baseOffset: 0,
    });
    expect(await world.cluster.values('s')).toEqual([null, '"new"']);
  });

  test('must not erase an event of its own batch while a queue reads the store', async () => {
    const world = await producerWorld();
    const send = async () => (await produce(world, [event('a'), marker('a')])).error.name;
    expect(await send()).toBe('POLICY_VIOLATION');
    await world.run(world.admin.deleteQueue('q'));
    await world.pass(100);
    expect(await send()).toBe('NONE');
  });

  test("of Varve's producer fails no record that was sent just before it", async () => {
    const { producer, ...world } = await producerWorld();
    const sent = [event('other'), event('a'), marker('a')].map((each) => producer.send(each));
    await world.run(Promise.all(sent.slice(0, 2)));
    void world.client.queue('q', { value: 'string' }).run(() => {});
    await world.run(sent[2]);
    expect(await world.cluster.values('s')).toEqual(['x', 'x', null]);
  });

  test('is refused for good if its batch erases too many keys to search', async () => {
    const { producer, ...world } = await producerWorld();
    const keys = Array.from({ length: 101 }, (_, at) => `k${at}`);
    await world.run(producer.sendBatch(keys.map(event)));
    expect(await produce(world, keys.map(marker))).toMatchObject({
      error: Errors.POLICY_VIOLATION,
      detail: expect.stringContaining('at most 100 keys'),
    });
    void world.client.queue('q', { value: 'string' }).run(() => {});
    await world.run(producer.sendBatch(keys.map(marker)));
  });

  test('in an append is refused, unless it may drop the jobs', async () => {
    const world = await erasureWorld();
    await world.append('a', 'debit');
    const broker = world.cluster.servers.node(1).server.broker.api.as(nodeCaller);
    const append = (keys: string[], more = {}) =>
      broker.appendToKeys({
        ...{ topic: 's', topicId: '', partition: 0, id: '', conditions: [], timeoutMs: 0, ...more },
        records: [
          { key: Buffer.from('b'), value: Buffer.from('x'), headers: [] },
          ...keys.map((key) => ({ key: Buffer.from(key), headers: [{ key: 'varve-erase' }] })),
        ],
      });
    await expect(world.run(append(['c', 'a']))).rejects.toThrow('1 waiting in queue q');
    await expect(world.run(append(['b']))).rejects.toThrow('same write');
    await world.run(append(['c']));
    const { erasedJobs } = await world.run(append(['a', 'b'], { ifFinished: false }));
    expect(erasedJobs.queues).toEqual(jobs({ waiting: 2, isComplete: false }));
  });
});

test('a batch without a sequence does not overtake a marker whose jobs are being counted', async () => {
  const world = await erasureWorld({ filter: { key: 'other' } });
  await world.run(world.admin.alterConfigs([{ name: 's', set: { 'allowed.writes': 'all' } }]));
  await world.append('a', 'old');
  const broker = world.cluster.servers.node(1).server.broker.api.as(nodeCaller);
  const produce = (record: object) => {
    const builder = new BatchBuilder({ compression: 0 });
    builder.append({ key: Buffer.from('a'), timestampMs: 1, ...record });
    const items = [item('s', 0, builder.build().slice())];
    return broker.produce(items, { acks: 'all', timeoutMs: 5_000 });
  };
  const marker = { value: null, headers: [{ key: 'varve-erase', value: null }] };
  await world.run(Promise.all([produce(marker), produce({ value: Buffer.from('new') })]));
  expect(await world.cluster.values('s')).toEqual(['"old"', null, 'new']);
});

test.each([
  ['waits while a node of 0.5.0 may lead', 8, [null]],
  ['fails at once among newer nodes', 9, []],
])('after a refusal without a reason, an erasure %s', async (_, maxLevel, values) => {
  const world = await erasureWorld();
  const { response } = adminMethods.getCapabilities;
  world.wire.aroundCall = async (method, send) => {
    if (method !== 'GetCapabilities') return await send();
    const metadataVersions = { level: 8, brokers: [{ nodeId: 1, maxLevel }] };
    return response.encode({ ...response.decode(await send()), metadataVersions });
  };
  using check = vi.spyOn(JobGuard.prototype, 'check');
  check.mockImplementationOnce(() => {
    throw new ApiError(Errors.POLICY_VIOLATION);
  });
  await world.run(Promise.allSettled([ifFinished(world)]));
  expect(await world.cluster.values('s')).toEqual(values);
});
