import { expect, test, vi } from 'vitest';
import { JobRecords } from '../../../../../src/features/queues/broker/job-records.ts';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';
import { erasureWorld } from '../../event-stores/broker/erasures/erasure-world.ts';

const HOUR = { firstMs: 3_600_000, maxMs: 3_600_000 };
const later = (job) => job.retry({ delayMs: 3_600_000 });

async function smallWorld(heap, spec = {}, partitions = 1, offHeap = '64MiB') {
  const settings = { 'state.heap.bytes': heap, 'state.off.heap.bytes': offHeap };
  const world = await queueWorld(spec, { partitions, settings });
  const { cluster, run, admin } = world;
  return {
    ...world,
    budget: () => cluster.servers.node(1).server.broker.services.stateBudget,
    health: async () => (await run(admin.checkHealth())).problems.map(({ cause }) => cause).join(),
    async restartWith(bytes) {
      await cluster.killNode(1);
      await run(cluster.servers.start(1, { 'state.heap.bytes': bytes }));
      await world.pass(3_000);
    },
  };
}

test('in an outage the largest queue waits and is named, another goes on, and no job is lost', async () => {
  const world = await smallWorld('512KiB', { backoff: HOUR }, 4);
  const { work, send, pass, run, admin, client, cluster, counts, budget, health } = world;
  let isDown = true;
  const done = new Set();
  work(({ value }) => (isDown ? fail() : done.add(value)), { concurrency: 100 }).ended.catch(
    () => {},
  );
  await send(upTo(3_000));
  await pass(2_000);
  expect(budget().heap.freeBytes).toBeGreaterThan(0);
  expect(await health()).toMatch(/largest holder is jobs of q/);
  expect(await health()).toMatch(/queue q is held up.*memory/);
  await cluster.addTopic('u');
  await run(admin.createQueue('r', { topics: ['u'] }));
  client
    .queue('r')
    .run({ concurrency: 20 }, hang)
    .catch(() => {});
  await send(upTo(20), { topic: 'u' });
  await pass(1_000);
  expect((await run(admin.describeQueue('r'))).running).toBe(20);
  isDown = false;
  await run(admin.retryJobs('q', { all: true }));
  await pass(3_000);
  expect([done.size, await counts()]).toEqual([3_000, IDLE]);
  for (const name of 'qr') await run(admin.deleteQueue(name, { force: true }));
  await pass(61_000);
  const kinds = Object.values(budget()).flatMap((pool) => [...pool.bytesByKind().keys()]);
  expect(kinds.join()).not.toMatch(/job|queue|stack/);
});

test('records that were read ahead count with their size after decompression', async () => {
  const { client, work, run, pass, budget } = await smallWorld('64MiB');
  const producer = client.producer({ compression: 'zstd', value: 'json' });
  await run(producer.sendBatch(upTo(100).map(() => ({ topic: 't', value: 'x'.repeat(1_000) }))));
  work(hang);
  await pass(1_000);
  expect(budget().offHeap.heldBytes('job-records')).toBeGreaterThan(50_000);
});

test('many queues with busy workers keep no more records than the budget has room for', async () => {
  const { client, admin, run, pass, sleep, budget } = await smallWorld('64MiB', {}, 1, '2MiB');
  const producer = client.producer({ compression: 'zstd', batchBytes: 500_000, value: 'json' });
  await run(producer.sendBatch(upTo(20).map(() => ({ topic: 't', value: 'x'.repeat(20_000) }))));
  let done = 0;
  for (const n of upTo(20)) {
    await run(admin.createQueue(`q${n}`, { topics: ['t'] }));
    void client.queue(`q${n}`).run(() => sleep(1_000).then(() => done++));
  }
  await pass(500);
  expect(budget().offHeap.heldBytes('job-records')).toBeLessThan(2 * 1024 ** 2);
  await pass(25_000);
  expect(done).toBe(400);
});

