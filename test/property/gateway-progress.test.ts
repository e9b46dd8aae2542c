import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { Sessions } from '../../src/api/gateway/sessions.ts';
import { RpcCode } from '../../src/base/rpc/transport.ts';
import { withDistances } from '../support/distances.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { hostOf } from '../support/server-cluster.ts';
import { gatewayWorld, numbers } from '../unit/api/gateway/gateway-world.ts';

const MAX_BACKLOG_BYTES = 1_800_000;
/** A caller starves if so many calls in a row, and so much time, bring no record. */
const PATIENCE = { calls: 5, ms: 5_000, msUnderQuota: 30_000 };

const distance = fc.constantFrom(0, 0, 5, 60, 150);
const stories = fc.record({
  name: fc.constantFrom('read', 'consume', 'take'),
  waitMs: fc.constantFrom(0, 1, 1, 50, 1_000, 20_000),
  limit: fc.constantFrom(1, 4, 500),
  pauseMs: fc.constantFrom(0, 30, 400, 1_500, 5_000),
  partitions: fc.constantFrom(1, 3, 6),
  recordBytes: fc.constantFrom(100, 5_000, 30_000, 300_000),
  compression: fc.constantFrom('none', 'lz4'),
  /** A round trip between two nodes takes the larger of their distances. */
  distancesMs: fc.tuple(distance, distance, distance),
  isFull: fc.boolean(),
  hasQuota: fc.boolean(),
  queue: fc.constantFrom({}, { rate: { jobs: 2 } }, { rate: { jobs: 100 } }, { concurrency: 2 }),
});

/** One leader is far from both the caller's node and the coordinator of the queue. */
const twoRoundTrips = {
  name: 'take',
  waitMs: 1,
  limit: 1,
  pauseMs: 1_500,
  partitions: 3,
  recordBytes: 100,
  compression: 'none',
  distancesMs: [150, 150, 150],
  isFull: false,
  hasQuota: false,
  queue: { concurrency: 2 },
};

/** The running calls of others take all the memory, so the node drops what it can, and soon. */
function withFullMemory(timers) {
  const { add } = Sessions.prototype;
  const others = { principal: 'others', partitionBytes: 0, recordBytes: 2 ** 30 };
  const filled = new Set();
  return vi.spyOn(Sessions.prototype, 'add').mockImplementation(function (...call) {
    const touch = (): void => {
      this.touch(others);
      timers.after(70, touch).unref();
    };
    if (!filled.has(this)) {
      filled.add(this);
      add.call(this, others.principal, () => others);
      touch();
    }
    return add.apply(this, call);
  });
}

const drawn = await fc.sample(stories, { seed: firstSeed, numRuns: effort(300, 16) });

