import { expect, test } from 'vitest';
import { partitionForKey } from '../../../../src/client/main.ts';
import { lostResponse, named, scheduleWorld } from '../../../support/schedule-world.ts';

const DAY_MS = 86_400_000;

test('a record arrives after its delay or at its time, and not before', async () => {
  const { producer, cluster, run, pass, env } = await scheduleWorld();
  const startMs = env.clock.wallMs();
  const first = await run(producer.schedule({ topic: 't', value: 'delay', delayMs: 3_000 }));
  const second = await run(
    producer.schedule({ topic: 't', value: 'date', at: new Date(startMs + 5_000) }),
  );
  await run(producer.schedule({ topic: 't', value: 'past', at: 0 }));
  expect(first).toEqual({ topic: 't', id: expect.any(String) });
  expect(second.id).not.toBe(first.id);
  await pass(2_800);
  expect(await cluster.values('t')).toEqual(['past']);
  await pass(2_400);
  const records = await cluster.records('t');
  expect(records.map(({ value }) => value)).toEqual(['past', 'delay', 'date']);
  expect(records.map(({ timestampMs }) => Math.round((timestampMs - startMs) / 1000))).toEqual([
    0, 3, 5,
  ]);
});

test('calls for one id keep their order without being awaited, and ids belong to their topic', async () => {
  const { producer, cluster, run, pass } = await scheduleWorld();
  await cluster.addTopic('u');
  const later = (id: string, value: string, topic = 't') =>
    producer.schedule({ topic, id, value, delayMs: 500 });
  const calls: Promise<unknown>[] = [
    later('a', 'replaced'),
    later('b', 'cancelled'),
    later('b', 'other topic', 'u'),
  ];
  await pass(0.01);
  calls.push(later('a', 'new'), producer.cancel({ topic: 't', id: 'b' }));
  calls.push(producer.cancel({ topic: 't', id: 'c' }), later('c', 'after its cancel'));
  await run(Promise.all(calls));
  await pass(1_000);
  expect(await cluster.values('t')).toEqual(['new', 'after its cancel']);
  expect(await cluster.values('u')).toEqual(['other topic']);
});

test('key, value, headers, partition and partitioner mean what they mean in send', async () => {
  const { client, run, pass } = await scheduleWorld({ partitions: 5 });
  const own = client.producer({ key: 'string', value: 'json' });
  const custom = client.producer({ partitioner: (_topic, _key, count) => count - 1 });
  const headers = [
    { key: 'h', value: 'é' },
    { key: 'h', value: null },
  ];
  const bytes = Buffer.from('3');
  const calls = [
    own.schedule({ topic: 't', key: 'k', value: { n: 1 }, headers, delayMs: 1 }),
    own.schedule({ topic: 't', key: '', value: null, partition: 2, delayMs: 1 }),
    custom.schedule({ topic: 't', value: bytes, delayMs: 1 }),
  ];
  bytes.fill(0);
  await run(Promise.all(calls));
  await pass(100);
  const options = {
    topics: ['t'],
    from: 'earliest',
    until: 'end',
    key: 'string',
    value: 'json',
  } as const;
  const records = await run(Array.fromAsync(client.consumer(options)));
  const byKey = (key) => records.find((record) => record.key === key)!;
  expect(byKey('k')).toMatchObject({ partition: partitionForKey('k', 5), value: { n: 1 } });
  expect(
    byKey('k').headers.map(({ key, value }) => [key, value && Buffer.from(value).toString()]),
  ).toEqual([
    ['h', 'é'],
    ['h', null],
  ]);
  expect(byKey('')).toMatchObject({ partition: 2, value: null });
  expect(byKey(null)).toMatchObject({ partition: 4, value: 3 });
  await run(own.schedule({ ...byKey('k'), delayMs: 1 }));
});

test('a call whose answer is lost until its record has arrived delivers it once', async () => {
  const { wire, schedule, cluster, pass, env } = await scheduleWorld();
  let losses = 1;
  wire.aroundCall = async (_, send) => {
    const response = await send();
    if (losses-- <= 0) return response;
    await new Promise((resolve) => env.timers.after(500, resolve));
    throw lostResponse();
  };
  await schedule(['a'], { delayMs: 1 });
  await pass(500);
  expect(await cluster.values('t')).toEqual(['a']);
});

test('an attempt that arrives after the cancellation does not bring the record back', async () => {
  const { wire, schedule, producer, cluster, run, pass, failure } = await scheduleWorld();
  let late: (() => Promise<unknown>) | undefined;
  wire.aroundCall = (_, send) => {
    if (late !== undefined) return send();
    late = send;
    return Promise.reject(lostResponse());
  };
  await schedule(['a'], { delayMs: 1_000 });
  await run(producer.cancel({ topic: 't', id: 'a' }));
  await failure(late!());
  await pass(2_000);
  expect(await cluster.values('t')).toEqual([]);
});

