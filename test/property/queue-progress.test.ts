import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RpcCode } from '../../src/base/rpc/transport.ts';
import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import { withDistances } from '../support/distances.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { upTo } from '../support/queue-world.ts';
import { passwordOf } from '../support/secured-world.ts';
import { hostOf } from '../support/server-cluster.ts';
import { gatewayWorld } from '../unit/api/gateway/gateway-world.ts';

/** An endless backlog begins with three such batches, and gets a new one for each that has begun. */
const BATCH = 150;
const FEW = 3;
/** A partition starves if so many rounds of all takers, and so much time, begin none of its jobs. */
const PATIENCE = { rounds: 12, ms: 10_000 };

const distance = fc.constantFrom(0, 1, 5, 20, 60);
const stories = fc.record({
  kind: fc.constantFrom('worker', 'take'),
  takers: fc.constantFrom(1, 1, 2, 3),
  /** The concurrency of a worker, or the limit of `Take`, which is at most 10. */
  freeCapacity: fc.constantFrom(1, 1, 2, 4, 16),
  waitMs: fc.constantFrom(1, 5_000),
  jobMs: fc.constantFrom(10, 200, 1_500),
  distancesMs: fc.tuple(distance, distance, distance),
  endless: fc.subarray([0, 1, 2], { minLength: 1 }),
  queue: fc.constantFrom(
    {},
    {},
    { rate: { jobs: 1 } },
    { rate: { jobs: 20 } },
    { concurrency: 1 },
    { concurrency: 4 },
  ),
  pauses: fc.boolean(),
  fault: fc.constantFrom('none', 'none', 'move', 'restart'),
  nodeId: fc.constantFrom(1, 2, 3),
});

/** The jobs end together, so the near leader can fill all slots before the far one answers. */
const inStep = {
  kind: 'worker',
  takers: 1,
  freeCapacity: 4,
  jobMs: 1_500,
  distancesMs: [5, 1, 60],
  endless: [1, 2],
  queue: {},
  pauses: true,
  fault: 'none',
};

const drawn = await fc.sample(stories, { seed: firstSeed, numRuns: effort(100, 6) });

test.for([inStep, ...drawn].map((story) => [JSON.stringify(story), story]))(
  'every partition has its jobs begun, once, and the takers are busy: %s',
  async ([, story]) => {
    const { kind, takers, waitMs, endless, queue, fault, nodeId } = story;
    const room = kind === 'take' ? Math.min(story.freeCapacity, 10) : story.freeCapacity;
    const distancesMs = new Map<string, number>();
    using _far = withDistances(distancesMs, kind === 'worker');
    const { begin, connect, run, pass, admin, root, env, elapsedMs, cluster } =
      await gatewayWorld(3);
    await run(admin.createQueue('q', { topics: ['t'], ...queue }));
    const producer = root.producer();
    const send = (partition: number, count: number) =>
      producer.sendBatch(Array(count).fill({ topic: 't', partition, value: 'x' }));
    await run(Promise.all(endless.map((partition) => send(partition, 3 * BATCH))));
    for (const [at, ms] of story.distancesMs.entries()) distancesMs.set(hostOf(at + 1), ms);

    const sleep = (ms: number) => new Promise((resolve) => env.timers.after(ms, resolve));
    const begun = upTo(3).map((): number[] => []);
    const total = (): number => begun.reduce((sum, { length }) => sum + length, 0);
    let { jobMs } = story;
    let isOver = false;
    function work(jobs) {
      for (const { partition, offset } of jobs)
        if (begun[partition].push(offset) % BATCH === 0) send(partition, BATCH).catch(() => {});
      return sleep(jobMs);
    }
    async function call(node: number): Promise<void> {
      for (let cursor = ''; !isOver;) {
        const response = await begin('take', { node, cursor, limit: room, waitMs }).catch(
          (error) => {
            if (fault !== 'restart' || error.status?.code !== RpcCode.UNAVAILABLE) throw error;
            return { cursor, jobs: [] };
          },
        );
        ({ cursor } = response);
        await (response.jobs.length > 0 ? work(response.jobs) : sleep(50));
      }
    }
    const workers = [];
    for (const _ of kind === 'worker' ? upTo(takers) : [])
      workers.push((await connect({ auth: passwordOf('root') })).queue('q'));
    const ended = Promise.all(
      upTo(takers).map(
        (at) => workers[at]?.run({ concurrency: room }, (job) => work([job])) ?? call(at + 1),
      ),
    );
    await pass(Math.max(500, 2 * jobMs));

    // Thousands of quick jobs would only slow the test down.
    jobMs = Math.max(jobMs, 500);
    if (story.pauses) await run(admin.pauseQueue('q'));
    const moved = { topic: 't', partition: nodeId - 1, replicaIds: [(nodeId % 3) + 1] };
    if (fault === 'move') await run(outcomesOf(admin.reassignPartitions({ partitions: [moved] })));
    if (fault === 'restart') {
      await cluster.killNode(nodeId);
      await cluster.startNode(nodeId);
    }
    await pass(1_500);
    if (story.pauses) await run(admin.resumeQueue('q'));
    await pass(fault === 'restart' ? 6_000 : 1_000);
    ({ jobMs } = story);

    const wanted = begun.map(({ length }) => length + FEW);
    await run(Promise.all(upTo(3).map((partition) => send(partition, FEW))));
    for (const round of upTo(FEW)) {
      const [sinceMs, before] = [elapsedMs(), total()];
      while (begun.some(({ length }, at) => length + FEW - round <= wanted[at])) {
        const isPatient = total() - before < PATIENCE.rounds * takers * room;
        expect(elapsedMs() - sinceMs, `begun: ${begun.map(({ length }) => length)}`).toBeLessThan(
          PATIENCE.ms * (isPatient ? 3 : 1),
        );
        await pass(100);
      }
    }

    // An answer of `Take` keeps its caller busy with any number of jobs.
    const slots = Math.min(kind === 'take' ? takers : takers * room, queue.concurrency ?? Infinity);
    const cycleMs = jobMs + 10 + (queue.concurrency ? 4 : 2) * Math.max(...story.distancesMs);
    const perMs = Math.min(slots / cycleMs, (queue.rate?.jobs ?? Infinity) / 1_000);
    const spanMs = Math.ceil(Math.max(4 * cycleMs, 8 / perMs, 500));
    await pass(story.jobMs < 500 ? 500 : 0);
    const before = total();
    await pass(spanMs);
    expect(total() - before, `jobs in ${spanMs} ms`).toBeGreaterThanOrEqual((perMs * spanMs) / 2);

    isOver = true;
    await run(Promise.all([ended, ...workers.map((worker) => worker.close())]));
    if (fault === 'none') for (const own of begun) expect(new Set(own).size).toBe(own.length);
  },
);