test.for([twoRoundTrips, ...drawn].map((story) => [JSON.stringify(story), story]))(
  'a caller gets its whole backlog, once and in order: %s',
  async ([, story]) => {
    const { name, waitMs, limit, pauseMs, partitions, recordBytes, compression, hasQuota } = story;
    const distancesMs = new Map<string, number>();
    using _far = withDistances(distancesMs);
    const { begin, run, pass, admin, root, env, elapsedMs } = await gatewayWorld(partitions);
    if (name === 'take') await run(admin.createQueue('q', { topics: ['t'], ...story.queue }));
    const count = Math.min(6 * limit, 24, MAX_BACKLOG_BYTES / recordBytes);
    const producer = root.producer({ compression });
    const value = Buffer.alloc(recordBytes);
    const send = (at) => producer.send({ topic: 't', partition: Number(at) % partitions, value });
    await run(Promise.all(numbers(count).map(send)));
    const consumerByteRate = Math.max(1_024, Math.ceil((count * recordBytes) / 15));
    if (hasQuota) await run(admin.setQuota({ user: 'root' }, { consumerByteRate }));
    for (const [at, ms] of story.distancesMs.entries()) distancesMs.set(hostOf(at + 1), ms);
    using _full = story.isFull ? withFullMemory(env.timers) : undefined;

    const offsets = numbers(partitions).map((): number[] => []);
    let cursor = '';
    let [emptyCalls, servedMs] = [0, elapsedMs()];
    while (offsets.flat().length < count) {
      const response = await run(
        begin(name, { node: 1, cursor, limit, waitMs }).catch((error) => {
          if (!hasQuota || error.status?.code !== RpcCode.UNAVAILABLE) throw error;
          return { cursor, records: [], warnings: [] };
        }),
      );
      const { jobs, records = jobs, warnings } = response;
      ({ cursor } = response);
      expect(warnings).toEqual([]);
      for (const { partition, offset, attempt } of records) {
        expect(attempt).toBe(name === 'take' ? 1 : 0);
        offsets[partition].push(offset);
      }
      if (records.length > 0) [emptyCalls, servedMs] = [0, elapsedMs()];
      else if (++emptyCalls >= PATIENCE.calls)
        expect(elapsedMs() - servedMs, `starves after ${offsets.flat().length}`).toBeLessThan(
          hasQuota ? PATIENCE.msUnderQuota : PATIENCE.ms,
        );
      // Thousands of calls without a pause would only slow the test down.
      await pass(emptyCalls > 20 ? Math.max(pauseMs, 50) : pauseMs);
    }
    for (const got of offsets)
      expect(name === 'take' ? got.toSorted((a, b) => a - b) : got).toEqual(
        numbers(count / partitions).map(Number),
      );
  },
);

/** A queue whose three leaders have more jobs than a test takes. Node 3 is far. */
async function busyQueue(distancesMs: Map<string, number>, spec = {}) {
  const world = await gatewayWorld(3);
  const { begin, run, pass, admin, root } = world;
  await run(admin.createQueue('q', { topics: ['t'], ...spec }));
  const backlog = numbers(1_500).map((value, at) => ({ topic: 't', partition: at % 3, value }));
  await run(root.producer().sendBatch(backlog));
  distancesMs.set(hostOf(3), 20);
  let cursor = '';
  /** Takes jobs until each partition has given one, after the first ten answers. */
  async function takeFromAll({ limit = 1, workMs = 0, idleMs = 0, mostResponses = 40 }) {
    const partitions = new Set<number>();
    for (let responses = 0; partitions.size < 3;) {
      expect(responses, `answers with jobs only of ${[...partitions]}`).toBeLessThan(mostResponses);
      const response = await run(begin('take', { node: 1, cursor, limit, waitMs: 1 }));
      ({ cursor } = response);
      if (response.jobs.length === 0) await pass(idleMs);
      else if (++responses > 5) await pass(workMs);
      if (responses > 10) for (const { partition } of response.jobs) partitions.add(partition);
    }
  }
  return { ...world, takeFromAll };
}

test.for([
  ['takes several jobs at a time', {}, { limit: 4, workMs: 1_500 }],
  ['becomes slower than the rate', { rate: { jobs: 1 } }, { workMs: 1_500 }],
  [
    'sleeps between the jobs of a rate',
    { rate: { jobs: 1, perMs: 4_000 } },
    { idleMs: 1_000, mostResponses: 200 },
  ],
])('a near backlog starves no far one if the caller %s', async ([, spec, caller]) => {
  const distancesMs = new Map<string, number>();
  using _far = withDistances(distancesMs);
  await (await busyQueue(distancesMs, spec)).takeFromAll(caller);
});

test('a leader whose jobs always come after the call starves no near one', async () => {
  const distancesMs = new Map<string, number>();
  using _far = withDistances(distancesMs);
  const { begin, run, pass } = await busyQueue(distancesMs, { concurrency: 4 });
  distancesMs.set(hostOf(3), 300);
  let [cursor, count] = ['', 0];
  for (const _ of numbers(30)) {
    const response = await run(begin('take', { node: 1, cursor, waitMs: 1 }));
    ({ cursor } = response);
    count += response.jobs.length;
    await pass(response.jobs.length > 0 ? 200 : 1_000);
  }
  expect(count).toBeGreaterThan(15);
});
