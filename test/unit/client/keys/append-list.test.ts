import { expect, test, vi } from 'vitest';
import { keyMethods } from '../../../../src/base/rpc/api/key-service.ts';
import { openStream } from '../../../../src/base/rpc/method.ts';
import { channelsOf } from '../../../../src/client/client.ts';
import { KeyTables } from '../../../../src/core/log/derived/keys/key-tables.ts';
import { AppendLink } from '../../../../src/features/event-stores/broker/append-link.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { numbers } from '../../../support/numbered-values.ts';

const TEXT = { key: 'string', value: 'string' } as const;
const PROMISED = { serialize: async (text) => Buffer.from(text), deserialize: String };

/** Each makes the topic `t`, and a function that writes a value to one key. */
const writers = {
  async 'sends with ids'(client) {
    await client.admin().createTopic({ name: 't', configs: { 'deduplication.window.ms': '1h' } });
    const producer = client.producer(TEXT);
    return (value) =>
      producer.send({ topic: 't', key: 'k', value, deduplicationId: value.slice(0, 9) });
  },
  async appends(client, options = TEXT) {
    await client.admin().createEventStore('t');
    const store = client.eventStore('t', options);
    return (value) => store.append('k', [value], { expected: 'any' });
  },
  'appends with an asynchronous serializer': (client) =>
    writers.appends(client, { value: PROMISED }),
  async puts(client) {
    await client.admin().createTable('t');
    const table = client.table('t', TEXT);
    return (value) => table.put('k', value);
  },
};

async function open(kind: string) {
  const world = await clientWorld({ settings: { 'num.partitions': '1' } });
  const write = await world.run(writers[kind](world.client));
  return {
    ...world,
    write,
    writeAll: (values) => world.run(Promise.all(values.map((value) => write(value)))),
  };
}

const kinds = Object.keys(writers);

test.for(kinds)('%s of one key share their round trips', async (kind) => {
  const { wire, writeAll, cluster } = await open(kind);
  const onAppend = vi.fn(() => 'answer');
  wire.onAppend = onAppend;
  const written = await writeAll(numbers(0, 500));
  expect(onAppend.mock.calls.length).toBeLessThan(5);
  expect(written.map(({ offset }) => `${offset}`)).toEqual(numbers(0, 500));
  expect(await cluster.values('t')).toEqual(numbers(0, 500));
});

test.for(kinds)(
  '%s keep their order through slow look-ups, lost responses and a refusal',
  async (kind) => {
    const { wire, write, run, env, cluster } = await open(kind);
    const { lookUp } = KeyTables.prototype;
    let delayMs = 0;
    using _atHand = vi.spyOn(KeyTables.prototype, 'newestAtHand').mockReturnValue(undefined);
    using _slow = vi
      .spyOn(KeyTables.prototype, 'lookUp')
      .mockImplementation(async function (hashes) {
        delayMs = (delayMs + 7) % 10;
        await new Promise((resolve) => env.timers.after(delayMs, resolve));
        return await lookUp.call(this, hashes);
      });
    let requests = 0;
    wire.onAppend = () => ([3, 6].includes(++requests) ? 'drop after' : 'answer');
    const values = numbers(0, 60).with(10, 'x'.repeat(1_100_000));
    const outcomes = await run(Promise.allSettled(values.map((value) => write(value))));
    expect(outcomes.flatMap(({ reason }, at) => (reason ? [at] : []))).toEqual([10]);
    expect(await cluster.values('t')).toEqual(values.toSpliced(10, 1));
  },
);

test('a write with a condition, and a deletion, wait for the list and hold back later ones', async () => {
  const { client, run, cluster, wire } = await open('puts');
  const table = client.table('t', TEXT);
  let requests = 0;
  wire.onAppend = () => (++requests === 2 ? 'drop before' : 'answer');
  await run(
    Promise.all([
      ...['a', 'b', 'c'].map((value) => table.put('k', value)),
      table.put('k', 'd', { expected: 2 }),
      ...['e', 'f'].map((value) => table.put('k', value)),
      table.delete('k'),
      table.put('k', 'g'),
    ]),
  );
  expect(await cluster.values('t')).toEqual([...'abcdef', null, 'g']);
});

