import { expect, test } from 'vitest';
import { partitionForKey } from '../../../../src/base/codec/murmur2.ts';
import { Errors } from '../../../../src/base/model/errors.ts';
import { VarveError } from '../../../../src/client/errors.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { batchesOf, numbers } from '../../../support/numbered-values.ts';

test('a record is stored and its promise tells where', async () => {
  const { cluster, client, run } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  const sent = await run(producer.send({ topic: 'orders', key: 'k', value: 'v', timestampMs: 7 }));
  expect(sent).toEqual({ topic: 'orders', partition: 0, offset: 0, timestampMs: 7 });
  expect(await cluster.records('orders')).toEqual([
    { offset: 0, key: 'k', value: 'v', timestampMs: 7 },
  ]);
  await run(client.close());
  expect(cluster.errors).toEqual([]);
});

test('what is sent in one turn shares a batch', async () => {
  const { cluster, client, run, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  const sends = numbers(0, 100).map((value) => producer.send({ topic: 'orders', value }));
  const sent = await run(Promise.all(sends));
  expect(sent.map(({ offset }) => String(offset))).toEqual(numbers(0, 100));
  expect(wire.produced.flatMap(batchesOf)).toHaveLength(1);
});

test('batches for several partitions of one leader share a message', async () => {
  const { cluster, client, run, wire } = await clientWorld();
  await cluster.addTopic('orders', 3);
  const producer = client.producer();
  await run(
    producer.sendBatch([0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: 'v' }))),
  );
  expect(wire.produced).toHaveLength(1);
  expect(wire.produced[0]!.partitions.map(({ partition }) => partition)).toEqual([0, 1, 2]);
});

test('equal keys go to the partition that Kafka clients pick', async () => {
  const { cluster, client, run } = await clientWorld();
  await cluster.addTopic('orders', 7);
  const producer = client.producer();
  for (const key of ['a', 'customer-17', 'ключ']) {
    const { partition } = await run(producer.send({ topic: 'orders', key, value: 'v' }));
    expect(partition).toBe(partitionForKey(Buffer.from(key), 7));
  }
});

test('records without a key stay with one partition until its batch has left', async () => {
  const { cluster, client, run } = await clientWorld();
  await cluster.addTopic('orders', 5);
  const producer = client.producer();
  const send = (): Promise<{ partition: number }> => producer.send({ topic: 'orders', value: 'v' });
  const first = await run(Promise.all([send(), send(), send()]));
  const second = await run(Promise.all([send(), send(), send()]));
  const used = (sent: { partition: number }[]) => new Set(sent.map(({ partition }) => partition));
  expect(used(first).size).toBe(1);
  expect(used(second).size).toBe(1);
  expect(second[0]!.partition).not.toBe(first[0]!.partition);
});

test('a partitioner of the program decides, and a wrong answer of it fails the send', async () => {
  const { cluster, client, run, failure } = await clientWorld();
  await cluster.addTopic('orders', 3);
  const producer = client.producer({ partitioner: (_topic, key) => key![0]! - 48 });
  const sent = await run(producer.send({ topic: 'orders', key: '2', value: 'v' }));
  expect(sent.partition).toBe(2);
  const wrong = await failure(producer.send({ topic: 'orders', key: '7', value: 'v' }));
  expect(wrong.message).toBe('topic orders has partitions 0 to 2, not 7');
});

test('keys, tombstones, headers and times arrive as they were given', async () => {
  const { cluster, client, run } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer({ key: 'string', value: 'json' });
  await run(
    Promise.all([
      producer.send({ topic: 'orders', key: 'a', value: { n: 1 }, timestampMs: 5 }),
      producer.send({ topic: 'orders', key: 'a', value: null, timestampMs: 4 }),
    ]),
  );
  expect(await cluster.records('orders')).toEqual([
    { offset: 0, key: 'a', value: '{"n":1}', timestampMs: 5 },
    { offset: 1, key: 'a', value: null, timestampMs: 4 },
  ]);
  const consumer = client.consumer({ topics: ['orders'], from: 'earliest' });
  await run(
    producer.send({ topic: 'orders', value: 1, headers: { trace: 'x', raw: new Uint8Array([1]) } }),
  );
  await run(producer.send({ topic: 'orders', value: 2, headers: new Map([['trace', 'y']]) }));
  const iterator = consumer[Symbol.asyncIterator]();
  for (let i = 0; i < 2; i++) await run(iterator.next());
  const { value } = await run(iterator.next());
  const { value: next } = await run(iterator.next());
  expect(next?.headers.map(({ key, value: v }) => [key, [...v!]])).toEqual([['trace', [121]]]);
  expect(value?.headers.map(({ key, value: v }) => [key, [...v!]])).toEqual([
    ['trace', [120]],
    ['raw', [1]],
  ]);
});

