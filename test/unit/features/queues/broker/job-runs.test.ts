import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { workMethod } from '../../../../../src/base/rpc/api/queue-service.ts';
import { openStream } from '../../../../../src/base/rpc/method.ts';
import { jobsOf } from '../../../../../src/client/queue/job-runs.ts';
import { firstSeed } from '../../../../support/property-seed.ts';
import { fail, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';
import { erasureWorld } from '../../event-stores/broker/erasures/erasure-world.ts';

/** A worker that is only a stream, and asks for batches. */
function rawWorker({ cluster }, first = {}) {
  const channel = cluster.servers.transport.connect(cluster.addresses[0], { maxMessageBytes: 1e8 });
  const worker = { jobs: [], runs: [], confirmed: [] };
  const stream = openStream(channel, workMethod, {
    onMessage(response) {
      worker.jobs.push(...jobsOf(response));
      worker.runs.push(...response.runs);
      worker.confirmed.push(...response.confirmed);
    },
    onClose() {},
    onDrain() {},
    onEnd() {},
  });
  const usual = { queue: 'q', capacity: 1_000, batchSize: 7, version: 2, takesRuns: true };
  const send = (more = {}) => stream.send({ ...usual, ...first, ...more });
  send();
  return Object.assign(worker, { send, die: () => channel.close() });
}

const offsetsOf = ({ jobs }): number[] => jobs.map(({ record }) => record.offset);

const bytes = fc.option(fc.uint8Array({ maxLength: 200 }));
const batches = fc.array(
  fc.record({
    compression: fc.constantFrom('none', 'gzip'),
    records: fc.array(
      fc.record({
        key: fc.constantFrom(null, Buffer.from('a'), Buffer.from('a'), Buffer.from('b')),
        value: bytes,
        headers: fc.array(fc.record({ key: fc.string(), value: bytes }), { maxLength: 4 }),
        timestampMs: fc.integer({ min: 1, max: 1e9 }),
      }),
      { minLength: 1, maxLength: 30 },
    ),
  }),
  { minLength: 20, maxLength: 20 },
);

test.each([
  [{}, 'CreateTime'],
  [{ filter: { key: 'a' } }, 'LogAppendTime'],
])('runs bring the same jobs as single ones: %j, %s', async (spec, timestampType) => {
  const world = await queueWorld();
  const { run, admin, client, pass } = world;
  const configs = { 'message.timestamp.type': timestampType };
  await run(admin.createTopic({ name: 'u', partitionCount: 1, configs }));
  for (const name of ['runs', 'single'])
    await run(admin.createQueue(name, { topics: ['u'], ...spec }));
  const quick = rawWorker(world, { queue: 'runs' });
  const plain = rawWorker(world, { queue: 'single', takesRuns: false });
  const [sampled] = await fc.sample(batches, { numRuns: 1, seed: firstSeed });
  for (const { compression, records } of sampled) {
    const producer = client.producer({ compression });
    await run(producer.sendBatch(records.map((record) => ({ topic: 'u', ...record }))));
  }
  await pass(500);
  const plainly = ({ jobs }) =>
    JSON.stringify(
      jobs.map((job) => ({ ...job, lockId: job.lockId - jobs[0].lockId })),
      function (name, value) {
        return this[name] instanceof Uint8Array ? [...this[name]] : value;
      },
    );
  expect(plainly(quick)).toBe(plainly(plain));
  expect([Math.max(...quick.runs.map(({ count }) => count)) > 1, plain.runs]).toEqual([true, []]);
});

test('runs keep to the capacity, and each of their jobs has its own outcome', async () => {
  const world = await queueWorld({ backoff: { firstMs: 60_000 } });
  await world.send(upTo(20));
  const worker = rawWorker(world, { capacity: 10 });
  await world.pass(200);
  expect(worker.runs.map(({ count }) => count)).toEqual([7, 3]);
  const acknowledgements = [{ deliveryId: 3, type: 2, error: 'boom' }];
  worker.send({ capacity: 0, acknowledgements, accepted: [1, 2, 3, 5, 99] });
  await world.pass(200);
  expect(worker.confirmed.sort()).toEqual([1, 2, 3, 5]);
  expect(await world.counts()).toEqual({ ...IDLE, waiting: 10, running: 6, retrying: 1 });
  await world.run(worker.die());
  const { seen } = world.work();
  await world.pass(500);
  expect(seen.filter((job) => job.endsWith('#2')).sort()).toEqual(
    [3, 5, 6, 7, 8, 9].map((value) => `${value}#2`),
  );
});

test('a run ends with the record that fills a message', async () => {
  const world = await queueWorld();
  const producer = world.client.producer({ compression: 'gzip', batchBytes: 8e6 });
  const records = upTo(6).map(() => ({ topic: 't', value: Buffer.alloc(400_000) }));
  await world.run(producer.sendBatch(records));
  const worker = rawWorker(world);
  await world.pass(500);
  expect([offsetsOf(worker), worker.runs[0].count]).toEqual([upTo(6), 3]);
});

test('no run has a dropped job, or one with too many headers', async () => {
  const world = await queueWorld();
  const headers = upTo(10_001).map(() => ({ key: 'h', value: null }));
  const records = upTo(6).map((n) => ({ topic: 't', value: null, ...(n === 4 && { headers }) }));
  await world.run(world.client.producer().sendBatch(records));
  await world.run(world.admin.dropJobs('q', { ids: ['t/0/1'] }));
  const worker = rawWorker(world);
  await world.pass(500);
  expect(offsetsOf(worker)).toEqual([0, 2, 3, 5]);
  await world.run(world.client.producer().sendBatch(records));
  worker.send({ accepted: [1, 2, 3, 4] });
  await world.pass(500);
  expect(offsetsOf(worker).slice(4)).toEqual([6, 7, 8, 9, 11]);
  expect(worker.runs.at(-2).count).toBe(4);
});

test('redriven jobs keep their first offsets', async () => {
  const world = await queueWorld({ attempts: 1 });
  await world.send(upTo(4));
  const { queue } = world.work(({ value }) => value > 1 && fail(), { onError() {} });
  await world.pass(500);
  await world.run(queue.close());
  await world.run(world.admin.redrive('q'));
  const worker = rawWorker(world);
  await world.pass(1_000);
  expect(offsetsOf(worker).sort()).toEqual([2, 3]);
});

test('a marker waits for a job of its key that came in a batch', async () => {
  const world = await erasureWorld();
  await world.append('a', 'SECRET');
  const worker = rawWorker(world);
  await world.pass(500);
  await world.erase('a');
  await world.pass(5_000);
  expect(offsetsOf(worker)).toEqual([0]);
});

test('the jobs of runs stay with their worker after a power cut', async () => {
  const world = await queueWorld();
  const end = Promise.withResolvers<void>();
  const { seen } = world.work(({ value }) => (value === 'slow' ? end.promise : undefined));
  for (let burst = 0; burst < 5; burst++) {
    await world.send(upTo(300));
    await world.pass(50);
  }
  await world.send(['a', 'slow', 'b', 'slow', 'c']);
  await world.pass(200);
  world.cluster.servers.crash(1, 'power');
  await world.cluster.startNode(1);
  await world.pass(20_000);
  expect(await world.counts()).toEqual({ ...IDLE, running: 2 });
  end.resolve();
  await world.pass(500);
  expect([seen.length, await world.counts()]).toEqual([1_505, IDLE]);
});
