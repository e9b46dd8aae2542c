import { expect, test } from 'vitest';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../support/queue-world.ts';

const HOUR = { backoff: { firstMs: 3_600_000, maxMs: 3_600_000 } };

async function world(spec = {}, options = {}) {
  const made = await queueWorld(spec, options);
  const { run, admin, cluster } = made;
  async function list(more = {}) {
    const jobs = [];
    let cursor: string | undefined;
    do {
      const page = await run(admin.listJobs('q', { ...more, cursor }));
      jobs.push(...page.jobs);
      cursor = page.cursor;
    } while (cursor !== undefined);
    return jobs;
  }
  return {
    ...made,
    list,
    values: async (more = {}) =>
      (await list(more)).map(({ value }) => JSON.parse(`${Buffer.from(value)}`)),
    async restart() {
      cluster.servers.crash(1, 'power');
      await cluster.startNode(1);
    },
  };
}

test('jobs are listed by state with their last errors, also after a restart', async () => {
  const { work, send, pass, list, values, restart, run, admin } = await world({
    ...HOUR,
    order: 'key',
  });
  work((job) => {
    if (job.value === 'later') return job.postpone({ delayMs: 3_600_000 });
    return job.value === 'fails' ? fail() : job.value === 'runs' && hang();
  });
  await send(['done', 'later', 'fails']);
  await send(['runs', 'blocked'], { key: 'k' });
  await pass(500);
  await run(admin.pauseQueue('q'));
  await send(['unread']);
  await restart();
  await pass(2_000);
  const [{ id: workerId, running }] = await run(admin.listWorkers('q'));
  const due = expect.any(Number);
  expect([running, await list()]).toMatchObject([
    1,
    [
      { id: 't/0/1', state: 'waiting', failures: 0, dueMs: due, lastError: null },
      { id: 't/0/2', state: 'retrying', failures: 1, dueMs: due, lastError: 'Error: boom' },
      { id: 't/0/3', state: 'running', workerId, isBlocked: false },
      { id: 't/0/4', state: 'waiting', isBlocked: true },
      { id: 't/0/5', state: 'waiting', dueMs: null, workerId: null },
    ],
  ]);
  expect(await values({ state: 'waiting', limit: 1 })).toEqual(['later', 'blocked', 'unread']);
  expect(await values({ state: 'retrying' })).toEqual(['fails']);
});

test.each([1, 7, 1_000])('pages of %i have each job of all brokers once', async (limit) => {
  const filter = { key: 'job' };
  const { work, send, pass, values, run } = await world(
    { ...HOUR, filter },
    { nodes: 2, partitions: 3 },
  );
  const { queue } = work(fail);
  for (const n of upTo(30)) {
    if (n === 12) await pass(500).then(() => run(queue.close()));
    await send([n], { key: 'job', partition: n % 3 });
    await send([-1], { key: 'other', partition: n % 3 });
  }
  expect(await values({ limit })).toEqual(upTo(30).sort((a, b) => (a % 3) - (b % 3)));
});

test('a retry ends the wait of the chosen jobs, or of all that have failed', async () => {
  const { work, send, pass, run, admin } = await world(HOUR);
  const { seen } = work((job) => {
    if (job.value === 3) return job.postpone({ delayMs: 1e9 });
    return job.value === 4 ? hang() : job.attempt === 1 && fail();
  });
  await send(upTo(5));
  await pass(500);
  expect(await run(admin.retryJobs('q', { ids: ['t/0/1', 't/0/4'] }))).toEqual({
    count: 1,
    skipped: [{ id: 't/0/4', reason: 'a worker runs it' }],
  });
  await pass(500);
  expect((await run(admin.retryJobs('q', { all: true }))).count).toBe(2);
  await pass(500);
  expect(seen.slice(5)).toEqual(['1#2', '0#2', '2#2']);
});

test('dropped jobs never run, whatever they have waited for, also after a restart', async () => {
  const spec = { ...HOUR, order: 'key' };
  const { work, send, pass, run, admin, restart, values, counts, dead } = await world(spec);
  const { seen } = work(({ value }) => value === 'fails' && fail());
  await send(['done', 'fails', 'blocked', 'next'], { key: 'k' });
  await pass(500);
  await run(admin.pauseQueue('q'));
  await send(['unread', 'last']);
  const ids = [0, 2, 4, 9].map((offset) => `t/0/${offset}`);
  expect(await run(admin.dropJobs('q', { ids }))).toEqual({
    count: 2,
    skipped: [
      { id: 't/0/0', reason: expect.stringContaining('it is finished') },
      { id: 't/0/9', reason: 'the partition has no such record' },
    ],
  });
  await restart();
  expect([await values(), await counts()]).toEqual([
    ['fails', 'next', 'last'],
    { ...IDLE, waiting: 2, retrying: 1 },
  ]);
  await run(admin.dropJobs('q', { ids: ['t/0/1'] }));
  await run(admin.resumeQueue('q'));
  await pass(2_000);
  expect(seen.slice(2).sort()).toEqual(['last#1', 'next#1']);
  expect([await counts(), await dead()]).toEqual([IDLE, []]);
});

test('many dropped records hold up no job', async () => {
  const { work, send, pass, run, admin } = await world();
  await send(upTo(2_001));
  await run(admin.dropJobs('q', { ids: upTo(2_000).map((offset) => `t/0/${offset}`) }));
  const { seen } = work();
  await pass(200);
  expect(seen).toEqual(['2000#1']);
});

test('a redriven job is listed as the record that it was, and can be dropped', async () => {
  const { work, send, pass, run, admin, list, counts } = await world({ attempts: 1 });
  const { queue } = work(({ value }) => value && fail());
  await send([0, 1]);
  await pass(500);
  await run(queue.close());
  await run(admin.redrive('q'));
  const jobs = await list();
  expect(jobs).toMatchObject([{ id: '__redrive.q/0/0', topic: 't', offset: 1, headers: [] }]);
  await run(admin.dropJobs('q', { ids: [jobs[0].id] }));
  expect(await counts()).toEqual(IDLE);
});

test('a worker is listed once, with its jobs of all brokers', async () => {
  const { work, send, pass, run, admin } = await world({}, { nodes: 3, partitions: 3 });
  work(hang);
  for (const partition of upTo(3)) await send([0], { partition });
  await pass(500);
  const idle = work();
  await pass(500);
  const running = async () => (await run(admin.listWorkers('q'))).map(({ running }) => running);
  expect(await running()).toEqual([3, 0]);
  await run(idle.queue.close());
  expect(await running()).toEqual([3]);
});

test('wrong calls say what would be right', async () => {
  const { admin, failure } = await world();
  for (const [call, text] of [
    [() => admin.listJobs('x'), 'queue x does not exist'],
    [() => admin.listJobs('q', { state: 'dead' }), 'listDeadLetters'],
    [() => admin.listJobs('q', { limit: 1_001 }), 'from 1 to 1000'],
    [() => admin.listJobs('q', { cursor: 'x' }), 'must come from `listJobs`'],
    [() => admin.retryJobs('q', ['t/0/0']), 'give `{ ids }`'],
    [() => admin.retryJobs('q', { ids: [7] }), 'the id of a job'],
    [() => admin.dropJobs('q', { all: true }), 'resetQueue'],
    [() => admin.dropJobs('q', { ids: ['t/1/0'] }), 'does not read t-1'],
  ])
    expect((await failure(call())).message).toContain(text);
});