test('arguments that make no sense fail the send and name what is right', async () => {
  const { cluster, client, failure } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  const send = (record: object) =>
    failure(producer.send({ topic: 'orders', value: 'v', ...record } as never));
  expect((await send({ topic: '' })).message).toBe('a topic is named by a text, not ""');
  expect((await send({ partition: -1 })).message).toContain('the partition of orders must be');
  expect((await send({ partition: 4 })).message).toContain('has partitions 0 to 0, not 4');
  expect((await send({ timestampMs: 1.5 })).message).toContain('timestampMs of a record');
  expect((await send({ partition: '1' })).message).toContain('not the text "1"');
  expect((await send({ timestampMs: new Date(0) })).message).toContain('not a Date: ');
  expect((await send({ timestamp: 5 })).message).toContain('give its time as `timestampMs`');
  const wrongType = await send({ value: 17 });
  expect(wrongType.code).toBe('SERIALIZATION_FAILED');
  expect(wrongType.message).toContain('the value is of type number');
});

test('what a serializer or the headers get wrong does not spoil the batch', async () => {
  const { cluster, client, run, failure } = await clientWorld();
  await cluster.addTopic('orders');
  const broken = { serialize: (value: unknown) => value as Uint8Array, deserialize: () => '' };
  const producer = client.producer({ value: broken });
  const good = producer.send({ topic: 'orders', value: new Uint8Array(3) });
  const wrong = await failure(producer.send({ topic: 'orders', value: 7 as never }));
  expect(wrong.message).toContain('it must give a Uint8Array');
  const headers = { a: 7 } as never;
  const value = new Uint8Array(1);
  const header = await failure(producer.send({ topic: 'orders', value, headers }));
  expect(header.message).toContain('header "a" must have a text as its name');
  await run(good);
  expect(await cluster.records('orders')).toHaveLength(1);
});

test('a record that no broker takes is refused before it is sent', async () => {
  const { cluster, client, failure, wire } = await clientWorld({
    settings: { 'grpc.message.max.bytes': '100000', 'message.max.bytes': '65536' },
  });
  await cluster.addTopic('orders');
  const producer = client.producer();
  const error = await failure(producer.send({ topic: 'orders', value: new Uint8Array(99_000) }));
  expect(error.code).toBe('MESSAGE_TOO_LARGE');
  const headers = { h: new Uint8Array(99_000) };
  const byHeader = await failure(producer.send({ topic: 'orders', value: 'v', headers }));
  expect(byHeader.code).toBe('MESSAGE_TOO_LARGE');
  expect(wire.produced).toHaveLength(0);
});

