import { afterEach, expect, test, vi } from 'vitest';
import { FetchOnce } from '../../../../../src/core/broker/fetch/fetch-once.ts';
import { SegmentReaders } from '../../../../../src/core/log/segment/segment-readers.ts';
import { DeadLetterLog } from '../../../../../src/features/queues/broker/dead-letters/dead-letter-log.ts';
import { JobRecords } from '../../../../../src/features/queues/broker/job-records.ts';
import { clientWorld } from '../../../../support/client-world.ts';
import { queueWorld, upTo } from '../../../../support/queue-world.ts';

const MIB = 1024 ** 2;

afterEach(() => vi.restoreAllMocks());

async function nodeWith(kind) {
  const world = await clientWorld({ settings: { 'state.heap.bytes': '40MiB' } });
  await world.run(world.client.admin().createTopic({ name: 't', partitionCount: 10 }));
  const { heap } = world.cluster.servers.node(1).server.broker.services.stateBudget;
  const others = { kind, name: 'others' };
  return { ...world, heap, fill: (mib) => heap.charge(others, mib * MIB) };
}

test('readers count, and a new one waits while they fill the node', async () => {
  const { client, run, pass, heap, fill } = await nodeWith('read-positions');
  const read = () => {
    const consumer = client.consumer({ topics: ['t'], from: 'earliest', value: 'string' });
    const values = [];
    void (async () => {
      for await (const { value } of consumer) values.push(value);
    })();
    return { consumer, values };
  };
  const first = read();
  await pass(1_000);
  expect(heap.heldBytes('read-positions')).toBe(5_000);
  fill(41);
  const second = read();
  await run(client.producer({ value: 'string' }).send({ topic: 't', value: 'v' }));
  await pass(5_000);
  expect([first.values, second.values]).toEqual([['v'], []]);
  fill(0);
  await pass(5_000);
  expect(second.values).toEqual(['v']);
  await run(Promise.all([first.consumer.close(), second.consumer.close()]));
  await pass(1_000);
  expect(heap.heldBytes('read-positions')).toBe(0);
});

test('subscriptions to keys count, and a new one waits while they fill the node', async () => {
  const { client, run, pass, heap, fill } = await nodeWith('key-subscriptions');
  await run(client.admin().createEventStore('e'));
  const store = client.eventStore('e', { value: 'string' });
  const [seen, stop] = [[], new AbortController()];
  const follow = async (key) => {
    for await (const _ of store.subscribe(key, { signal: stop.signal })) seen.push(key);
  };
  follow('a').catch(() => {});
  await pass(1_000);
  expect(heap.heldBytes('key-subscriptions')).toBe(5_000);
  fill(41);
  follow('b').catch(() => {});
  await pass(1_000);
  expect(heap.heldBytes('key-subscriptions')).toBe(41 * MIB + 5_000);
  await run(Promise.all(['a', 'b'].map((key) => store.append(key, ['v'], { expected: 'any' }))));
  fill(0);
  await pass(5_000);
  expect(seen.sort()).toEqual(['a', 'b']);
  stop.abort();
  await pass(30_000);
  expect(heap.heldBytes('key-subscriptions')).toBe(0);
});

test('aborts that fill the node stop new transactions, and no open one', async () => {
  const { client, run, fill } = await nodeWith('aborts');
  const producer = client.producer({
    transactionalId: 'a',
    value: 'string',
    deliveryTimeoutMs: 2_000,
  });
  const record = { topic: 't', partition: 0, value: 'v' };
  await run(
    producer.transaction(async (tx) => {
      await tx.send(record);
      fill(45);
      await tx.send(record);
    }),
  );
  const send = () => run(producer.transaction((tx) => tx.send(record)));
  await expect(send()).rejects.toThrow('no memory for a new transaction');
  fill(0);
  await send();
});

/** The most calls of an asynchronous method that were under way at a time. */
function mostAtATime(object, method) {
  const count = { now: 0, most: 0 };
  const original = object[method];
  vi.spyOn(object, method).mockImplementation(async function (...args) {
    count.most = Math.max(count.most, ++count.now);
    try {
      await new Promise((resolve) => count.timers.after(5, resolve));
      return await original.apply(this, args);
    } finally {
      count.now--;
    }
  });
  return count;
}

test('queues whose workers start together take turns to read, and to write dead letters', async () => {
  const { client, admin, run, pass, send, cluster } = await queueWorld({}, { partitions: 1 });
  await send(upTo(3));
  const { services } = cluster.servers.node(1).server.broker;
  const names = upTo(40).map((n) => `q${n}`);
  for (const name of names) await run(admin.createQueue(name, { topics: ['t'], from: 'earliest' }));
  await pass(6_000);
  const reads = mostAtATime(services.replicas.partition('t', 0), 'read');
  const copies = mostAtATime(services.produce, 'appendOwn');
  for (const count of [reads, copies]) count.timers = services.timers;
  for (const name of names) void client.queue(name).run((job) => job.reject('no'));
  await pass(3_000);
  expect([reads.most, copies.most]).toEqual([16, 8]);
  for (const name of names) expect((await run(admin.describeQueue(name))).dead).toBe(3);
});

