import { expect, test, vi } from 'vitest';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../support/queue-world.ts';

test('four workers share a topic of one partition', async () => {
  const { work, send, pass, sleep, counts } = await queueWorld();
  const workers = upTo(4).map(() => work(() => sleep(10), { concurrency: 1 }));
  await pass(100);
  await send(upTo(100));
  await pass(1_000);
  for (const { seen } of workers) expect(seen.length).toBeGreaterThan(15);
  expect(workers.flatMap(({ seen }) => seen).sort()).toEqual(
    upTo(100)
      .map((n) => `${n}#1`)
      .sort(),
  );
  expect(await counts()).toEqual(IDLE);
});

test('a job that always fails costs only itself, and returns after growing back-offs', async () => {
  const { work, send, pass, dead, elapsedMs } = await queueWorld({ attempts: 4 });
  const times: number[] = [];
  const { seen } = work(({ value }) => value === 0 && times.push(elapsedMs()) && fail());
  await send(upTo(100));
  await pass(400);
  expect(seen).toHaveLength(100);
  await pass(10_000);
  expect(seen.slice(100)).toEqual(['0#2', '0#3', '0#4']);
  for (const at of [1, 2, 3]) {
    const share = (times[at] - times[at - 1]) / (500 * 2 ** at);
    expect(share >= 0.5 && share < 1.1).toBe(true);
  }
  expect(await dead()).toEqual(['0 after 4: Error: boom']);
});

