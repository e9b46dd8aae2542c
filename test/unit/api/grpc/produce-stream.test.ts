import { expect, test } from 'vitest';
import { produceMethod } from '../../../../src/base/rpc/api/log-service.ts';
import type { Acks } from '../../../../src/base/rpc/generated/varve/v1/log.codec.ts';
import { makeBatch } from '../../core/log/log-world.ts';
import { ApiWorld, MIB } from './api-world.ts';

test('the first message grants credit and answers nothing', async () => {
  const grpc = await ApiWorld.open({ 'grpc.produce.credit.bytes': '1MiB' });
  const client = grpc.produce();
  expect(await client.received(1)).toEqual([
    { correlationId: 0, creditBytes: MIB, partitions: [] },
  ]);
});

test('each request is answered once, under its correlation id, with its partitions in order', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  client.send({ 1: makeBatch(), 0: makeBatch({ count: 2 }), 7: makeBatch() });
  client.send({ 0: makeBatch() }, { correlationId: 77, acks: 2 });
  client.send({});
  await client.received(4);
  await grpc.world.pass(1000);
  expect(client.responses.sort()).toEqual([
    '1: t-0 0 NONE,t-1 0 NONE,t-7 -1 UNKNOWN_TOPIC_OR_PARTITION',
    '3: ',
    '77: t-0 2 NONE',
  ]);
});

test('an answer gives back the credit that its request took', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  const batch = makeBatch();
  client.send({ 0: batch.slice(), 1: batch.slice(), 9: batch.slice() });
  client.sendPlain([{ value: new Uint8Array(100) }]);
  await client.received(3);
  expect(client.messages.find(({ correlationId }) => correlationId === 1)!.creditBytes).toBe(
    3 * batch.length,
  );
  // Plain records take none.
  expect(client.messages.find(({ correlationId }) => correlationId === 2)!.creditBytes).toBe(0);
});

test('a fast partition is answered before a slow one that was asked for earlier', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  grpc.world.machine.disk.plan({ operation: 'sync', path: /t-0\/.*\.log$/, delayMs: 1000 });
  client.send({ 0: makeBatch() });
  client.send({ 1: makeBatch() });
  await client.received(3);
  expect(client.responses).toEqual(['2: t-1 0 NONE', '1: t-0 0 NONE']);
});

test.for([
  [{ acks: 3 as Acks }, 'INVALID_REQUIRED_ACKS: acks is 3; ACKS_ALL or ACKS_LEADER'],
  [{ acks: -1 as Acks }, 'INVALID_REQUIRED_ACKS: acks is -1; ACKS_ALL or ACKS_LEADER'],
  [{ correlationId: 0 }, 'INVALID_REQUEST: correlation id 0 and timeout 0 ms'],
  [{ correlationId: -7 }, 'INVALID_REQUEST: correlation id -7 and timeout 0 ms'],
  [{ timeoutMs: -1 }, 'INVALID_REQUEST: correlation id 1 and timeout -1 ms'],
] as const)('a request with %o ends the stream by name', async ([broken, told]) => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  client.send({ 0: makeBatch() }, broken);
  expect(await client.closed()).toContain(told);
  expect(client.responses).toEqual([]);
});

test('a stalled disk is told when the time of the request is over', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  grpc.world.stallDisk(60_000);
  client.send({ 0: makeBatch() }, { timeoutMs: 100 });
  await client.received(2);
  expect(client.responses).toEqual(['1: t-0 -1 REQUEST_TIMED_OUT']);
});

test('plain records become one batch with times of the broker where they have none', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  const text = new TextEncoder();
  client.sendPlain([
    { key: text.encode('k'), headers: [{ key: 'h', value: undefined }] },
    { value: text.encode('v'), timestampMs: 5 },
  ]);
  await client.received(2);
  expect(client.responses).toEqual(['1: t-0 0 NONE']);
  const reader = grpc.fetch();
  reader.send({ 0: 0 }, { plainRecords: true });
  await reader.received(1);
  expect(reader.plainRecords).toEqual([
    {
      key: text.encode('k'),
      value: undefined,
      headers: [{ key: 'h', value: undefined }],
      timestampMs: expect.any(Number),
      offset: 0,
    },
    { key: undefined, value: text.encode('v'), headers: [], timestampMs: 5, offset: 1 },
  ]);
  expect(reader.plainRecords[0]!.timestampMs).toBeGreaterThan(1_000_000);
});