test('queues keep only parts of batches that decompress to more than the room', async () => {
  const { client, admin, run, pass, sleep, budget } = await smallWorld('64MiB', {}, 1, '2MiB');
  const producer = client.producer({ compression: 'zstd', batchBytes: 1e6, value: 'json' });
  const recordOf = (n) => ({ topic: 't', value: `${n}`.padEnd(20_000) });
  await run(producer.sendBatch(upTo(45).map(recordOf)));
  const charged = vi.spyOn(budget().offHeap, 'charge');
  const done = [];
  await run(admin.createQueue('r', { topics: ['t'] }));
  const handle = ({ value }) => sleep(100).then(() => done.push(Number(value)));
  void client.queue('r', { value: 'json' }).run(handle);
  await pass(6_000);
  expect(done.sort((a, b) => a - b)).toEqual(upTo(45));
  expect(Math.max(...charged.mock.calls.map(([, bytes]) => bytes))).toBeLessThan(750_000);
});

test('keys that only wait for their rate are cheap, named when they fill the queue, and freed', async () => {
  const perKey = { rate: { jobs: 1, perMs: 60_000 } };
  const { work, client, run, pass, health } = await smallWorld('512KiB', { perKey });
  const { seen } = work(() => {}, { concurrency: 100 });
  const records = upTo(6_000).map((n) => ({ topic: 't', key: `${n}`, value: '1' }));
  await run(client.producer().sendBatch(records));
  await pass(10_000);
  expect(seen.length).toBeGreaterThan(2_500);
  expect(await health()).toMatch(/held up.*`perKey.rate` still counts/);
  await pass(125_000);
  expect(seen.length).toBe(6_000);
});

const STORED = { kind: 'stored-jobs', name: 'other' };