test('a handler may reject a job or name its delay, and whatever it throws becomes a text', async () => {
  const { work, send, pass, dead, client, run } = await queueWorld({ attempts: 2 });
  const circle = {};
  circle.self = circle;
  const thrown = { object: { status: 7 }, nothing: undefined, circle, long: 'é'.repeat(999) };
  const { seen } = work((job) => {
    if (job.value === 'reject') return job.reject('no address');
    if (job.value === 'later') return job.attempt === 1 && job.retry({ delayMs: 60_000 });
    throw thrown[job.value];
  });
  await send(['reject', 'later', ...Object.keys(thrown)]);
  await run(client.producer().send({ topic: 't', value: '{' }));
  await pass(59_000);
  expect(seen).not.toContain('later#2');
  await pass(1_100);
  expect(seen).toContain('later#2');
  expect((await dead()).sort()).toEqual([
    '"circle" after 2: an error that cannot be shown',
    `"long" after 2: ${'é'.repeat(200)}`,
    '"nothing" after 2: the handler has thrown undefined',
    '"object" after 2: {"status":7}',
    '"reject" after 1: no address',
    expect.stringMatching(/^\{ after 1: the record cannot be read/),
  ]);
});

test('a handler keeps its job beyond the lock, up to its time-out', async () => {
  const { work, send, pass, sleep, dead } = await queueWorld({ lockMs: 1_000, attempts: 1 });
  const signals = [];
  const handler = ({ value }, { signal }) =>
    signals.push(signal) && (value ? hang() : sleep(9_000));
  const { seen } = work(handler, { timeoutMs: 10_000, concurrency: 1 });
  await send([0, 1, 0]);
  await pass(30_000);
  expect(seen).toEqual(['0#1', '1#1', '0#1']);
  expect(signals.map(({ aborted }) => aborted)).toEqual([false, true, false]);
  expect(await dead()).toEqual([expect.stringContaining('was not finished within 10000 ms')]);
});

test('jobs that a busy worker cannot begin go to another, and their attempts do not count', async () => {
  const { work, send, pass } = await queueWorld({}, { nodes: 3, partitions: 3 });
  for (const partition of upTo(3)) await send([partition], { partition });
  const busy = work(hang, { concurrency: 1 });
  await pass(500);
  const other = work();
  await pass(500);
  expect([...busy.seen, ...other.seen].sort()).toEqual(['0#1', '1#1', '2#1']);
});

test('close waits for running jobs up to its limit, and begins no other', async () => {
  const { work, send, pass, run, sleep, warnings } = await queueWorld();
  let aborted: AbortSignal;
  const handler = ({ value }, { signal }) => {
    aborted = signal;
    return value === 0 ? sleep(1_000) : hang();
  };
  const first = work(handler, { concurrency: 2 });
  await send(upTo(4));
  await pass(100);
  await run(Promise.all([first.queue.close(), first.ended]));
  expect([first.seen, aborted.reason.code]).toEqual([['0#1', '1#1'], 'CLOSED']);
  const second = work();
  await pass(100);
  expect([second.seen.sort(), warnings()]).toEqual([['1#1', '2#1', '3#1'], []]);
});

test('a handler or a loop may await the close of its client', async () => {
  const { work, send, pass, run, newClient } = await queueWorld();
  await send(upTo(3));
  const [one, two] = [await newClient(), await newClient()];
  await run(work((job) => job.accept() && one.close(), { concurrency: 1 }, one).ended);
  const loop = async () => {
    for await (const _ of two.queue('q')) await two.close();
  };
  await run(loop());
  const { seen } = work();
  await pass(100);
  expect(seen.sort()).toEqual(['1#1', '2#1']);
});

test('a loop accepts a job when it goes on, and retries the one in which it is left', async () => {
  const { work, send, pass, run, client } = await queueWorld();
  await send(upTo(4));
  const loop = async () => {
    for await (const job of client.queue('q', { value: 'json' })) if (job.value === 2) break;
  };
  await run(loop());
  const { seen } = work();
  await pass(2_000);
  expect(seen).toEqual(['3#1', '2#2']);
});

test('an outcome is confirmed once, and a job may be sent as it is', async () => {
  const { work, send, pass, client, cluster, warnings } = await queueWorld();
  await cluster.addTopic('copy');
  const told = [];
  work(async (job) => {
    await client.producer({ key: 'string', value: 'json' }).send({ ...job, topic: 'copy' });
    told.push(await job.accept(), await job.accept());
    await (async () => job.reject())().catch(({ message }) => told.push(message));
  });
  await send([7]);
  await pass(200);
  expect(told).toEqual([undefined, undefined, expect.stringContaining('another outcome already')]);
  expect([await cluster.values('copy'), warnings()]).toEqual([['7'], []]);
});

test('a worker ends with an error if its queue is missing or deleted', async () => {
  const { work, client, admin, run, failure, pass } = await queueWorld();
  expect((await failure(client.queue('x').run(() => {}))).message).toContain("createQueue('x'");
  const { ended } = work();
  await pass(100);
  const [failed] = await Promise.all([failure(ended), admin.deleteQueue('q', { force: true })]);
  expect(failed.code).toBe('UNKNOWN_QUEUE');
  expect(await run(admin.listQueues())).toEqual([]);
});

test('wrong calls say what would be right', async () => {
  const { client, admin, failure } = await queueWorld();
  const queue = client.queue('q');
  for (const [call, text] of [
    [() => client.queue('q', { group: 'g' }), 'has no `group`'],
    [() => queue.run({ concurrency: 2 }), 'needs a handler'],
    [() => queue.run({ concurrency: 0 }, fail), 'from 1 to 10000'],
    [() => queue.run({ order: 'key' }, fail), 'has no `order`'],
    [() => admin.createQueue('x', { topics: 't' }), 'a list of names'],
    [() => admin.createQueue('x', { topics: ['t'], backoff: 5 }), 'must be an object'],
    [() => admin.createQueue('x', { topics: ['t'], attempts: '3' }), 'not the text "3"'],
    [() => admin.describeQueue('x'), 'queue x does not exist'],
    [() => admin.redrive('q', { limit: 0 }), 'from 1 on'],
  ])
    expect((await failure((async () => call())())).message).toContain(text);
});

test('a redrive gives dead letters back to their queue alone, as they were', async () => {
  const { work, send, pass, run, admin, cluster, counts, dead } = await queueWorld({ attempts: 1 });
  const jobs = [];
  work((job) => jobs.push({ ...job }) <= 4 && fail());
  await send(upTo(3), { key: 'k', headers: { trace: 'x' } });
  await pass(200);
  expect(await run(admin.redrive('q', { limit: 2 }))).toBe(2);
  await pass(200);
  expect(await dead()).toEqual(['2 after 1: Error: boom', '0 after 1: Error: boom']);
  expect(await run(admin.redrive('q'))).toBe(2);
  await pass(200);
  expect(jobs.slice(3)).toEqual([0, 1, 2, 0].map((at) => jobs[at]));
  expect([await counts(), await cluster.values('t')]).toEqual([IDLE, ['0', '1', '2']]);
});

test('a handler that closes its queue loses its job, and its signal says so', async () => {
  const { work, send, run, pass } = await queueWorld();
  await send([0]);
  let told: unknown[];
  const { queue, ended } = work(async (job, { signal }) => {
    await queue.close();
    told = [signal.aborted, await job.accept().catch(({ code }) => code)];
  });
  await run(ended);
  await pass(10);
  expect(told).toEqual([true, 'JOB_LOST']);
});

test('a worker whose outcomes cannot be saved keeps its stream and its other jobs', async () => {
  const { work, send, pass, sleep, cluster, admin, run } = await queueWorld(
    { lockMs: 2_000 },
    { nodes: 2, settings: { 'offsets.topic.num.partitions': '1' } },
  );
  await send(upTo(20));
  await run(admin.describeQueue('q'));
  await cluster.move('__queue_state', 0, 2);
  const signals = [];
  work(({ value }, { signal }) => signals.push(signal) && sleep(500 + 150 * value), {
    concurrency: 20,
  });
  await pass(400);
  await cluster.killNode(2);
  await pass(5_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual(Array(20).fill(false));
});

test('a description names dead letters that have no leader', async () => {
  const settings = { 'offsets.topic.num.partitions': '1' };
  const { admin, run, cluster } = await queueWorld({}, { nodes: 2, settings });
  await run(admin.describeQueue('q'));
  for (const topic of ['__queue_state', '__redrive.q']) await cluster.move(topic, 0, 1);
  await cluster.move('q.dead-letters', 0, 2);
  await cluster.killNode(2);
  const { obstacles } = await run(admin.describeQueue('q'));
  expect(obstacles).toEqual([expect.stringContaining('the dead letters cannot be counted')]);
});

test('an idle worker ticks ten times more slowly, and times its next job as exactly', async () => {
  const { work, send, pass, env, dead } = await queueWorld({ attempts: 1 });
  work(hang, { timeoutMs: 150 });
  await pass(1_100);
  const after = vi.spyOn(env.timers, 'after');
  await pass(60_000);
  expect(after.mock.calls.filter(([ms]) => ms === 100)).toEqual([]);
  await send([1]);
  await pass(300);
  expect(await dead()).toEqual([expect.stringContaining('was not finished within 150 ms')]);
});