test('a topic that does not exist is told of in seconds, by name', async () => {
  const { client, failure, elapsedMs } = await clientWorld();
  const producer = client.producer();
  const error = await failure(producer.send({ topic: 'ordres', value: 'v' }));
  expect(VarveError.is(error)).toBe(true);
  expect(error.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  expect(error.message).toContain('topic "ordres" does not exist');
  expect(elapsedMs()).toBeLessThan(5000);
});

test('a topic that is made a moment later is found, and the records keep their order', async () => {
  const { cluster, client, run, pass } = await clientWorld();
  const producer = client.producer();
  const sends = numbers(0, 10).map((value) => producer.send({ topic: 'orders', value }));
  await pass(500);
  await cluster.addTopic('orders');
  await run(Promise.all(sends));
  expect(await cluster.values('orders')).toEqual(numbers(0, 10));
});

test('when the buffer is full, send waits for room and keeps the order', async () => {
  const { cluster, client, run, pass, wire } = await clientWorld();
  await cluster.addTopic('orders');
  wire.onProduce = () => ({ delayMs: 20 });
  const producer = client.producer({ bufferBytes: 4096, batchBytes: 1024 });
  await run(producer.send({ topic: 'orders', value: '-1' }));
  const done: number[] = [];
  const sends = numbers(0, 500).map((value, i) =>
    producer.send({ topic: 'orders', value }).then(() => done.push(i)),
  );
  await pass(25);
  expect(done.length).toBeLessThan(450);
  await run(Promise.all(sends));
  expect(await cluster.values('orders')).toEqual(numbers(-1, 500));
});

test('who waits for room longer than the delivery timeout is told', async () => {
  const { cluster, client, run, failure, wire } = await clientWorld();
  await cluster.addTopic('orders');
  wire.onProduce = () => 'ignore';
  const producer = client.producer({ bufferBytes: 1024, deliveryTimeoutMs: 1000 });
  const value = new Uint8Array(500);
  const sends = [0, 1, 2].map(() => producer.send({ topic: 'orders', value }));
  sends[2]!.catch(() => {});
  const outcomes = await run(Promise.allSettled(sends));
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
  const last = await failure(sends[2]!);
  expect(['BUFFER_FULL', 'DELIVERY_TIMEOUT']).toContain(last.code);
});

test('a signal gives up a record that waits, and lets the others pass', async () => {
  const { cluster, client, run, failure, pass } = await clientWorld();
  const producer = client.producer();
  const controller = new AbortController();
  const { signal } = controller;
  const given = producer.send({ topic: 'orders', value: 'given up' }, { signal });
  const kept = producer.send({ topic: 'orders', value: 'kept' });
  const reason = failure(given);
  controller.abort(new Error('enough'));
  expect((await reason).message).toBe('enough');
  await pass(100);
  await cluster.addTopic('orders');
  await run(kept);
  expect(await cluster.values('orders')).toEqual(['kept']);
  const late = await failure(producer.send({ topic: 'orders', value: 'x' }, { signal }));
  expect(late.message).toBe('enough');
});

test('flush resolves when all that was sent before has an outcome, and nothing lingers', async () => {
  const { cluster, client, run, pass, wire, elapsedMs } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer({ lingerMs: 60_000 });
  await run(producer.send({ topic: 'orders', value: 'warm up' }));
  wire.onProduce = () => ({ delayMs: 30 });
  let settled = 0;
  const send = (value: string) =>
    producer.send({ topic: 'orders', value }).then(() => {
      settled++;
    });
  const first = send('goes at once');
  await pass(10);
  const second = send('would linger');
  await run(producer.flush());
  expect(settled).toBe(2);
  expect(elapsedMs()).toBeLessThan(1000);
  await run(Promise.all([first, second]));
});

test('records that a flush finds waiting for their topic share a batch, and do not linger', async () => {
  const { cluster, client, run, wire, elapsedMs } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer({ lingerMs: 60_000, alwaysLinger: true });
  for (const value of numbers(0, 100)) void producer.send({ topic: 'orders', value });
  await run(producer.flush());
  expect(wire.produced.flatMap(batchesOf)).toHaveLength(1);
  expect(await cluster.values('orders')).toEqual(numbers(0, 100));
  expect(elapsedMs()).toBeLessThan(1000);
});

test('records that have waited long for their topic share a batch', async () => {
  const { cluster, client, run, pass, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const isBack = Promise.withResolvers();
  wire.aroundCall = (_, call) => isBack.promise.then(call);
  const producer = client.producer();
  const sends = numbers(0, 100).map((value) => producer.send({ topic: 'orders', value }));
  await pass(10_000);
  isBack.resolve();
  await run(Promise.all(sends));
  expect(wire.produced.flatMap(batchesOf)).toHaveLength(1);
});

test('alwaysLinger holds back records for an idle leader, and sends its partitions together', async () => {
  const { client, run, pass, wire } = await clientWorld();
  await run(client.admin().createTopic({ name: 'orders', partitionCount: 2 }));
  const producer = client.producer({ lingerMs: 1_000, alwaysLinger: true });
  const send = (partition: number) => producer.send({ topic: 'orders', partition, value: 'a' });
  let requests = 0;
  wire.onProduce = () => void requests++;
  const first = send(0);
  await pass(500);
  const second = send(1);
  await pass(400);
  expect(requests).toBe(0);
  await run(Promise.all([first, second]));
  expect(requests).toBe(1);
  const flushed = Promise.all([send(0), producer.flush()]);
  await pass(100);
  expect(requests).toBe(2);
  await run(flushed);
  expect(() => client.producer({ lingerMs: 120_000, alwaysLinger: true })).toThrow(
    'below deliveryTimeoutMs',
  );
});

test('alwaysLinger does not hold back a full buffer', async () => {
  const { cluster, client, run } = await clientWorld();
  await cluster.addTopic('orders');
  const limits = { bufferBytes: 64 * 1024, deliveryTimeoutMs: 5_000 };
  const producer = client.producer({ lingerMs: 1_000, alwaysLinger: true, ...limits });
  const record = { topic: 'orders', value: new Uint8Array(20_000) };
  const sent = Array.from({ length: 30 }, () => producer.send(record));
  expect(await run(Promise.all(sent))).toHaveLength(30);
});

test('flush of nothing resolves, and so does a flush after a failure', async () => {
  const { cluster, client, run, failure, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  await run(producer.flush());
  wire.onProduce = () => ({ error: Errors.INVALID_RECORD });
  const failed = failure(producer.send({ topic: 'orders', value: 'a' }));
  expect((await failed).code).toBe('INVALID_RECORD');
  await run(producer.flush());
});

test('close sends what is there, ends the streams and refuses more', async () => {
  const { cluster, client, run, failure, pass, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer({ lingerMs: 60_000 });
  const sends = numbers(0, 10).map((value) => producer.send({ topic: 'orders', value }));
  await run(Promise.all([producer.close(), producer.close(), ...sends]));
  expect(await cluster.values('orders')).toEqual(numbers(0, 10));
  expect((await failure(producer.send({ topic: 'orders', value: 'x' }))).code).toBe('CLOSED');
  await pass(10);
  expect(wire.openStreams).toBe(0);
});

test('close with a signal gives up what has no answer, and says what may be stored', async () => {
  const { cluster, client, run, failure, pass, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  await run(producer.send({ topic: 'orders', value: 'a' }));
  wire.onProduce = () => 'ignore';
  const codes: string[] = [];
  const note = (error: { code: string }) => codes.push(error.code);
  producer.send({ topic: 'orders', value: 'under way' }).catch(note);
  await pass(100);
  producer.send({ topic: 'strange', value: 'waits for its topic' }).catch(note);
  const controller = new AbortController();
  const closed = producer.close({ signal: controller.signal });
  controller.abort();
  await run(closed);
  expect(codes.sort()).toEqual(['CLOSED', 'OUTCOME_UNKNOWN']);
  await pass(10);
  expect(wire.openStreams).toBe(0);
  expect((await failure(producer.send({ topic: 'orders', value: 'b' }))).code).toBe('CLOSED');
});

test('an idle producer asks for new partitions now and then', async () => {
  const { cluster, client, run, pass } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  await run(producer.send({ topic: 'orders', value: 'a' }));
  await cluster.growTopic('orders', 2);
  await pass(61_000);
  const sent = await run(producer.send({ topic: 'orders', partition: 1, value: 'b' }));
  expect(sent.partition).toBe(1);
});

test.each(['gzip', 'zstd', 'lz4', 'snappy'] as const)(
  'batches are compressed with %s',
  async (compression) => {
    const { cluster, client, run } = await clientWorld();
    await cluster.addTopic('orders');
    const producer = client.producer({ compression });
    await run(producer.sendBatch(numbers(0, 200).map((value) => ({ topic: 'orders', value }))));
    expect(await cluster.values('orders')).toEqual(numbers(0, 200));
  },
);

test.each([
  ['there is room', {}, {}],
  ['records wait for room', { bufferBytes: 2048 }, {}],
  ['batches are split', {}, { 'message.max.bytes': '500' }],
])(
  'sendBatch and send share batches and tell each record its place, when %s',
  async (_, options, settings) => {
    const { cluster, client, run } = await clientWorld({ settings });
    await cluster.addTopic('orders', 2);
    const producer = client.producer(options);
    await run(producer.send({ topic: 'orders', value: 'first' }));
    const records = numbers(0, 600).map((value, i) => ({
      topic: 'orders',
      partition: i % 5 < 3 ? 0 : 1,
      value,
      timestampMs: i,
    }));
    const calls = [0, 200, 400].flatMap((at) => [
      producer.sendBatch(records.slice(at, at + 199)),
      producer.send(records[at + 199]),
    ]);
    const told = (await run(Promise.all(calls))).flat();
    const stored = [await cluster.values('orders', 0), await cluster.values('orders', 1)];
    expect(
      told.map(({ offset, ...rest }) => ({ ...rest, value: stored[rest.partition][offset] })),
    ).toEqual(records);
  },
);

test('sendBatch fails with the error of one record, and sends the others', async () => {
  const { cluster, client, run, failure } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  const records = ['a', 1, 2, 'b'].map((value) => ({ topic: 'orders', value }));
  expect((await failure(producer.sendBatch(records))).code).toBe('SERIALIZATION_FAILED');
  await run(producer.flush());
  expect(await cluster.values('orders')).toEqual(['a', 'b']);
  expect(await producer.sendBatch([])).toEqual([]);
});
