import { expect, test, vi } from 'vitest';
import { PrometheusMetrics } from '../../../../src/base/telemetry/prometheus-metrics.ts';
import { headerText } from '../../../../src/client/consumer/record-headers.ts';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../support/queue-world.ts';

async function open(spec = {}, options = {}) {
  const world = await queueWorld({ backoff: { firstMs: 10 }, ...spec }, options);
  const requester = world.client.requester('q', { value: 'json' });
  /** The result, or the error as `CODE: MESSAGE`. */
  const start = (value, options = {}, job = {}) =>
    requester.request({ value, ...job }, options).catch((e) => `${e.code}: ${e.message}`);
  const read = (topic) =>
    world.run(
      Array.fromAsync(
        world.client.consumer({ topics: [topic], from: 'earliest', until: 'end', value: 'string' }),
      ),
    );
  return { ...world, requester, start, read, ask: (...args) => world.run(start(...args)) };
}

const FAILED = 'JOB_FAILED: the job has failed in queue q: ';
const headersOf = (more = {}) => ({
  'varve-request-queue': 'q',
  'varve-request-topic': 't',
  'varve-request-id': 'id',
  'varve-request-reply-partition': '0',
  ...more,
});

test('several callers each get the results of a thousand requests', async () => {
  const { work, run, newClient, counts, admin, pass } = await open({}, { nodes: 3, partitions: 3 });
  await run(admin.createTopic({ name: 'q.replies', partitionCount: 2 }));
  work(({ value }) => value * 2, { concurrency: 200 });
  const callers = [];
  for (const _ of upTo(3)) callers.push((await newClient()).requester('q', { value: 'json' }));
  const all = callers.flatMap((each, at) =>
    upTo(1000).map((n) => each.request({ value: at * 1000 + n })),
  );
  expect(await run(Promise.all(all))).toEqual(upTo(3000).map((n) => n * 2));
  await pass(500);
  expect(await counts()).toEqual(IDLE);
});

test('the first request makes the reply topic, and ordinary jobs write nothing to it', async () => {
  const { work, ask, send, read, run, admin, pass } = await open();
  work(({ value }) => (value === 'nothing' ? undefined : { got: value }));
  expect([await ask(1), await ask('nothing')]).toEqual([{ got: 1 }, null]);
  await send([2]);
  await pass(500);
  expect((await read('q.replies')).map(({ value }) => value)).toEqual(['{"got":1}', null]);
  const configs = await run(admin.describeConfigs(['q.replies'], { keys: ['retention.ms'] }));
  expect(JSON.stringify(configs)).toContain('3600000');
});

test('the caller hears only of a failure that is final', async () => {
  const { work, ask, dead, pass, run, client } = await open({ attempts: 3 });
  let postponed = 0;
  const handlers = {
    flaky: (job) => (job.attempt < 3 ? fail() : 'at last'),
    broken: fail,
    rejected: (job) => void job.reject('no address'),
    retried: (job) => job.retry({ reason: `busy ${job.attempt}` }),
    slow: hang,
    postponed: (job) => (postponed++ < 4 ? job.postpone({ delayMs: 10 }) : 'now'),
  };
  const told = [];
  const onError = (_, { value }) => told.push(value);
  work((job) => handlers[job.value](job), { timeoutMs: 500, onError });
  expect(await ask('flaky')).toBe('at last');
  expect(await ask('postponed')).toBe('now');
  expect(await ask('broken')).toBe(`${FAILED}Error: boom`);
  expect(await ask('rejected')).toBe(`${FAILED}no address`);
  expect(await ask('retried')).toBe(`${FAILED}busy 3`);
  expect(await ask('slow')).toMatch(/^JOB_FAILED.*not finished within 500 ms/);
  await expect(run(client.requester('q').request({ value: '{' }))).rejects.toThrow(
    'cannot be read',
  );
  await pass(500);
  expect(await dead()).toHaveLength(5);
  expect(told.filter((value) => value === 'broken')).toHaveLength(3);
});

test('a result that cannot be stored fails the job once', async () => {
  const { work, start, counts, pass, run, client } = await open();
  const results = { big: 'x'.repeat(2_000_000), bigint: 1n, fine: 1 };
  const { seen } = work(({ value }) => results[value]);
  const [big, bigint, fine] = await run(Promise.all(Object.keys(results).map((key) => start(key))));
  expect([big, bigint]).toEqual(Array(2).fill(expect.stringMatching(/^JOB_FAILED.*be stored/)));
  expect(fine).toBe(1);
  await pass(1000);
  expect([seen.length, (await counts()).dead]).toEqual([3, 2]);
  const result = { serialize: fail, deserialize: fail };
  const picky = client.requester('q', { value: 'json', result }).request({ value: 'fine' });
  await expect(run(picky)).rejects.toMatchObject({ code: 'SERIALIZATION_FAILED' });
});