test('plain records that contradict themselves end the stream by name', async () => {
  const grpc = await ApiWorld.open();
  const early = grpc.produce();
  early.sendPlain([{ timestampMs: -1 }]);
  expect(await early.closed()).toMatch(/^INVALID_TIMESTAMP: timestamp -1 /);
  const both = grpc.produce();
  const plain = { key: undefined, value: undefined, headers: [], timestampMs: 0, offset: 0 };
  const partition = { topic: 't', partition: 0, topicId: new Uint8Array(0) };
  both.send({}, { partitions: [{ ...partition, records: makeBatch(), plainRecords: [plain] }] });
  expect(await both.closed()).toMatch(/^INVALID_REQUEST: t-0 has both records and plain_records/);
});

test('a partition that stands twice in a request ends the stream by name', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  const entry = (partition: number) => ({
    topic: 't',
    partition,
    topicId: new Uint8Array(0),
    records: makeBatch(),
  });
  client.send({}, { partitions: [entry(0), entry(1), entry(0)] });
  expect(await client.closed()).toMatch(/^INVALID_REQUEST: t-0 stands twice/);
});

test('plain records that cannot be decoded end the stream by name', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  const cut = { key: undefined, value: new Uint8Array(3), headers: [], timestampMs: 0, offset: 0 };
  const plainRecords = {
    length: 1,
    *[Symbol.iterator]() {
      yield cut;
    },
  };
  const encoded = produceMethod.request.encode({
    correlationId: 1,
    acks: 1,
    timeoutMs: 0,
    partitions: [
      {
        topic: 't',
        partition: 0,
        topicId: new Uint8Array(0),
        records: new Uint8Array(0),
        plainRecords,
      },
    ],
  });
  // The length of the value now goes beyond its record.
  encoded[encoded.length - 4] = 100;
  const stream = grpc.channel.stream(produceMethod.path, client as never);
  stream.send(encoded);
  expect(await client.closed()).toMatch(
    /^INVALID_REQUEST: malformed request: 100 bytes are claimed/,
  );
});

test('after a half-close everything is answered before the end', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  grpc.world.stallDisk(1000);
  client.send({ 0: makeBatch() });
  client.send({ 1: makeBatch() });
  client.stream.end();
  expect(await client.closed()).toBe('OK');
  expect(client.responses.sort()).toEqual(['1: t-0 0 NONE', '2: t-1 0 NONE']);
});

test('a half-close without requests ends the stream at once', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  client.stream.end();
  expect(await client.closed()).toBe('OK');
});

test('reading pauses while more than the credit is unanswered, and goes on when it is answered', async () => {
  const grpc = await ApiWorld.open({ 'grpc.produce.credit.bytes': '64KiB' });
  const client = grpc.produce();
  grpc.world.stallDisk(1000);
  for (let i = 0; i < 10; i++) client.send({ 0: makeBatch({ valueBytes: 30_000 }) });
  await grpc.world.pass(500);
  const log = grpc.world.logs.log({ topic: 't', partition: 0 })!;
  // What has arrived before the pause is taken in; the rest stays with the client.
  const taken = log.logEndOffset;
  expect(taken).toBeLessThan(10);
  await client.received(11);
  expect(client.responses.at(-1)).toBe('10: t-0 9 NONE');
});

test('many small requests pause the reading, too', async () => {
  const grpc = await ApiWorld.open({ 'grpc.produce.credit.bytes': '64KiB' });
  const client = grpc.produce();
  await client.received(1);
  grpc.world.stallDisk(1000);
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 100; i++) client.send({ 0: makeBatch() });
    await grpc.world.pass(10);
  }
  const log = grpc.world.logs.log({ topic: 't', partition: 0 })!;
  expect(log.logEndOffset).toBeLessThan(500);
  await client.received(1001);
  expect(log.logEndOffset).toBe(1000);
});

