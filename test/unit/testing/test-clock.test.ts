import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { NodeTimers } from '../../../src/base/env/node-timers.ts';
import { afterOrSkip, unskippedMs } from '../../../src/base/env/test-time.ts';
import { grpcLibrary } from '../../../src/base/rpc/grpc/grpc-library.ts';
import { GrpcTransport } from '../../../src/base/rpc/grpc/grpc-transport.ts';
import { RpcCode } from '../../../src/base/rpc/transport.ts';
import type { Client } from '../../../src/client/main.ts';
import { startBroker, startCluster } from '../../../src/testing/main.ts';
import { TestClock } from '../../../src/testing/test-clock.ts';
import { waitUntil } from '../../../src/testing/wait-until.ts';
import { connectOptions } from '../base/rpc/transport-world.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const topic = 'mail';
const options = { topics: { mail: 1 }, settings: { 'offsets.topic.num.partitions': '1' } };

afterEach(() => void vi.useRealTimers());

/** Unlike `expect.poll`, it leaves fake timers alone. */
const until = (isDone: () => boolean) =>
  waitUntil('not done', 20_000, () => (isDone() ? undefined : `${isDone}`));

async function valuesOf(client: Client, name = topic) {
  await using consumer = client.consumer({
    topics: [name],
    from: 'earliest',
    until: 'end',
    value: 'string',
  });
  return await Array.fromAsync(consumer, ({ value }) => value);
}

test('a skip delivers what is due, with one tick of each schedule', async () => {
  await using broker = await startBroker(options);
  await using client = await broker.connect();
  const producer = client.producer({ value: 'string' });
  await producer.schedule({ topic, value: 'delay', delayMs: 3 * DAY });
  await producer.schedule({ topic, value: 'at', at: broker.now() + 5 * DAY });
  await broker.skip(3 * DAY - HOUR);
  expect(await valuesOf(client)).toEqual([]);
  await broker.skip(HOUR);
  expect(await valuesOf(client)).toEqual(['delay']);
  // Retention takes the old record, but not the one that was due long ago.
  await broker.skip(30 * DAY);
  expect((await valuesOf(client)).at(-1)).toBe('at');
  await client.admin().createTopic({ name: 'ticks', partitionCount: 1 });
  const hour = (new Date(broker.now()).getUTCHours() + 12) % 24;
  await producer.schedule({ topic: 'ticks', id: 'daily', value: 'tick', cron: `0 ${hour} * * *` });
  await Promise.all([broker.skip(3 * DAY), broker.skip(DAY)]);
  expect(await valuesOf(client, 'ticks')).toEqual(['tick', 'tick']);
});

test('a skip waits for retention and compaction, and later records have the new time', async () => {
  const configs = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': `${DAY}` };
  await using broker = await startBroker({
    topics: { mail: 1, prices: { partitionCount: 1, configs } },
  });
  await using client = await broker.connect();
  const producer = client.producer({ key: 'string', value: 'string' });
  await producer.send({ topic, value: 'old' });
  for (const value of ['1', '2']) await producer.send({ topic: 'prices', key: 'k', value });
  await broker.skip(8 * DAY);
  expect(await valuesOf(client, 'prices')).toEqual(['2']);
  expect(await valuesOf(client)).toEqual([]);
  await producer.send({ topic, value: 'new' });
  await broker.skip(DAY);
  expect(await valuesOf(client)).toEqual(['new']);
});

test('a skip purges deleted topics, expires offsets and ids, and removes erased events', async () => {
  const hooks = {
    partitionCount: 1,
    configs: { 'deduplication.window.ms': '1d', 'retention.ms': '-1' },
  };
  const settings = { ...options.settings, 'offsets.retention.minutes': '60' };
  await using broker = await startBroker({ settings, topics: { mail: 1, hooks } });
  await using client = await broker.connect();
  const [admin, producer] = [client.admin(), client.producer()];
  const hook = { topic: 'hooks', key: 'k', value: 'v', deduplicationId: 'id' };
  await producer.sendBatch([hook, { topic, value: 'v' }]);
  await admin.deleteTopic(topic);
  const member = client.consumer({ group: 'g', topics: ['hooks'], commitIntervalMs: 10 });
  void member.run(() => {});
  await broker.caughtUp('g');
  await member.close();
  await admin.createEventStore('s', { partitionCount: 1 });
  await client.eventStore('s').append('k', ['secret'], { expected: 'none' });
  await client.eventStore('s').erase('k');
  const remembered = async () => ({
    topics: (await admin.listDeletedTopics()).length,
    groups: (await admin.listGroups()).groups.length,
    id: (await producer.send(hook)).duplicate,
  });
  await broker.skip(60_000);
  expect(await remembered()).toEqual({ topics: 1, groups: 1, id: true });
  expect(await valuesOf(client, 's')).toEqual(['secret', null]);
  await broker.skip(60 * DAY);
  expect(await remembered()).toEqual({ topics: 0, groups: 0, id: false });
  await expect.poll(() => valuesOf(client, 's'), { timeout: 10_000 }).toEqual([null]);
});

