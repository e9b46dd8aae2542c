import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { MessageMemory } from '../../../../src/base/rpc/message-memory.ts';
import { json } from '../../../../src/client/serializer.ts';
import { YoungBallast } from '../../../../src/client/young-ballast.ts';
import { startBroker } from '../../../../src/testing/main.ts';
import { TemporaryFolder } from '../../../support/processes.ts';
import { groupWorld, numbers, ways } from '../group/group-world.ts';

/** Readers over real sockets, as only messages that arrive there are freed. */

const COUNT = 120;
const UNREADABLE = 50;
const tlsFile = (name) => fileURLToPath(new URL(`../../../fixtures/tls/${name}`, import.meta.url));
const noise = (n) => createHash('shake256', { outputLength: 6000 }).update(`${n}`).digest('hex');
const textOf = (n) => (n === UNREADABLE ? noise(n) : `"${noise(n)}"`);
const shown = ({ key, value, headers }) =>
  `${key} ${headers[0].value} ${headers[1].value} ${value}`;
const all = (textAt = textOf) => numbers(0, COUNT).map((n) => `k${n} null h${n} ${textAt(n)}`);
const inOrder = (records) => records.toSorted((a, b) => a.timestampMs - b.timestampMs);

/** Counts the messages that are freed from now on. */
function watchFreed() {
  const allocate = vi.spyOn(MessageMemory, 'allocate');
  onTestFinished(() => allocate.mockRestore());
  return () => allocate.mock.results.filter(({ value }) => value.buffer.detached).length;
}

describe.each([
  { name: 'plain', partitionCount: 1 },
  { name: 'with TLS', partitionCount: 1, hasTls: true },
  { name: 'in many partitions', partitionCount: 4 },
  { name: 'compressed', partitionCount: 1, compression: 'lz4' },
])('$name', ({ partitionCount, hasTls, compression = 'none' }) => {
  let broker;
  let client;
  let groups = 0;
  const folder = hasTls ? new TemporaryFolder() : undefined;

  beforeAll(async () => {
    const settings = hasTls
      ? { 'grpc.tls.cert.file': tlsFile('server.crt'), 'grpc.tls.key.file': tlsFile('server.key') }
      : {};
    // A broker in memory would not find the certificate.
    broker = await startBroker({
      ...(hasTls && { dataDir: folder.path }),
      settings: { 'offsets.topic.num.partitions': 1, ...settings },
    });
    client = await broker.connect(hasTls ? { tls: { ca: readFileSync(tlsFile('ca.crt')) } } : {});
    await client.admin().createTopic({ name: 't', partitionCount });
    await using producer = client.producer({ compression });
    const nowMs = Date.now();
    for (let from = 0; from < COUNT; from += 12)
      await producer.sendBatch(
        numbers(from, from + 12).map((n) => ({
          topic: 't',
          key: `k${n}`,
          value: textOf(n),
          headers: { none: null, some: `h${n}` },
          timestampMs: nowMs + n,
        })),
      );
  });
  afterAll(async () => {
    await broker.close();
    folder?.[Symbol.dispose]();
  });

  const asMember = (way) => async (options, work) => {
    await using member = client.consumer({ group: `g${groups++}`, topics: ['t'], ...options });
    let left = options.onUnreadable === undefined ? COUNT : COUNT - 1;
    await way(member, async (record) => {
      await work(record);
      if (--left === 0) member.stop();
    });
  };
  const loops = [
    ...ways.map(([name, way]) => [`${name} of a group`, asMember(way)]),
    [
      'handlers side by side',
      asMember((member, work) => member.run({ concurrency: 16, order: 'none' }, work)),
    ],
    [
      'a consumer',
      async (options, work) => {
        await using consumer = client.consumer({ topics: ['t'], until: 'end', ...options });
        for await (const record of consumer) await work(record);
      },
    ],
    [
      'a replay',
      async (options, work) => {
        await using replay = client.replay('t', { until: 'end', ...options });
        for await (const record of replay) await work(record);
      },
    ],
  ];

  async function kept(read, options) {
    const records = [];
    await read({ prefetchBytes: 200_000, ...options }, (record) => records.push(record));
    return inOrder(records);
  }

  describe.each(loops)('%s', (_, read) => {
    test('bytes that the program or its serializer keeps stay valid', async () => {
      const same = { serialize: (bytes) => bytes, deserialize: (bytes) => bytes };
      // Their streams share a connection.
      const both = await Promise.all([kept(read, {}), kept(read, { key: same, value: same })]);
      for (const records of both) expect(records.map(shown)).toEqual(all());
    });

    test('only values that are left to the collector renew the ballast', async () => {
      const noteGarbage = vi.spyOn(YoungBallast.prototype, 'noteGarbage');
      onTestFinished(() => noteGarbage.mockRestore());
      await kept(read, { value: 'string' });
      await kept(read, { lendValues: true });
      expect(noteGarbage).not.toHaveBeenCalled();
      await kept(read, {});
      expect(noteGarbage).toHaveBeenCalled();
    });

    test('with decoded values messages are freed, and all else stays valid', async () => {
      const freed = watchFreed();
      const unreadable = [];
      const onUnreadable = (record) => unreadable.push(record);
      const records = await kept(read, { value: 'json', onUnreadable });
      expect(freed()).toBeGreaterThan(0);
      expect(inOrder([...records, ...unreadable]).map(shown)).toEqual(all(noise));
    });

    test('a lent value is valid during its turn, and later the same or empty', async () => {
      const freed = watchFreed();
      const records = [];
      await read({ prefetchBytes: 200_000, lendValues: true }, async (record) => {
        await nextTurn();
        records.push({ ...record, lent: record.value, value: `${record.value}` });
      });
      expect(freed()).toBeGreaterThan(0);
      expect(inOrder(records).map(shown)).toEqual(all());
      expect(records.filter(({ lent, value }) => lent.length > 0 && `${lent}` !== value)).toEqual(
        [],
      );
    });
  });

  test('a retry in `run` reads its record again after the others are finished', async () => {
    const seen = [];
    const first = Promise.withResolvers();
    const onError = async () => {
      await first.promise;
      return 'retry';
    };
    let hasFailed = false;
    const run = (member, work) => member.run({ concurrency: 4, order: 'none', onError }, work);
    await asMember(run)({ value: 'string' }, (record) => {
      if (!hasFailed) {
        hasFailed = true;
        throw new Error('once');
      }
      if (seen.push(record) === COUNT - 1) first.resolve();
    });
    expect(inOrder(seen).map(shown)).toEqual(all());
  });

  test('a deserializer may keep its bytes although it writes with that of `json`', async () => {
    const value = { ...json(), deserialize: (bytes) => bytes };
    expect((await kept(asMember(ways[0][1]), { value })).map(shown)).toEqual(all());
  });

  test('a lent value outlives a seek and a close in the body of its loop', async () => {
    const consumer = client.consumer({ topics: ['t'], from: 'earliest', lendValues: true });
    for await (const { topic, partition, key, value } of consumer) {
      await consumer.seek({ topic, partition, offset: 0 });
      await consumer.close();
      expect(`${value}`).toBe(textOf(Number(`${key}`.slice(1))));
    }
  });
});