test('a queue waits while its coordinator has stored all that it can load again', async () => {
  const { work, send, pass, budget, health } = await smallWorld('4MiB');
  budget().heap.charge(STORED, 1.2 * 1024 ** 2);
  const { seen } = work(later, { concurrency: 50 });
  await send(upTo(3_000));
  await pass(6_000);
  expect(seen.length).toBeLessThan(1_100);
  expect(await health()).toMatch(/queue q is held up.*its coordinator's memory/);
  budget().heap.release(STORED);
  await pass(7_000);
  expect(seen.length).toBe(3_000);
});

test('jobs make way for the coordinator that they need', async () => {
  const settings = { 'state.heap.bytes': '4MiB', 'offsets.topic.num.partitions': '1' };
  const world = await queueWorld({ backoff: HOUR }, { nodes: 2, partitions: 1, settings });
  const { work, send, pass, cluster, run, admin, counts } = world;
  let isDown = true;
  work(() => isDown && fail(), { concurrency: 100 });
  await pass(2_000);
  await cluster.move('t', 0, 1);
  await cluster.move('__queue_state', 0, 2);
  await send(upTo(3_000));
  await pass(3_000);
  expect((await counts()).retrying).toBe(3_000);
  cluster.servers.node(1).server.broker.services.stateBudget.heap.charge(STORED, 4.3 * 1024 ** 2);
  await cluster.move('__queue_state', 0, 1);
  await pass(20_000);
  const { problems } = await run(admin.checkHealth());
  expect(problems.map(({ kind }) => kind)).not.toContain('partition-stopped');
  isDown = false;
  await run(admin.retryJobs('q', { all: true }));
  await pass(5_000);
  expect(await counts()).toEqual(IDLE);
});

test('a queue goes on by itself when another holder frees memory', async () => {
  const { work, send, pass, budget } = await smallWorld('512KiB', { lockMs: 300_000 });
  const other = { kind: 'other', name: '' };
  budget().heap.charge(other, 1e6);
  const { seen } = work(later);
  await send(upTo(500));
  // Between two heartbeats of the worker, which also wake the queue.
  await pass(7_150);
  const before = seen.length;
  expect(before).toBeLessThan(200);
  budget().heap.release(other);
  await pass(270);
  expect(seen.length).toBeGreaterThan(before);
});

test('`perKey` stops reading ahead with enough ready keys, which is no problem', async () => {
  const { work, pass, run, client, budget, health } = await smallWorld('2MiB', { perKey: {} });
  const jobs = upTo(5_000).map((n) => ({ topic: 't', key: `${n}`, value: n }));
  await run(client.producer({ key: 'string', value: 'json' }).sendBatch(jobs));
  work(hang);
  await pass(1_000);
  expect(budget().heap.heldBytes('jobs')).toBeLessThan(600_000);
  expect(await health()).toBe('');
});

test('blocked records stay within the budget, and in order', async () => {
  const world = await smallWorld('8MiB', { order: 'key' }, 1, '1KiB');
  const first = Promise.withResolvers<void>();
  const { seen } = world.work(() => first.promise);
  await world.send(upTo(600), { key: 'a' });
  await world.pass(500);
  expect((await world.run(world.admin.describeQueue('q'))).blocked).toBeLessThan(512);
  first.resolve();
  await world.pass(20_000);
  expect(seen).toEqual(upTo(600).map((n) => `${n}#1`));
});

test('records that were dropped in advance do not stop a queue without memory', async () => {
  const { work, send, pass, run, admin } = await smallWorld('1KiB');
  await send(upTo(3));
  await run(admin.dropJobs('q', { ids: ['t/0/1'] }));
  const { seen } = work();
  await pass(1_000);
  expect(seen).toEqual(['0#1', '2#1']);
});

test('stack traces give way to jobs', async () => {
  const { work, send, pass, budget, counts } = await smallWorld('512KiB', { backoff: HOUR });
  work(({ value }) =>
    Promise.reject(Object.assign(new Error(), { stack: `${value}`.padEnd(4_000, 'x') })),
  );
  await send(upTo(50));
  await pass(500);
  expect(budget().heap.bytesByKind().get('stack-traces')).toBeGreaterThan(200_000);
  await send(upTo(300));
  await pass(1_000);
  expect(budget().heap.freeBytes).toBeGreaterThan(0);
  expect(await counts()).toEqual({ ...IDLE, retrying: 350 });
});

test('idle partitions rest, count their backlog, and wake for a worker', async () => {
  const world = await smallWorld('256KiB', { concurrency: 5 }, 8);
  const { work, send, pass, counts, budget } = world;
  const open = () => budget().heap.heldBytes('open-queues');
  await send([1, 2], { partition: 3 });
  expect([await counts(), open()]).toEqual([{ ...IDLE, waiting: 2 }, 0]);
  const { seen } = work(({ value, attempt }) => value === 3 && attempt === 1 && world.sleep(7_000));
  await pass(500);
  expect(seen).toEqual(['1#1', '2#1']);
  await pass(6_000);
  expect(open()).toBe(0);
  await send([3], { partition: 3 });
  await pass(13_000);
  await world.restartWith('256KiB');
  expect([seen, await counts(), open()]).toEqual([['1#1', '2#1', '3#1'], IDLE, 0]);
});

test('queues that would not fit are refused, and with less memory they are named', async () => {
  const { run, admin, failure, restartWith, health, pass } = await smallWorld('2400KiB');
  const create = (name) => admin.createQueue(name, { topics: ['t'] });
  for (const n of upTo(38)) await run(create(`q${n}`));
  expect((await failure(create('more'))).message).toContain('too little memory for 40 queues');
  await restartWith('64KiB');
  await run(create('q'));
  expect(await health()).toContain('no memory for so many queues');
  for (const n of upTo(10)) await run(admin.deleteQueue(`q${n}`, { force: true }));
  await pass(1_000);
  expect(await health()).not.toContain('held up');
});

async function overfull(...sizes) {
  const world = await smallWorld('64MiB', {}, sizes.length);
  const { queue } = world.work(later, { concurrency: 1_000 });
  for (const [partition, size] of sizes.entries()) await world.send(upTo(size), { partition });
  await world.pass(2_000);
  await world.run(queue.close());
  await world.restartWith('1MiB');
  expect(await world.health()).toMatch(/queue q is held up: t-\d: its stored jobs need \d/);
  return world;
}

test('stored jobs that do not fit are loaded when others have finished', async () => {
  const { work, run, admin, pass, counts } = await overfull(3_000, 3_000);
  const { seen } = work(undefined, { concurrency: 1_000 });
  await run(admin.retryJobs('q', { all: true }));
  await pass(3_000);
  expect([seen.length, await counts()]).toEqual([6_000, IDLE]);
});

test('a queue whose jobs never fit can be retried in part, paused and reset', async () => {
  const { work, run, admin, pass, counts, failure, health } = await overfull(5_000, 10);
  const { seen } = work();
  const error = await failure(admin.retryJobs('q', { all: true }, { timeoutMs: 2_000 }));
  expect([seen.length, error.message]).toEqual([10, expect.stringContaining('jobs need')]);
  await run(admin.pauseQueue('q'));
  await run(admin.resetQueue('q', { to: 'earliest' }));
  await pass(1_000);
  expect([await counts(), await health()]).toEqual([
    { ...IDLE, waiting: 5_010 },
    'queue q is paused',
  ]);
});

test('such a queue can be deleted', async () => {
  const { run, admin, health } = await overfull(5_000);
  await run(admin.deleteQueue('q', { force: true }));
  expect(await health()).toBe('');
});

test('ordered jobs whose successors lie far apart stay within the budget', async () => {
  const { work, send, pass, budget, counts } = await smallWorld('256KiB', { order: 'key' });
  for (const key of upTo(40)) await send([0], { key: `${key}` });
  for (const key of upTo(40)) await send(Array(256).fill(1), { key: `${key}` });
  const first = Promise.withResolvers<void>();
  work((job) => (job.value ? later(job) : first.promise), { concurrency: 100 });
  await pass(1_000);
  first.resolve();
  await pass(1_000);
  expect((await counts()).retrying).toBe(40);
  expect(budget().heap.heldBytes()).toBeLessThan(256 * 1024);
});

test('lists and erasures see the jobs of resting partitions, and open none', async () => {
  const { run, admin, client, pass, failure, budget } = await smallWorld('256KiB');
  await run(admin.createEventStore('s'));
  await run(admin.createQueue('r', { topics: ['s'] }));
  await pass(500);
  const store = client.eventStore('s', { value: 'json' });
  await run(store.append('a', [1, 2], { expected: 'any' }));
  expect((await run(admin.listJobs('r'))).jobs).toHaveLength(2);
  const { message } = await failure(store.erase('a', { timeoutMs: 3_000 }));
  expect(message).toContain('2 waiting in queue r');
  await run(store.erase('a', { ifFinished: false }));
  expect(budget().heap.heldBytes('open-queues')).toBe(0);
  const seen = [];
  client
    .queue('r')
    .run(({ offset }) => void seen.push(offset))
    .catch(() => {});
  await pass(1_000);
  expect(seen).toEqual([2]);
});

test('on a full node, all partitions of a small queue go on', async () => {
  const { work, send, pass, budget } = await smallWorld('2MiB', {}, 16);
  await pass(1_000);
  const { heap } = budget();
  heap.charge({ kind: 'jobs', name: 'other' }, 0.96 * heap.limitBytes - heap.heldBytes());
  const { seen } = work(later, { concurrency: 100 });
  for (const partition of upTo(16)) await send([partition], { partition });
  await pass(2_000);
  expect(seen).toHaveLength(16);
});

test('the search for blocked records goes on without workers when memory is free', async () => {
  const { work, send, pass, run, admin, cluster, budget } = await smallWorld('8MiB', {
    order: 'key',
  });
  const blocked = async () => (await run(admin.describeQueue('q'))).blocked;
  for (const _ of upTo(20)) await send(Array(1_000).fill('x'.repeat(100)), { key: 'a' });
  const { queue } = work(later);
  await pass(2_000);
  await run(queue.close());
  await cluster.killNode(1);
  await run(cluster.servers.start(1));
  const other = { kind: 'jobs', name: 'other' };
  budget().offHeap.charge(other, budget().offHeap.limitBytes);
  await pass(3_000);
  expect(await blocked()).toBeLessThan(19_999);
  budget().offHeap.release(other);
  await pass(1_000);
  expect(await blocked()).toBe(19_999);
});

test('the jobs of one key share their reads', async () => {
  const { work, send, pass } = await queueWorld({ perKey: {} });
  await send(upTo(2_000), { key: 'a' });
  using walk = vi.spyOn(JobRecords.prototype, 'walk');
  const { seen } = work(undefined, { concurrency: 100 });
  await pass(2_000);
  expect(seen).toEqual(upTo(2_000).map((n) => `${n}#1`));
  expect(walk.mock.calls.length).toBeLessThan(20);
});

const SLOW = { perKey: { rate: { jobs: 1, perMs: 5_000 } } };

test('a record that was read ahead of its key and then deleted is not handed out', async () => {
  const { work, send, pass, run, admin } = await queueWorld(SLOW);
  await send(upTo(5), { key: 'a' });
  const { seen } = work();
  await pass(500);
  await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 4 }]));
  await pass(30_000);
  expect(seen).toEqual(['0#1', '4#1']);
});