test('a request that waits for a worker outlasts a skip', async () => {
  await using broker = await startBroker(options);
  await using client = await broker.connect();
  await client.admin().createQueue('q', { topics: [topic] });
  await client.admin().createTopic({ name: 'q.replies', partitionCount: 1 });
  const reply = client.requester('q').request({ value: 'ping' });
  await expect.poll(() => valuesOf(client), { timeout: 10_000 }).toEqual(['ping']);
  await broker.skip(8 * DAY);
  void client.queue('q').run(() => 'pong');
  expect(await reply).toBe('pong');
});

test('a job that fails just before a skip is retried by it', async () => {
  await using broker = await startBroker(options);
  await using client = await broker.connect();
  await client
    .admin()
    .createQueue('q', { topics: [topic], backoff: { firstMs: HOUR, maxMs: HOUR } });
  const skipped = Promise.withResolvers<void>();
  const attempts: number[] = [];
  void client.queue('q').run({ onError() {} }, ({ attempt }) => {
    attempts.push(attempt);
    if (attempt > 1) return;
    skipped.resolve(broker.skip(2 * HOUR));
    throw new Error('busy');
  });
  await client.producer().send({ topic, value: null });
  await skipped.promise;
  await broker.caughtUp('q');
  expect(attempts).toEqual([1, 2]);
});

const hourly = { rate: { jobs: 1, perMs: HOUR } };

test.for([
  ['a queue', hourly, startBroker],
  ['a key', { perKey: hourly }, startBroker],
  ['a queue in a cluster', hourly, startCluster],
] as const)('the rate of %s follows only a skip with `rates`', async ([, limits, start]) => {
  await using broker = await start(options);
  await using client = await broker.connect();
  await client.admin().createQueue('q', { topics: [topic], ...limits });
  let started = 0;
  void client.queue('q').run(() => void started++);
  for (let n = 0; n < 3; n++) await client.producer().send({ topic, key: 'ann', value: null });
  await until(() => started === 1);
  await broker.skip(DAY);
  await broker.skip(HOUR / 2, { rates: true });
  // Nothing tells that a job will not start.
  await sleep(200);
  expect(started).toBe(1);
  await broker.skip(HOUR / 2, { rates: true });
  await until(() => started === 2);
  await broker.skip(HOUR, { rates: true });
  await broker.caughtUp('q');
  expect(started).toBe(3);
});

test('a skip refuses options that it does not know', async () => {
  await expect(new TestClock().skip(1, { rate: true } as never)).rejects.toThrow('has no `rate`');
  await expect(new TestClock().skip(1, { rates: 1 } as never)).rejects.toThrow('true or false');
});

test('a running job, a group member, a login and an open transaction survive a skip', async () => {
  await using broker = await startBroker({
    ...options,
    topics: { mail: 1, paid: 1 },
    users: { ann: 'a long password' },
  });
  await using client = await broker.connect({ auth: broker.adminAuth });
  await client.admin().createQueue('q', { topics: [topic] });
  const finish = Promise.withResolvers<void>();
  const attempts: number[] = [];
  void client.queue('q').run(({ attempt }) => {
    attempts.push(attempt);
    return finish.promise;
  });
  void client.consumer({ group: 'g', topics: [topic], commitIntervalMs: 10 }).run(() => {});
  await client.producer().send({ topic, value: null });
  await broker.caughtUp('g');
  await until(() => attempts.length > 0);
  const { members } = await client.admin().describeGroup('g');
  await client.producer({ transactionalId: 't', value: 'string' }).transaction(async (tx) => {
    await tx.send({ topic: 'paid', value: 'before' });
    await broker.skip(8 * DAY);
    await tx.send({ topic: 'paid', value: 'after' });
    await tx.send({ topic, value: 'another partition' });
  });
  finish.resolve();
  expect(await valuesOf(client, 'paid')).toEqual(['before', 'after']);
  await until(() => attempts.length > 1);
  await broker.caughtUp('q');
  expect(attempts).toEqual([1, 1]);
  expect((await client.admin().describeGroup('g')).members).toEqual(members);
});