test('a job is accepted only when its reply is stored', async () => {
  const { work, send, pass, counts, dead, warnings, cluster } = await open();
  await cluster.addTopic('q.replies');
  const { seen } = work((job) => void job.accept(1));
  await send([0], { headers: headersOf({ 'varve-request-reply-partition': '7' }) });
  await pass(60_000);
  expect([seen, await counts()]).toEqual([['0#1'], { ...IDLE, dead: 1 }]);
  expect(await dead()).toEqual([expect.stringContaining('the result cannot be stored')]);
  expect(warnings()).toContain('a worker cannot store a reply');
});

test('an expired request is skipped, unless it is to run all the same', async () => {
  const { work, ask, pass, counts, warnings } = await open();
  expect(await ask(1, { timeoutMs: 500 })).toMatch(/^REQUEST_TIMED_OUT.*no worker has replied/);
  await ask(2, { timeoutMs: 500, expires: false });
  const { seen } = work();
  await pass(1000);
  expect([seen, await counts()]).toEqual([['2#1'], IDLE]);
  expect(warnings()).toEqual([]);
});

test('a caller whose clock is behind learns why its job is skipped', async () => {
  const { work, start, run, env } = await open();
  work(() => 1);
  const clock = vi.spyOn(env.clock, 'wallMs').mockReturnValue(env.clock.wallMs() - 60_000);
  const told = start(1);
  clock.mockRestore();
  expect(await run(told)).toMatch(/^REQUEST_TIMED_OUT.*set the clocks right/);
});

test('a redriven request runs, although its deadline has passed', async () => {
  const { work, ask, pass, run, admin } = await open({ attempts: 1 });
  const { seen } = work(fail);
  await ask(1, { timeoutMs: 1000 });
  await pass(5000);
  await run(admin.redrive('q'));
  await pass(1000);
  expect(seen).toEqual(['1#1', '1#1']);
});

test('a second queue on the topic neither replies nor skips', async () => {
  const { ask, run, admin, client, pass, read } = await open();
  await run(admin.createQueue('audit', { topics: ['t'] }));
  await ask(1, { timeoutMs: 500 });
  await pass(1000);
  const seen = [];
  void client.queue('audit').run(({ offset }) => seen.push(offset));
  await pass(1000);
  expect(seen).toEqual([0]);
  expect(await ask(2, { timeoutMs: 500 })).toMatch(/^REQUEST_TIMED_OUT/);
  expect(await read('q.replies')).toEqual([]);
});

test('forwarded headers make no request', async () => {
  const { work, ask, send, cluster, run, admin, client, read, pass } = await open();
  await cluster.addTopic('u');
  await run(admin.createQueue('q', { topics: ['t', 'u'] }));
  const producer = client.producer({ value: 'json' });
  const { seen } = work(async ({ value, headers }) => {
    if (value === 'first') await producer.send({ topic: 't', value: 'second', headers });
    return headerText({ headers }, 'own');
  });
  expect(await ask('first', {}, { topic: 't', headers: { own: 'kept' } })).toBe('kept');
  await send(['copy'], { topic: 'u', headers: (await read('t'))[0].headers });
  await pass(1000);
  expect([seen.length, (await read('q.replies')).length]).toEqual([3, 1]);
});

test('wrong headers make a dead letter that names them', async () => {
  const { work, send, pass, dead } = await open();
  const { seen } = work();
  const wrong = { id: '', 'reply-partition': 'events', deadline: 'soon' };
  for (const [name, value] of Object.entries(wrong))
    await send([0], { headers: headersOf({ [`varve-request-${name}`]: value }) });
  await pass(1000);
  expect(seen).toEqual([]);
  expect(await dead()).toEqual(Object.keys(wrong).map((name) => expect.stringContaining(name)));
});

test('any program can reply, and only its first reply counts', async () => {
  const { start, read, pass, run, client } = await open();
  const told = start(1);
  await pass(1000);
  const [job] = await read('t');
  const partition = Number(headerText(job, 'varve-request-reply-partition'));
  const reply = { topic: 'q.replies', partition, key: headerText(job, 'varve-request-id') };
  await run(client.producer().sendBatch(['1', '2'].map((value) => ({ ...reply, value }))));
  expect(await run(told)).toBe(1);
});