test('nor is an erased one', async () => {
  const world = await erasureWorld(SLOW);
  await world.append('a', 'first', 'SECRET', 'SECRET');
  const { seen } = world.work();
  await world.pass(500);
  await world.erase('a');
  await world.pass(30_000);
  expect(seen).toEqual(['first#1', 'null#1']);
});

test('a key weighs as much when it is loaded as when its blocked records are found', async () => {
  const { work, client, pass, run, budget, restartWith } = await smallWorld(
    '64MiB',
    { order: 'key' },
    4,
  );
  const jobs = upTo(12_000).map((n) => ({ topic: 't', key: `${n % 4_000}`, value: n }));
  await run(client.producer({ key: 'string', value: 'json' }).sendBatch(jobs));
  const { queue } = work(later, { concurrency: 1_000 });
  await pass(2_000);
  await run(queue.close());
  await restartWith('2560KiB');
  expect(budget().heap.heldBytes('jobs')).toBeGreaterThan(1e6);
  expect(budget().heap.freeBytes).toBeGreaterThan(0);
});

/** A node that is full of jobs which wait for their second attempt. */
async function afterOutage(spec) {
  const world = await smallWorld('2MiB', { backoff: HOUR, ...spec });
  const { queue } = world.work(fail, { concurrency: 1_000 });
  await world.send(upTo(8_000));
  await world.pass(2_000);
  await world.run(queue.close());
  await world.run(world.admin.retryJobs('q', { all: true }));
  return world;
}