test('a refused record fails alone, with the reason', async () => {
  const { admin, producer, cluster, run, pass, env } = await scheduleWorld({
    settings: { 'offsets.topic.num.partitions': '3' },
  });
  const configs = { 'cleanup.policy': 'compact', 'max.message.bytes': '1000' };
  await run(admin.createTopic({ name: 'small', configs }));
  await run(admin.createTopic({ name: 'events', configs: { 'key.index': 'events' } }));
  const good = { topic: 'small', key: 'k', value: 'v', delayMs: 1 };
  const changes = [
    { key: null },
    { value: 'x'.repeat(1000) },
    { delayMs: undefined, at: env.clock.wallMs() + 367 * DAY_MS },
    { partition: 1 },
    { topic: 'events' },
    { topic: '__scheduled' },
    { topic: 'missing' },
    ...named('', 9).map((key) => ({ key })),
  ];
  const outcomes = await run(
    Promise.allSettled(changes.map((change) => producer.schedule({ ...good, ...change } as never))),
  );
  expect(
    outcomes.flatMap(({ reason }) => (reason ? `${reason.code} ${reason.message}` : [])),
  ).toEqual([
    expect.stringMatching(/^INVALID_RECORD .*no key; small is compacted/),
    expect.stringMatching(/^MESSAGE_TOO_LARGE .*max.message.bytes of small/),
    expect.stringMatching(/^INVALID_TIMESTAMP .*366 days/),
    'INVALID_ARGUMENT topic small has partitions 0 to 0, not 1',
    expect.stringMatching(/^INVALID_TOPIC_EXCEPTION .*events has key.index=events/),
    expect.stringMatching(/^INVALID_TOPIC_EXCEPTION .*only their coordinators/),
    expect.stringMatching(/^UNKNOWN_TOPIC_OR_PARTITION .*missing/),
  ]);
  await pass(100);
  expect((await cluster.records('small')).map(({ key }) => key).sort()).toEqual(named('', 9));
});

test.each([
  [{}, 'either `delayMs` or `at`'],
  [{ delayMs: 1, at: 1 }, 'either `delayMs` or `at`'],
  [{ delayMs: -1 }, 'delayMs must be milliseconds'],
  [{ delayMs: 367 * DAY_MS }, '366 days'],
  [{ at: new Date(Number.NaN) }, '`at` must be'],
  [{ at: null }, '`at` must be'],
  [{ delayMs: 1, id: '' }, '1 to 256 bytes'],
  [{ delayMs: 1, id: 'é'.repeat(129) }, '1 to 256 bytes'],
  [{ delayMs: 1, id: 17 }, 'must be a text'],
  [{ delayMs: 1, timestampMs: 5 }, 'has no `timestampMs`'],
  [{ delay: 1 }, 'has no `delay`'],
])('%o is refused at once', async (more, message) => {
  const { producer, failure } = await scheduleWorld();
  const error = await failure(producer.schedule({ topic: 't', value: 'v', ...more } as never));
  expect(error).toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining(message),
  });
});

test('close waits for scheduled records, and later calls fail', async () => {
  const { producer, cluster, run, pass, failure } = await scheduleWorld();
  for (const value of named('v', 9_000)) void producer.schedule({ topic: 't', value, delayMs: 1 });
  await run(producer.close());
  await pass(500);
  expect(await cluster.values('t')).toHaveLength(9_000);
  expect((await failure(producer.cancel({ topic: 't', id: 'a' }))).code).toBe('CLOSED');
});

test('without an answer in time, the error says whether the record may be stored', async () => {
  const { client, wire, pass, failure } = await scheduleWorld();
  const producer = client.producer({ value: 'string', deliveryTimeoutMs: 2_000 });
  const schedule = () =>
    failure(producer.schedule({ topic: 't', id: 'a', value: 'v', delayMs: 1 }));
  wire.aroundCall = () => Promise.reject(lostResponse());
  expect((await schedule()).code).toBe('DELIVERY_TIMEOUT');
  wire.aroundCall = (method, send) =>
    method === 'Schedule' ? Promise.reject(lostResponse()) : send();
  await pass(1_000);
  expect(await schedule()).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringContaining('"a" for t'),
  });
});

test('a call that is aborted before it is sent schedules nothing', async () => {
  const { producer, cluster, pass, failure } = await scheduleWorld();
  const abort = new AbortController();
  const call = producer.schedule({ topic: 't', value: 'v', delayMs: 1 }, { signal: abort.signal });
  abort.abort(new Error('enough'));
  expect((await failure(call)).message).toBe('enough');
  await pass(200);
  expect(await cluster.values('t')).toEqual([]);
});