/** A node whose records are only on its disk, and that has room for four reads of each kind. */
async function withOldRecords() {
  const settings = { 'queued.max.request.bytes': '8MiB', 'log.tail.cache.bytes': '0' };
  const world = await clientWorld({ settings: { ...settings, 'grpc.message.max.bytes': '2MiB' } });
  const { client, run, pass, cluster } = world;
  await run(
    client
      .admin()
      .createTopic({ name: 't', partitionCount: 1, configs: { 'key.index': 'lookup' } }),
  );
  const producer = client.producer({ key: 'string', value: 'string' });
  await run(producer.sendBatch(upTo(40).map((n) => ({ topic: 't', key: `k${n}`, value: 'v' }))));
  await pass(10_000);
  const { broker } = cluster.servers.node(1).server;
  const partition = broker.services.replicas.partition('t', 0);
  const reads = Object.assign(mostAtATime(partition, 'read'), { timers: broker.services.timers });
  return { ...world, broker, partition, reads };
}

test.for([false, true])('reads by key take turns; in the bucket: %s', async (isEvicted) => {
  const { client, run, reads, partition } = await withOldRecords();
  vi.spyOn(partition.log, 'isEvicted').mockReturnValue(isEvicted);
  const found = await run(
    Promise.all(upTo(40).map((n) => client.findByKey('t', `k${n}`, { key: 'string' }))),
  );
  expect([found.flat().length, reads.most]).toEqual([40, 4]);
});

test('while the memory is full, reads go on one at a time', async () => {
  const { run, broker } = await withOldRecords();
  const { listings, timers } = broker.services;
  const lister = { list: async () => 'page' };
  const lists = Object.assign(mostAtATime(lister, 'list'), { timers });
  broker.api.memory.hold(7 * MIB);
  const gone = new AbortController();
  const list = (at) => listings.run(lister.list, at === 1 ? gone.signal : undefined).catch(String);
  const pages = Promise.all(upTo(4).map((_, at) => list(at)));
  gone.abort('gone');
  expect([await run(pages), lists.most]).toEqual([['page', 'gone', 'page', 'page'], 1]);
});

test('fetches take turns only if they need the disk', async () => {
  const { run, broker, partition, reads } = await withOldRecords();
  const { timers, clock, lookup, fetchReads } = broker.services;
  const terms = { minBytes: 1, maxBytes: MIB, maxWaitMs: 0, isolation: 'read_uncommitted' };
  const claim = { topic: 't', partition: 0, topicId: partition.topicIdBytes, leaderEpoch: -1 };
  const fetch = (offset) =>
    new FetchOnce(timers, clock, lookup, [{ ...claim, offset, maxBytes: MIB }], terms, fetchReads)
      .answered;
  const responses = await run(Promise.all(upTo(20).map(() => fetch(0))));
  expect([responses.every(([{ bytes }]) => bytes > 0), reads.most]).toEqual([true, 4]);
  await run(Promise.all(upTo(20).map(() => fetch(40))));
  expect(reads.most).toBe(20);
});

test('look-ups of single batches take turns, whoever asks for them', async () => {
  const { run, broker, partition } = await withOldRecords();
  const reads = mostAtATime(SegmentReaders.prototype, 'use');
  reads.timers = broker.services.timers;
  const options = { purpose: 'point', maxBytes: 1, isolation: 'read_committed' };
  const found = await run(Promise.all(upTo(100).map(() => partition.read(0, options))));
  expect([found.every(({ bytes }) => bytes > 0), reads.most]).toEqual([true, 32]);
});

test('listings take turns, and so do the pages of dead letters that peers ask for', async () => {
  const { client, run, pass, broker } = await withOldRecords();
  const admin = client.admin();
  const { deadLetters, timers, metadata } = broker.services;
  await run(admin.createQueue('q', { topics: ['t'], from: 'earliest' }));
  await pass(1_000);
  const reads = Object.assign(mostAtATime(JobRecords.prototype, 'walkCommitted'), { timers });
  await run(Promise.all(upTo(20).map(() => admin.listJobs('q'))));
  const lists = Object.assign(mostAtATime(deadLetters.calls, 'list'), { timers });
  await run(Promise.all(upTo(20).map(() => admin.listDeadLetters('q'))));
  const pages = Object.assign(mostAtATime(DeadLetterLog.prototype, 'count'), { timers });
  const { topicId } = broker.services.replicas.partition('q.dead-letters', 0);
  const place = { queue: 'q', topicId, partition: 0, position: metadata.image.position };
  await run(Promise.all(upTo(20).map(() => deadLetters.service.countLetters({ place }))));
  expect([reads.most, lists.most, pages.most]).toEqual([4, 4, 4]);
});