test.each([0, Date.now()].map((now, at) => [at === 0 ? '1970' : 'the present', now] as const))(
  'retries and delays come while Date is frozen in %s, and when it is advanced',
  async (_, now) => {
    await using broker = await startBroker(options);
    await using client = await broker.connect();
    await client.admin().createQueue('q', { topics: [topic], backoff: { firstMs: 50 } });
    const done: unknown[] = [];
    void client.queue('q', { value: 'string' }).run({ onError() {} }, ({ value, attempt }) => {
      if (attempt === 1) throw new Error('busy');
      done.push(value);
    });
    vi.useFakeTimers({ now });
    const producer = client.producer({ value: 'string' });
    await producer.schedule({ topic, value: 'late', delayMs: 3 * DAY });
    await producer.schedule({ topic, value: 'soon', delayMs: 50 });
    await until(() => done.length > 0);
    expect(done).toEqual(['soon']);
    vi.advanceTimersByTime(3 * DAY);
    await until(() => done.includes('late'));
    await broker.skip(DAY);
    expect(broker.now()).toBe(now + 4 * DAY);
  },
);

test('nodes that were down or isolated during a skip have the skipped time', async () => {
  await using cluster = await startCluster(options);
  await using client = await cluster.connect();
  const producer = client.producer({ value: 'string' });
  for (const days of [1, 2])
    await producer.schedule({ topic, value: `${days}`, delayMs: days * DAY });
  await cluster.isolate(await cluster.leaderOf('__scheduled', 0));
  await cluster.skip(DAY);
  await cluster.heal();
  expect(await valuesOf(client)).toEqual(['1']);
  await Promise.all([1, 2, 3].map((id) => cluster.kill(id)));
  await cluster.skip(DAY - HOUR);
  await Promise.all([1, 2, 3].map((id) => cluster.restart(id)));
  await cluster.skip(HOUR);
  expect(await valuesOf(client)).toEqual(['1', '2']);
}, 60_000);

test('a check that runs during a skip is repeated with the new time', async () => {
  const time = new TestClock({ wallMs: () => 5, monotonicMs: () => 0 });
  const env = { clock: time.join(), timers: new NodeTimers({ keepProcess: false }) };
  const seen: number[] = [];
  afterOrSkip(env, HOUR, () => seen.push(-1)).cancel();
  afterOrSkip(env, 0, async () => {
    seen.push(time.now());
    await until(() => time.skippedMs > 0);
    afterOrSkip(env, HOUR, () => seen.push(time.now()));
  });
  await until(() => seen.length > 0);
  await time.skip(DAY);
  expect(seen).toEqual([5, DAY + 5]);
  expect(unskippedMs(env.clock)).toBe(5);
});

test('due times count a frozen Date, its jumps and its ticks once, and return to a real Date', () => {
  let [dateMs, realMs] = [0, 0];
  const time = new TestClock({ wallMs: () => dateMs, monotonicMs: () => realMs });
  const pass = (date: number, real: number) => {
    dateMs += date;
    realMs += real;
    return time.runningMs();
  };
  vi.useFakeTimers();
  expect([pass(0, 0), pass(0, 5_000), pass(DAY, 0), pass(0, 10), pass(20, 10)]).toEqual([
    0,
    5_000,
    DAY + 5_000,
    DAY + 5_010,
    DAY + 5_020,
  ]);
  vi.useRealTimers();
  expect(pass(1, 1)).toBe(dateMs);
});

test('a call times out after a skip, also with the ordinary grpc-js that a bundle uses', async () => {
  const time = new TestClock();
  await time.skip(DAY);
  const env = { clock: time.join(), timers: new NodeTimers({ keepProcess: false }) };
  const silent = createServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  // The copy of grpc-js for tests has a clock of its own, which this replaces.
  const own = grpcLibrary().clock!;
  const { wallMs } = own;
  Object.assign(own, env.clock);
  const channel = new GrpcTransport({ onUnexpectedError() {} }, env).connect(
    address,
    connectOptions,
  );
  onTestFinished(async () => {
    Object.assign(own, { wallMs, test: undefined });
    await channel.close();
    silent.close();
  });
  await expect(channel.unary('/a/b', new Uint8Array(0), { timeoutMs: 50 })).rejects.toMatchObject({
    status: { code: RpcCode.DEADLINE_EXCEEDED },
  });
});

test('a wrong duration and a closed broker are errors', async () => {
  const broker = await startBroker();
  for (const ms of [-1, Number.NaN, '3d' as never])
    await expect(broker.skip(ms)).rejects.toThrow('milliseconds of `skip`');
  await expect(broker.skip(Date.now())).rejects.toThrow('subtract `now()`');
  await broker.close();
  await expect(broker.skip(1)).rejects.toThrow('closed');
});
