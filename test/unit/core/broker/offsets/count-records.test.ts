import { expect, test, vi } from 'vitest';
import { countRecords } from '../../../../../src/core/broker/offsets/count-records.ts';
import { transactionWorld } from '../../../client/transaction/transaction-world.ts';
import { erasureWorld } from '../../../features/event-stores/broker/erasures/erasure-world.ts';

async function countingWorld() {
  const world = await transactionWorld();
  const { run, cluster, producer, pass } = world;
  const writer = producer();
  const partition = () =>
    cluster.servers.node(1).server!.broker!.services.replicas.partition('out', 0)!;
  async function write(values: unknown[], commits = true): Promise<void> {
    const done = writer.transaction(async (tx) => {
      await tx.sendBatch(values.map((value) => ({ topic: 'out', value })));
      if (!commits) throw new Error('aborted');
    });
    await run(commits ? done : done.catch(() => {}));
    await pass(20);
  }
  return { ...world, partition, write, count: (from) => run(countRecords(partition(), from)) };
}

test('markers, aborted records and all behind an open transaction are no work', async () => {
  const { write, count, leaveOpen, send, pass } = await countingWorld();
  await write([0, 1]);
  await write([3, 4], false);
  await write([6]);
  const end = await leaveOpen(8);
  await send([9], 'out');
  const counts: number[] = [];
  for (let from = 0; from <= 10; from++) counts.push(await count(from));
  expect(counts).toEqual([3, 2, 1, 1, 1, 1, 1, 0, 0, 0, 0]);
  await end(true);
  await pass(20);
  expect(await count(7)).toBe(2);
});

test('a long backlog is estimated with few reads, also behind a long abort', async () => {
  const { write, count, partition } = await countingWorld();
  const value = 'x'.repeat(4_000);
  for (let n = 0; n < 50; n++) await write([value], false);
  for (let n = 0; n < 200; n++) await write([value]);
  const led = partition();
  const read = led.read.bind(led);
  let reads = 0;
  led.read = (...args) => {
    reads++;
    return read(...args);
  };
  const estimate = await count(0);
  expect(estimate).toBeGreaterThan(140);
  expect(estimate).toBeLessThan(260);
  expect(reads).toBeLessThan(25);
});

test('a partition without transactions is not read', async () => {
  const { send, count, partition } = await countingWorld();
  await send([1, 2, 3], 'out');
  partition().read = () => expect.unreachable();
  expect(await count(1)).toBe(2);
});

test('a restarted leader still knows that it has markers', async () => {
  const { write, count, cluster, pass } = await countingWorld();
  await write([0]);
  await write([2]);
  await cluster.servers.stop(1);
  await cluster.startNode(1);
  await pass(1_000);
  expect(await count(0)).toBe(2);
});

test('dead letters are counted exactly after an erasure, and most are read only once', async () => {
  const { run, admin, cluster, ...w } = await erasureWorld();
  for (let n = 0; n < 8; n++)
    await w.append('ab'[n % 2]!, ...Array(n + 1).fill('x'.repeat(90_000)));
  await w.rejectAll();
  expect((await w.counts()).dead).toBe(36);
  await w.erase('b');
  await w.passDeadline();
  expect((await w.counts()).dead).toBe(16);
  const { replicas } = cluster.servers.node(1).server!.broker!.services;
  const read = vi.spyOn(replicas.partition('q.dead-letters', 0)!, 'read');
  expect((await w.counts()).dead).toBe(16);
  expect(read.mock.calls.length).toBeLessThan(4);
  expect(await run(admin.redrive('q'))).toBe(16);
  expect((await w.counts()).dead).toBe(0);
});

test('a count that begins inside a batch leaves out its erased records', async () => {
  const { run, client, cluster, ...w } = await erasureWorld();
  for (const key of 'aabab') await w.append(key, key);
  void client
    .queue('q')
    .run({ concurrency: 5 }, (job) => (job.value ? job.reject('no') : undefined));
  await w.pass(1_000);
  await w.erase('b');
  await w.passDeadline();
  const { replicas } = cluster.servers.node(1).server!.broker!.services;
  const letters = replicas.partition('q.dead-letters', 0)!;
  const counts = [0, 1, 2, 3, 4].map((from) => countRecords(letters, from));
  expect(await run(Promise.all(counts))).toEqual([3, 2, 1, 1, 0]);
});