const KIB_400 = { valueBytes: 400 * 1024 };

test('a client that was refused is not read before there is room', async () => {
  const grpc = await ApiWorld.open({ 'queued.max.request.bytes': '1365KiB' });
  const client = grpc.produce();
  await client.received(1);
  grpc.world.stallDisk(500);
  for (let i = 0; i < 3; i++) client.send({ 0: makeBatch(KIB_400) });
  await client.received(2);
  expect(client.responses).toEqual(['3: t-0 -1 BROKER_OVERLOADED']);
  for (let i = 0; i < 20; i++) client.send({ 1: makeBatch() });
  await grpc.world.pass(400);
  // One or two may have arrived before the pause; the rest stays with the client.
  const log = grpc.world.logs.log({ topic: 't', partition: 1 })!;
  expect(log.logEndOffset).toBeLessThan(5);
  await client.received(24);
  expect(log.logEndOffset).toBe(20);
});

test('a client that was refused is read again, even if there is never room', async () => {
  const grpc = await ApiWorld.open({ 'queued.max.request.bytes': '1365KiB' });
  const client = grpc.produce();
  await client.received(1);
  grpc.world.stallDisk(20_000);
  for (let i = 0; i < 3; i++) client.send({ 0: makeBatch(KIB_400) });
  await client.received(2);
  for (let i = 0; i < 5; i++) client.send({ 1: makeBatch(KIB_400) });
  await grpc.world.pass(10_000);
  expect(client.responses).toHaveLength(6);
});

/** A request whose answer is large, as it names what is wrong with each partition. */
const manyRefusals = Array.from({ length: 9000 }, (_, partition) => ({
  topic: `missing topic ${partition}`,
  partition,
  topicId: new Uint8Array(0),
  records: new Uint8Array(0),
}));

test('a client that takes no answers is not read until it does', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  await client.received(1);
  client.stream.pause();
  for (let i = 0; i < 5; i++) client.send({}, { partitions: manyRefusals });
  await grpc.world.pass(10);
  client.send({ 0: makeBatch() });
  await grpc.world.pass(4000);
  // Nothing more is read from it meanwhile.
  expect(grpc.world.logs.log({ topic: 't', partition: 0 })!.logEndOffset).toBe(0);
  client.stream.resume();
  await client.received(7);
  await grpc.world.pass(60_000);
  expect(client.status).toBeUndefined();
});

test('a client that goes away takes nothing with it', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  grpc.world.stallDisk(1000);
  client.send({ 0: makeBatch() });
  await grpc.world.pass(100);
  client.stream.fail({ code: 1, message: 'gone' });
  await grpc.world.pass(2000);
  expect(grpc.world.logs.log({ topic: 't', partition: 0 })!.flushedOffset).toBe(1);
  expect(grpc.unexpected).toEqual([]);
});

test('when the broker stops, the stream ends by name, and not before what was taken is safe', async () => {
  const grpc = await ApiWorld.open();
  const client = grpc.produce();
  grpc.world.stallDisk(1000);
  client.send({ 0: makeBatch() });
  await grpc.world.pass(100);
  grpc.api.stop();
  client.send({ 0: makeBatch() });
  expect(await client.closed()).toMatch(/^BROKER_STOPPING/);
  expect(grpc.world.logs.log({ topic: 't', partition: 0 })!.flushedOffset).toBe(1);
});

test.for(['0a', '1000', '22ffffffff07', '2202080f'])(
  'a message of the bytes %s does not hurt the broker',
  async (hex) => {
    const grpc = await ApiWorld.open();
    const closes: number[] = [];
    const raw = grpc.channel.stream('/varve.v1.LogService/Produce', {
      onMessage() {},
      onDrain() {},
      onEnd() {},
      onClose: ({ code }) => closes.push(code),
    });
    raw.send(Uint8Array.from(Buffer.from(hex, 'hex')));
    await grpc.world.until(() => closes.length > 0);
    expect(closes).toEqual([3]);
    expect(grpc.unexpected).toEqual([]);
  },
);
