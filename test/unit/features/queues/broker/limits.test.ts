import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { Allowances } from '../../../../../src/features/queues/rules/allowances.ts';
import { effort } from '../../../../support/effort.ts';
import { hang, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';

const THREE = { nodes: 3, partitions: 3 };

test.each([[[0, 1, 2]], [[1]]])(
  'a rate holds in each second, with jobs in partitions %j',
  async (partitions) => {
    const { work, send, pass, elapsedMs } = await queueWorld({ rate: { jobs: 100 } }, THREE);
    for (const partition of partitions) await send(upTo(1_200), { partition });
    const begun = [];
    for (const _ of upTo(2)) work(({ partition }) => begun.push({ partition, ms: elapsedMs() }));
    await pass(11_000);
    for (const second of upTo(10)) {
      const count = begun.filter(({ ms }) => Math.floor((ms - begun[0].ms) / 1_000) === second);
      expect(Math.abs(count.length - 100)).toBeLessThanOrEqual(10);
    }
    for (const own of Map.groupBy(begun, ({ partition }) => partition).values())
      expect(own.length).toBeGreaterThan((0.9 * begun.length) / partitions.length);
  },
);

test('a slow rate spreads its jobs evenly, and saves none up', async () => {
  const rate = { jobs: 2, perMs: 60_000 };
  const { work, send, pass } = await queueWorld({ rate }, THREE);
  const { seen } = work();
  await pass(300_000);
  for (const partition of upTo(3)) await send([partition, partition], { partition });
  for (const count of [1, 2, 3, 4]) {
    await pass(count === 1 ? 15_000 : 30_000);
    expect(seen).toHaveLength(count);
  }
  expect(new Set(seen).size).toBe(3);
});

test.each([
  [1, 5],
  [4, 20],
  [7, 2_000],
])('a concurrency of %i holds over all brokers and workers, and is used', async (limit, jobMs) => {
  const { work, send, pass, sleep } = await queueWorld({ concurrency: limit }, THREE);
  for (const partition of upTo(3)) await send(upTo(1_000), { partition });
  let [running, most] = [0, 0];
  const partitions = [];
  for (const _ of upTo(3))
    work(async ({ partition }) => {
      partitions.push(partition);
      most = Math.max(most, ++running);
      await sleep(jobMs);
      running--;
    });
  const spanMs = Math.max(5_000, 20 * jobMs);
  await pass(spanMs);
  expect([most, new Set(partitions).size]).toEqual([limit, 3]);
  expect(partitions.length).toBeGreaterThan((0.5 * limit * spanMs) / jobMs);
});

test.each([2, 4])(
  '%i brokers with slow jobs pass their only slot on without a stall',
  async (nodes) => {
    const { work, send, pass, sleep } = await queueWorld(
      { concurrency: 1 },
      { nodes, partitions: nodes },
    );
    for (const partition of upTo(nodes)) await send(upTo(50), { partition });
    const { seen } = work(() => sleep(5_000));
    await pass(200_000);
    expect(seen.length).toBeGreaterThan(35);
  },
);

test.each([1, 10])('a concurrency of 1 leaves a rate of %i whole', async (jobs) => {
  const { work, send, pass } = await queueWorld({ concurrency: 1, rate: { jobs } }, THREE);
  for (const partition of upTo(3)) await send(upTo(200), { partition });
  const { seen } = work();
  await pass(20_000);
  expect(Math.abs(seen.length / 20 - jobs)).toBeLessThanOrEqual(jobs / 10);
});

test('records that a filter passes over take nothing of a limit', async () => {
  const { work, send, pass, run, admin, cluster, sleep } = await queueWorld({}, { nodes: 2 });
  await cluster.addTopic('urgent');
  await cluster.move('urgent', 0, 2);
  const spec = { priorities: { urgent: 1 }, filter: { key: 'job' }, concurrency: 1 };
  await run(admin.createQueue('q', { topics: ['t', 'urgent'], ...spec }));
  await send(upTo(200), { key: 'job' });
  const { seen } = work(() => sleep(100));
  for (const _ of upTo(300)) await send([0], { topic: 'urgent' }).then(() => pass(10));
  expect(seen.length).toBeGreaterThan(25);
});

test('postponed keys leave room for the next jobs of others', async () => {
  const { work, send, pass, run, client } = await queueWorld({ rate: { jobs: 100 }, order: 'key' });
  const waiting = upTo(300).map((key) => ({ topic: 't', key: `${key}`, value: '0' }));
  await run(client.producer().sendBatch(waiting));
  const { seen } = work((job) => job.value === 0 && job.postpone({ delayMs: 100 }));
  await pass(5_000);
  await send([1, 2, 3, 4, 5], { key: 'healthy' });
  await pass(2_000);
  expect(seen).toContain('5#1');
});

test('brokers that keep up with quick jobs leave their slots to one with a backlog', async () => {
  const { work, send, pass, sleep, client } = await queueWorld({ concurrency: 12 }, THREE);
  await send(Array(500).fill(200), { partition: 0 });
  const { seen } = work(({ value }) => sleep(value), { concurrency: 50 });
  const producer = client.producer({ value: 'json' });
  for (const _ of upTo(200)) {
    for (const partition of [1, 2]) void producer.send({ topic: 't', partition, value: 5 });
    await pass(20);
  }
  expect(seen.filter((job) => job === '200#1').length).toBeGreaterThan(160);
});

test('a job now and then at another broker takes only its own token', async () => {
  const { work, send, pass } = await queueWorld({ rate: { jobs: 10 } }, THREE);
  await send(upTo(200), { partition: 0 });
  const { seen } = work();
  for (const step of upTo(10))
    await send([0], { partition: 1 + (step % 2) }).then(() => pass(1_000));
  expect(seen.length).toBeGreaterThan(95);
});

test('a much lower rate holds up no job for the tokens of the old one', async () => {
  const { work, send, pass, run, admin } = await queueWorld({ rate: { jobs: 1_000 } }, THREE);
  for (const partition of upTo(3)) await send(upTo(1_000), { partition });
  const { seen } = work();
  await pass(1_000);
  await run(admin.alterQueue('q', { rate: { jobs: 1 } }));
  await pass(1_000);
  const { length } = seen;
  await pass(5_000);
  expect(Math.abs(seen.length - length - 5)).toBeLessThanOrEqual(1);
});

test('a limit counts the jobs that run already, and can be lifted', async () => {
  const { work, send, pass, run, admin } = await queueWorld({}, THREE);
  const { seen } = work(hang);
  await send(upTo(3), { partition: 0 });
  await pass(500);
  await run(admin.alterQueue('q', { concurrency: 4 }));
  await pass(100);
  await send(upTo(3), { partition: 1 });
  await pass(10_000);
  expect(seen).toHaveLength(4);
  await run(admin.alterQueue('q', { concurrency: null }));
  await pass(500);
  expect(seen).toHaveLength(6);
});

test('a concurrency counts the jobs of a broker that restarts', async () => {
  const settings = { 'offsets.topic.num.partitions': '1' };
  const { work, send, pass, cluster } = await queueWorld(
    { concurrency: 4 },
    { nodes: 2, partitions: 2, settings },
  );
  const { seen } = work(hang);
  await send(upTo(4), { partition: 1 });
  await pass(2_000);
  await cluster.move('__queue_state', 0, 1);
  await send(upTo(20), { partition: 0 });
  await pass(7_000);
  await cluster.killNode(2);
  await pass(14_000);
  await cluster.startNode(2);
  await pass(60_000);
  expect(seen).toHaveLength(4);
});

test('the jobs that a closing worker gives back keep to the rate', async () => {
  const { work, send, pass, run } = await queueWorld({ rate: { jobs: 1 } });
  await send(upTo(200));
  const first = work(hang, { concurrency: 100 });
  await pass(40_000);
  await run(first.queue.close({ signal: AbortSignal.abort() }));
  const { seen } = work(hang, { concurrency: 100 });
  await pass(3_000);
  expect(seen.length).toBeLessThanOrEqual(4);
});

test('jobs that are postponed for ever leave room for new ones', async () => {
  const { work, send, pass } = await queueWorld({ rate: { jobs: 10 } });
  const { seen } = work((job) => job.value === 0 && job.postpone({ delayMs: 1_000 }));
  await send([...Array(20).fill(0), 1]);
  await pass(6_000);
  expect(seen).toContain('1#1');
});

test('requests that have expired use none of the rate', async () => {
  const { work, pass, run, client } = await queueWorld({ rate: { jobs: 2 } });
  const requester = client.requester('q', { value: 'json' });
  const ask = (timeoutMs) => requester.request({ value: 0 }, { timeoutMs });
  await run(Promise.allSettled(upTo(100).map(() => ask(2_000))));
  await pass(100);
  work(() => 'done');
  expect(await run(ask(5_000))).toBe('done');
});

test('an idle queue with limits asks its coordinator nothing', async () => {
  const { work, send, pass, counts } = await queueWorld({ rate: { jobs: 9 }, concurrency: 2 });
  work();
  await send(upTo(5));
  await pass(10_000);
  const allow = vi.spyOn(Allowances.prototype, 'allow');
  await pass(60_000);
  expect([allow.mock.calls.length, await counts()]).toEqual([0, IDLE]);
});

test('a paused queue hands out nothing, lets running jobs end, and goes on', async () => {
  const { work, send, pass, run, admin, sleep, counts } = await queueWorld();
  const { seen } = work(() => sleep(1_000), { concurrency: 1 });
  await send(upTo(3));
  await pass(100);
  await run(admin.pauseQueue('q'));
  await pass(5_000);
  expect([seen, await counts()]).toEqual([['0#1'], { ...IDLE, waiting: 2 }]);
  await run(admin.resumeQueue('q'));
  await pass(2_500);
  expect(await counts()).toEqual(IDLE);
});

test.each([
  ['one broker', 1, {}],
  ['different brokers', 2, {}],
  ['different brokers, under a rate', 2, { rate: { jobs: 20 } }],
  [
    'different brokers, under limits that are never reached',
    2,
    { concurrency: 50, rate: { jobs: 999 } },
  ],
  ['different brokers, under a concurrency', 2, { concurrency: 1 }],
])('a topic of higher priority goes first, on %s', async (_, nodes, limits) => {
  const { work, send, pass, run, admin, cluster, sleep } = await queueWorld({}, { nodes });
  await cluster.addTopic('urgent');
  await cluster.move('urgent', 0, nodes);
  const topics = ['t', 'urgent'];
  await run(admin.createQueue('q', { topics, priorities: { urgent: 1 }, ...limits }));
  await send(Array(40).fill('low'));
  const { seen } = work(() => sleep(limits.rate?.jobs === 20 ? 0 : 200), { concurrency: 1 });
  await pass(700);
  await send(Array(20).fill('high'), { topic: 'urgent' });
  await pass(20_000);
  const [first, last] = [seen.indexOf('high#1'), seen.lastIndexOf('high#1')];
  expect([seen.length, first < 20, last - first < 22]).toEqual([60, true, true]);
});

test('slow jobs of 40 partitions on one broker all get their turn', async () => {
  const { work, send, pass, sleep } = await queueWorld({}, { partitions: 40 });
  for (const partition of upTo(40)) await send(Array(100).fill(partition), { partition });
  const { seen } = work(() => sleep(100), { concurrency: 1 });
  await pass(10_000);
  expect(new Set(seen).size).toBe(40);
});

test('under any limits and side traffic, a backlog uses most of them, and no more', async () => {
  const drawn = fc.record({
    rate: fc.constantFrom(undefined, 2, 10, 20, 100),
    concurrency: fc.constantFrom(undefined, 1, 2, 5, 12),
    nodes: fc.integer({ min: 2, max: 4 }),
    backlogs: fc.integer({ min: 1, max: 2 }),
    jobMs: fc.constantFrom(40, 300, 2_000),
    sideMs: fc.constantFrom(130, 1_000, 3_000),
    workers: fc.constantFrom([30], [3, 3], [1, 1, 8]),
  });
  const property = fc.property(drawn, async (plan) => {
    const { rate, concurrency, nodes, backlogs, jobMs, sideMs, workers } = plan;
    fc.pre(rate !== undefined || concurrency !== undefined);
    const spec = { concurrency, rate: rate && { jobs: rate } };
    const { work, send, pass, sleep, client } = await queueWorld(spec, {
      nodes,
      partitions: nodes,
    });
    const slots = Math.min(
      concurrency ?? 99,
      workers.reduce((a, b) => a + b),
    );
    const most = Math.min(rate ?? 999, (1_000 * slots) / jobMs) * 12;
    for (const partition of upTo(backlogs)) await send(upTo(Math.ceil(most) + 20), { partition });
    let [begun, running, peak] = [0, 0, 0];
    for (const concurrency of workers)
      work(
        async () => {
          [begun, peak] = [begun + 1, Math.max(peak, ++running)];
          await sleep(jobMs);
          running--;
        },
        { concurrency },
      );
    const producer = client.producer({ value: 'json' });
    const steps = Math.round(12_000 / sideMs);
    for (const step of upTo(steps)) {
      void producer.send({ topic: 't', partition: nodes - 1 - (step % 2), value: 0 });
      await pass(12_000 / steps);
    }
    expect(peak).toBeLessThanOrEqual(slots);
    expect(begun).toBeLessThanOrEqual(most * 1.02 + slots);
    expect(begun).toBeGreaterThan(most * (rate * 24 < (12_000 * slots) / jobMs ? 0.9 : 0.6));
  });
  await fc.assert(property, { seed: 1, numRuns: effort(100, 10), endOnFailure: true });
});