test('`run` still lends views after it has freed many responses', async () => {
  await using broker = await startBroker({ settings: { 'offsets.topic.num.partitions': 1 } });
  const client = await broker.connect();
  await client.admin().createTopic({ name: 't', partitionCount: 1 });
  const producer = client.producer({ compression: 'none' });
  for (const _ of numbers(0, 20))
    await producer.sendBatch(numbers(0, 16).map((n) => ({ topic: 't', value: noise(n) })));
  const options = { group: 'g', topics: ['t'], prefetchBytes: 200_000, lendValues: true };
  await using member = client.consumer(options);
  const views = [];
  await member.run(async ({ offset, value }) => {
    await nextTurn();
    if (MessageMemory.of(value)) views.push(offset);
    if (offset === 319) member.stop();
  });
  expect(views.at(-1)).toBeGreaterThan(280);
});

test('messages of the in-process transport are never freed, as they may be the broker’s', async () => {
  const { client, send, run } = await groupWorld();
  for (const n of numbers(0, 5)) await send(numbers(0, 10).map(() => noise(n)));
  const read = () =>
    run(Array.fromAsync(client.consumer({ topics: ['t'], until: 'end', lendValues: true })));
  for (const records of [await read(), await read()])
    expect(records.map(({ value }) => value.length)).toEqual(numbers(0, 50).map(() => 12_000));
});

test('a freed value is refused, and not stored as an empty one', async () => {
  const { client, run } = await groupWorld();
  const value = MessageMemory.allocate(100_000);
  MessageMemory.of(value).release();
  await expect(run(client.producer().send({ topic: 't', value }))).rejects.toThrow(
    'the bytes of the value are freed',
  );
  const inHeader = client.producer().send({ topic: 't', value: null, headers: { value } });
  await expect(run(inHeader)).rejects.toThrow('the bytes of the header are freed');
  const same = { serialize: (bytes) => bytes, deserialize: (bytes) => bytes };
  const passedThrough = client.producer({ value: same }).send({ topic: 't', value });
  await expect(run(passedThrough)).rejects.toThrow('the bytes of the value are freed');
});

test('an asynchronous serializer has its bytes also after they were reused or freed', async () => {
  const { client, run } = await groupWorld();
  const late = { serialize: async (bytes) => Buffer.from(await bytes), deserialize: (all) => all };
  const producer = client.producer({ value: late });
  const value = MessageMemory.allocate(20_000);
  const sent = [1, 2].map((n) => producer.send({ topic: 't', partition: 0, value: value.fill(n) }));
  MessageMemory.of(value).release();
  await run(Promise.all(sent));
  const records = await run(Array.fromAsync(client.consumer({ topics: ['t'], until: 'end' })));
  expect(records.map(({ value }) => value)).toEqual([1, 2].map((n) => Buffer.alloc(20_000, n)));
});

test('readers that keep values refuse `lendValues`, and all refuse what is no flag', async () => {
  const { client, join } = await groupWorld();
  const lends = { lendValues: true };
  expect(() => client.projection('t', { initial: 0, apply: () => 0, ...lends })).toThrow(
    'has no `lendValues`',
  );
  expect(() => client.pipeline({ group: 'g', topics: ['t'], ...lends }, () => {})).toThrow(
    'has no `lendValues`',
  );
  expect(() => join({ lendValues: 'yes' })).toThrow('`lendValues` must be true or false');
});