test('a loop replies through `accept`, with nothing, or with its exit', async () => {
  const { ask, client } = await open({ attempts: 1 });
  void (async () => {
    for await (const job of client.queue('q', { value: 'json' })) {
      if (job.value === 1) void job.accept('one');
      if (job.value === 3) break;
    }
  })();
  expect([await ask(1), await ask(2), await ask(3)]).toEqual([
    'one',
    null,
    `${FAILED}the loop was left during the job`,
  ]);
});

test('a request outlasts the `close` of a worker', async () => {
  const { work, start, run, pass, sleep, newClient } = await open({ attempts: 1 });
  const other = await newClient();
  work(({ value }) => (value === 'long' ? hang() : sleep(2000).then(() => 'first')), {}, other);
  const told = Promise.all([start('short'), start('long')]);
  await pass(1000);
  await run(other.close());
  work(() => 'second');
  expect(await run(told)).toEqual(['first', 'second']);
});

test('`close` of a caller waits for results, but not for ever', async () => {
  const { work, start, ask, run, sleep, requester } = await open();
  work(({ value }) => (value === 'long' ? hang() : sleep(2000).then(() => 'done')));
  const told = Promise.all([start('short'), start('long')]);
  await run(requester.close());
  expect([...(await told), await ask(1)]).toEqual([
    'done',
    ...Array(2).fill(expect.stringMatching(/^CLOSED/)),
  ]);
});

test('a caller goes on after a long rest, and after its reply topic was deleted', async () => {
  const { work, ask, start, run, pass, admin } = await open();
  work(({ value }) => (value === 'long' ? hang() : value));
  await ask(1);
  await pass(70_000);
  expect(await ask(2)).toBe(2);
  const told = start('long');
  await pass(500);
  await run(admin.deleteTopic('q.replies'));
  expect(await run(told)).toMatch(/^UNKNOWN_TOPIC_OR_PARTITION.*q\.replies/);
  expect(await ask(3)).toBe(3);
});

test('what would only time out is refused', async () => {
  const { ask, run, client, admin } = await open();
  expect(await ask(1, {}, { topic: 'u' })).toContain('queue q reads t, not u');
  expect(await ask(1, { timeout: 1 })).toMatch(/^INVALID_ARGUMENT/);
  const lost = client.requester('typo').request({ value: '' });
  await expect(run(lost)).rejects.toMatchObject({ code: 'UNKNOWN_QUEUE' });
  expect(JSON.stringify(await run(admin.listTopics()))).not.toContain('replies');
});

test.each([
  ['throws', fail, 'Error: boom'],
  ['takes too long', hang, 'not finished within 200 ms'],
])('a timeout names the error of a handler that %s', async (_, handler, text) => {
  const { work, requester, run, read } = await open({
    backoff: { firstMs: 10_000 },
  });
  work(handler, { timeoutMs: 200 });
  await expect(run(requester.request({ value: 1 }, { timeoutMs: 3_000 }))).rejects.toMatchObject({
    code: 'REQUEST_TIMED_OUT',
    message: expect.stringContaining(text),
    cause: { code: 'JOB_FAILED' },
  });
  // A caller takes any record under its id for the reply.
  const id = headerText((await read('t'))[0], 'varve-request-id');
  expect((await read('q.replies')).map(({ key }) => `${Buffer.from(key)}`)).toEqual([
    `attempt:${id}`,
  ]);
});

test('an expired request does not count as accepted', async () => {
  const { work, ask, pass, cluster } = await open();
  const metrics = new PrometheusMetrics({ processMetrics: false });
  cluster.servers.metricsOf = () => metrics;
  await cluster.killNode(1);
  await cluster.startNode(1);
  await ask(1, { timeoutMs: 10_000 });
  work();
  await pass(2_000);
  const text = await metrics.expose();
  expect(text).toContain('{queue="q",outcome="expired"} 1');
  expect(text).toContain('{queue="q",outcome="accepted"} 0');
});

test('a caller may use its objects again as soon as `request` has returned', async () => {
  const { work, run, requester } = await open();
  work((job) => [job.value.to, headerText(job, 'n')]);
  const job = { value: { to: '' }, headers: { n: Buffer.alloc(1) } };
  const replies = ['a', 'b'].map((to) => {
    job.value.to = to;
    job.headers.n.write(to);
    return requester.request(job);
  });
  expect(await run(Promise.all(replies))).toEqual([
    ['a', 'a'],
    ['b', 'b'],
  ]);
});
