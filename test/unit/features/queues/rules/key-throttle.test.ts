import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BURST_MS } from '../../../../../src/features/queues/rules/allowances.ts';
import { KeyThrottle } from '../../../../../src/features/queues/rules/key-throttle.ts';
import { OffsetQueue } from '../../../../../src/features/queues/rules/offset-queue.ts';
import { PartitionJobs } from '../../../../../src/features/queues/rules/partition-jobs.ts';

/** A leader with limits per key over a log of key hashes. */
function partition(log: number[], limits, isOrdered: boolean) {
  const stored = { nextOffset: 0, chunks: new Map() };
  const finished = new Set<number>();
  let [jobs, running, starts, nowMs] = [undefined, [], [], 0];
  const start = (job): void => {
    const hash = log[job.offset];
    if (jobs.throttle.holds(job, hash, nowMs)) return;
    Object.assign(job, { startedKeyHash: hash, isRunning: true });
    jobs.throttle.start(job, hash, nowMs);
    if (job.keyHash !== undefined && !isOrdered) jobs.passCursor(job);
    jobs.lock(job, 1 + job.offset);
    running.push(job);
    starts.unshift({ hash, ms: nowMs });
    const count = running.filter(({ offset }) => log[offset] === hash).length;
    expect(count).toBeLessThanOrEqual(isOrdered ? 1 : limits.concurrency || Infinity);
    const isTooMany = ({ ms }, at: number) =>
      at + 0.999 > limits.burst + ((nowMs - ms + BURST_MS) * limits.rateJobs) / 1_000;
    if (limits.rateJobs > 0)
      expect(starts.filter((each) => each.hash === hash).some(isTooMany)).toBe(false);
  };
  const finish = (job): void => {
    jobs.finish(job);
    finished.add(job.offset);
  };
  const stop = (act) => (pick: number) => {
    const job = running[pick % running.length];
    if (job === undefined || !jobs.hasSuccessor(job)) return;
    running = running.filter((each) => each !== job);
    jobs.throttle.stop(job);
    act(job);
  };
  const steps = {
    read(count: number) {
      for (let left = count % 10; left >= 0 && jobs.nextOffset < log.length; left--) {
        const offset = jobs.nextOffset;
        if (!jobs.block(offset, log[offset])) jobs.release(jobs.begin(offset, log[offset]));
      }
    },
    scan(count: number) {
      for (let left = count % 10; left >= 0 && jobs.scanOffset !== undefined; left--) {
        jobs.found(jobs.scanOffset, log[jobs.scanOffset]);
        jobs.scanTo(jobs.scanOffset + 1);
      }
    },
    wait(ms: number) {
      nowMs += ms;
      for (const job of jobs.throttle.takeReady(nowMs)) jobs.release(job);
    },
    take: () =>
      [...jobs.waiting.takeDue(nowMs, 9), ...jobs.waiting.takeUnblocked(9)].forEach(start),
    accept: stop(finish),
    retry: stop((job) => jobs.retry(job, '', 999, nowMs, 1)),
    drop(pick: number) {
      for (const from of [jobs.waiting, jobs.throttle])
        from.takeAll(({ offset }) => offset % 5 === pick % 5).forEach(finish);
    },
    save() {
      const changes = jobs.takeChanges({ hasErrors: false });
      stored.nextOffset = changes.nextOffset;
      for (const chunk of changes.chunks) stored.chunks.set(chunk.index, chunk);
      jobs.confirm(changes);
    },
    failOver() {
      jobs = new PartitionJobs(stored.nextOffset, [...stored.chunks.values()]);
      [running, starts] = [jobs.locked.map((job) => Object.assign(job, { isRunning: true })), []];
      jobs.limitKeys(limits, nowMs);
    },
  };
  steps.failOver();
  return { steps, finished, jobs: () => jobs };
}

test('keys keep to their limits, and no record is lost or stuck, wherever the leader dies', async () => {
  const common = ['read', 'scan', 'wait', 'take', 'accept', 'save'];
  const step = fc.tuple(
    fc.constantFrom(...common, ...common, 'take', 'retry', 'drop', 'failOver'),
    fc.nat(299),
  );
  const property = fc.property(
    fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 10, maxLength: 60, size: 'max' }),
    fc.record({
      concurrency: fc.nat(3),
      rateJobs: fc.nat(4),
      ratePerMs: fc.constant(1_000),
      burst: fc.integer({ min: 1, max: 3 }),
    }),
    fc.boolean(),
    fc.array(step, { maxLength: 200, size: 'max' }),
    (log, limits, isOrdered, drawn) => {
      const { steps, finished, jobs } = partition(log, limits, isOrdered);
      for (const [name, pick] of drawn) steps[name](pick);
      for (let round = 0; round < 3 * log.length; round++)
        for (const name of common) steps[name](999);
      expect(finished.size).toBe(log.length);
      expect(jobs()).toMatchObject({
        size: 0,
        blockedCount: 0,
        hasBusyKeys: false,
        throttle: { size: 0 },
      });
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 150 });
});

/** One key with a rate of one job a second. `fill` starts as many jobs as that allows. */
function keyWithBurst(burst: number) {
  const throttle = new KeyThrottle({ concurrency: 0, rateJobs: 1, ratePerMs: 1_000, burst });
  const fill = (nowMs: number) => {
    const started = [];
    for (let job = {}; !throttle.holds(job, 1, nowMs); job = {}) {
      throttle.start(job, 1, nowMs);
      started.push(job);
    }
    throttle.takeAll(() => true);
    return started;
  };
  return { throttle, fill };
}

test('jobs that are given back at once cost their key nothing', () => {
  const { throttle, fill } = keyWithBurst(50);
  for (const job of fill(0)) throttle.refund(job, 10);
  expect(fill(10)).toHaveLength(50);
});

test('jobs that are given back, however late, give their key no second burst', async () => {
  const step = fc.tuple(fc.constantFrom(0, 0, 300, 1_000, 2_500, 20_000), fc.nat(9), fc.nat(9));
  const property = fc.property(fc.nat(7), fc.array(step, { maxLength: 30 }), (more, steps) => {
    const { throttle, fill } = keyWithBurst(1 + more);
    const starts = [];
    let nowMs = 0;
    for (const [waitMs, from, count] of steps) {
      nowMs += waitMs;
      for (const { job } of starts.splice(from, count)) throttle.refund(job, nowMs);
      starts.push(...fill(nowMs).map((job) => ({ job, ms: nowMs })));
    }
    for (const [last, { ms }] of starts.entries())
      for (const [first, before] of starts.slice(0, last).entries())
        expect(last - first).toBeLessThan(more + 0.001 + (ms - before.ms + BURST_MS) / 1_000);
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

test('an offset queue behaves like an array', async () => {
  const gap = fc.constantFrom(0, 0, 0, 0, 0, 1, 127, 128, 16_384, 2 ** 32, 2 ** 43 + 1);
  const property = fc.property(fc.array(gap, { maxLength: 300, size: 'max' }), (gaps) => {
    const [queue, model] = [new OffsetQueue(), []];
    for (const each of gaps) {
      if (each === 0) expect(queue.shift()).toBe(model.shift());
      else queue.push(model[model.push(queue.last + each) - 1]);
    }
    expect([queue.size, queue.peek(), ...queue]).toEqual([model.length, model[0], ...model]);
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});