test('a listed append that runs out of time says whether it may be stored', async () => {
  const { client, run, pass, wire } = await open('puts');
  const table = client.table('t', TEXT);
  let requests = 0;
  wire.onAppend = () => (++requests === 1 ? 'answer' : 'ignore');
  const put = (value: string, timeoutMs: number) =>
    table.put('k', value, { timeoutMs }).catch(({ code }) => code);
  const [first, second] = [put('a', 500), put('b', 2_000)];
  await run(first);
  await pass(10);
  expect(await run(Promise.all([second, put('c', 500)]))).toEqual([
    'OUTCOME_UNKNOWN',
    'DELIVERY_TIMEOUT',
  ]);
});

test.for(['puts', 'sends with ids'])(
  '%s that have timed out at a slow broker are not overtaken',
  async (kind) => {
    const { client, run, pass, env, cluster, writeAll } = await open(kind);
    await writeAll(['first']);
    const { lookUp } = KeyTables.prototype;
    using _atHand = vi.spyOn(KeyTables.prototype, 'newestAtHand').mockReturnValue(undefined);
    using _slow = vi
      .spyOn(KeyTables.prototype, 'lookUp')
      .mockImplementation(async function (hashes) {
        await new Promise((resolve) => env.timers.after(10, resolve));
        return await lookUp.call(this, hashes);
      });
    const [table, producer] = [
      client.table('t', TEXT),
      client.producer({ ...TEXT, deliveryTimeoutMs: 1_000, requestTimeoutMs: 500 }),
    ];
    const write = (value, more) =>
      kind === 'puts'
        ? table.put('k', value, { timeoutMs: 1_000, ...more })
        : producer.send({ topic: 't', key: 'k', value, deduplicationId: value, ...more });
    await run(Promise.allSettled(numbers(0, 150).map((value) => write(value))));
    await run(
      write('last', kind === 'puts' ? { expected: 'any' } : { deduplicationId: undefined }),
    );
    await pass(5_000);
    expect(await cluster.values('t')).toEqual(['first', ...numbers(0, 150), 'last']);
  },
);

test('a broker fails the appends after one that it has not stored, and refuses a wrong `after`', async () => {
  const { client, run, cluster, writeAll } = await open('appends');
  await writeAll(['first']);
  const append = (correlationId: number, more = {}) => ({
    correlationId,
    topic: 't',
    topicId: '',
    partition: 0,
    id: '',
    records: [
      {
        key: Buffer.from('k'),
        value: Buffer.from(`${correlationId}`),
        headers: [],
        offset: 0,
        timestampMs: 0,
      },
    ],
    conditions: [],
    timeoutMs: 0,
    ...more,
  });
  const appends = [
    append(0),
    append(1, { after: 0, conditions: [{ key: Buffer.from('k'), version: 7 }] }),
    append(2, { after: 1 }),
    append(3, { after: 2 }),
    append(4, { after: 5 }),
    append(5, { after: 0, partition: 1 }),
    append(6, { after: 6 }),
    append(7, { after: 0, conditions: [{ key: Buffer.from('k'), version: 1 }] }),
  ];
  const names = [];
  const closed = Promise.withResolvers();
  const stream = openStream(channelsOf(client).channelOf(1), keyMethods.append, {
    onMessage(response) {
      for (const { correlationId, error } of response.appends) names[correlationId] = error?.name;
    },
    onDrain() {},
    onEnd() {},
    onClose: closed.resolve,
  });
  stream.send({ appends });
  stream.end();
  await run(closed.promise);
  expect(names).toEqual([
    undefined,
    'VERSION_CONFLICT',
    ...Array(2).fill('OPERATION_NOT_ATTEMPTED'),
    ...Array(3).fill('INVALID_REQUEST'),
    undefined,
  ]);
  expect(await cluster.values('t')).toEqual(['first', '0', '7']);
});

test('an append is not written under another leadership than one before it, also past a duplicate', async () => {
  const first = new AppendLink();
  const duplicate = new AppendLink(first);
  const third = new AppendLink(duplicate);
  const leader = {};
  first.check(leader);
  first.end(true);
  await duplicate.begin();
  duplicate.end(true);
  await third.begin();
  expect(() => third.check({})).toThrow('not tried');
  third.check(leader);
});