test('retries that fail with errors of their own stay within the budget', async () => {
  const { work, pass, budget, run, admin } = await afterOutage({});
  const failOwn = ({ value }) =>
    Promise.reject(Object.assign(new Error(`${value}`), { stack: '' }));
  const { seen } = work(failOwn, { concurrency: 100 });
  await pass(3_000);
  expect(seen.length).toBeGreaterThan(6_000);
  expect(budget().heap.heldBytes()).toBeLessThan(0.95 * budget().heap.limitBytes);
  const { jobs } = await run(admin.listJobs('q', { limit: 1_000 }));
  expect(jobs.filter(({ lastError }) => lastError.includes('memory')).length).toBeGreaterThan(500);
});

test('so do jobs that wait to become dead letters', async () => {
  const { work, pass, budget, run, admin, counts, sleep } = await afterOutage({ attempts: 2 });
  await run(admin.deleteTopic('q.dead-letters'));
  // A worker would take a thousand quicker jobs ahead, which nothing can keep from dying.
  work(() => sleep(20).then(fail), { concurrency: 100 });
  await pass(3_000);
  expect(budget().heap.freeBytes).toBeGreaterThan(0);
  await run(admin.createQueue('q', { topics: ['t'], attempts: 1 }));
  await pass(30_000);
  expect(await counts()).toEqual({ ...IDLE, dead: 8_000 });
});

test('on a full node, retries and drops leave partitions at rest', async () => {
  const { send, pass, budget, run, admin, failure } = await smallWorld('2MiB', {}, 16);
  await send([1]);
  const { heap } = budget();
  heap.charge({ kind: 'jobs', name: 'other' }, 2 * heap.limitBytes);
  await pass(6_000);
  const before = heap.heldBytes();
  await run(admin.retryJobs('q', { all: true }));
  const error = await failure(admin.dropJobs('q', { ids: ['t/15/0'] }, { timeoutMs: 500 }));
  expect(error.message).toContain('no memory');
  expect(heap.heldBytes()).toBeLessThanOrEqual(before);
});
