import { expect, test, vi } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { partitionForKey } from '../../../../src/client/main.ts';
import { ProducerBatch } from '../../../../src/client/producer/producer-batch.ts';
import { ProducerHosts } from '../../../../src/client/producer/producer-hosts.ts';
import { anotherClient, clientWorld } from '../../../support/client-world.ts';
import { collectGarbage } from '../../../support/collect-garbage.ts';
import { numbers } from '../../../support/numbered-values.ts';
import { recordingLogger } from '../../../support/recording-logger.ts';

/** How many of these objects something still holds. */
async function held(refs: WeakRef<object>[]): Promise<number> {
  await new Promise((resolve) => setTimeout(resolve));
  collectGarbage();
  return refs.filter((ref) => ref.deref() !== undefined).length;
}

const codeOf = (sent) =>
  sent.then(
    () => 'OK',
    ({ code }) => code,
  );

/** Partition 0 of `t` is on node 1, and partition 1 on node 2. */
async function open(options = {}) {
  const world = await clientWorld({ nodes: 2 });
  const { client, cluster, run, pass } = world;
  await cluster.addTopic('t', 2);
  await run(client.admin().alterConfigs([{ name: 't', set: { 'deduplication.window.ms': '1h' } }]));
  await pass(100);
  const producer = client.producer({ key: 'string', ...options });
  const send = (partition: number, value: string | Uint8Array, more = {}) =>
    codeOf(producer.send({ topic: 't', partition, value }, more));
  await run(Promise.all([send(0, 'first'), send(1, 'first')]));
  return { ...world, producer, send };
}

const kinds = {
  send: (producer, record, options) => producer.send(record, options),
  sendBatch: (producer, record, options) => producer.sendBatch([record], options),
  'a send with an id': (producer, record, options) =>
    producer.send({ ...record, deduplicationId: record.key }, options),
  schedule: (producer, record, options) => producer.schedule({ ...record, delayMs: 1 }, options),
};

test.for(Object.keys(kinds))('%s lets go of an aborted call during an outage', async (kind) => {
  const { producer, cluster, pass } = await open({ bufferBytes: 20_000 });
  for (const id of [2, 1]) await cluster.killNode(id);
  const refs = [];
  const sendOnce = async (key: string) => {
    const [abort, reason] = [new AbortController(), new Error('enough')];
    refs.push(new WeakRef(abort.signal), new WeakRef(reason));
    const record = { topic: 't', key, value: new Uint8Array(500) };
    const sent = kinds[kind](producer, record, { signal: abort.signal });
    sent.catch(() => {});
    await pass(20);
    abort.abort(reason);
  };
  for (const key of numbers(0, 100)) await sendOnce(key);
  await pass(1);
  expect(await held(refs)).toBeLessThan(5);
});

const keyed = {
  'a put': (table, key, options) => table.put(key, 'x', options),
  'a put behind one that stays': (table, _, options) => table.put('stays', 'x', options),
  'a delete behind a list': (table, _, options) => table.delete('listed', options),
  'a get': (table, key, options) => table.get(key, options),
};

test.for(Object.keys(keyed))('%s is let go when it is aborted during an outage', async (kind) => {
  const { client, cluster, pass, run } = await open();
  await run(client.admin().createTable('table'));
  const table = client.table('table', { key: 'string', value: 'string' });
  await run(table.put('first', 'x'));
  for (const id of [2, 1]) await cluster.killNode(id);
  const isListed = kind.endsWith('list');
  const puts = isListed ? ['listed', 'listed'] : ['stays'];
  const first = new AbortController();
  for (const [at, key] of puts.entries())
    void codeOf(table.put(key, 'x', isListed && at === 0 ? { signal: first.signal } : {}));
  first.abort();
  const refs = [];
  const callOnce = async (key: string) => {
    const [abort, reason] = [new AbortController(), new Error('enough')];
    refs.push(new WeakRef(abort.signal), new WeakRef(reason));
    void codeOf(keyed[kind](table, key, { signal: abort.signal }));
    await pass(20);
    abort.abort(reason);
  };
  for (const key of numbers(0, 100)) await callOnce(key);
  await pass(1);
  expect(await held(refs)).toBeLessThan(5);
});

test.for(Object.keys(kinds))('%s takes a signal of null as none', async (kind) => {
  const { client, run } = await open();
  const record = { topic: 't', key: 'k', value: 'x' };
  const sent = kinds[kind](client.producer(), record, { signal: null });
  expect(await run(codeOf(sent))).toBe('OK');
});

test('a record that has its bytes at once stays behind one that waits for its serializer', async () => {
  const serialize = (text) =>
    text === 'slow' ? Promise.resolve(Buffer.from(text)) : Buffer.from(text);
  const { send, run, cluster } = await open({ value: { serialize, deserialize: String } });
  await run(Promise.all([send(0, 'slow'), send(0, 'ready')]));
  expect(await cluster.values('t', 0)).toEqual(['first', 'slow', 'ready']);
});

test('a plain record behind one with an id does not blame the buffer', async () => {
  const { producer, cluster, run } = await open({ deliveryTimeoutMs: 5_000 });
  for (const id of [2, 1]) await cluster.killNode(id);
  const record = { topic: 't', key: 'k', value: 'x' };
  void codeOf(producer.send({ ...record, deduplicationId: 'x' }));
  expect(await run(codeOf(producer.send(record)))).toBe('DELIVERY_TIMEOUT');
});

test.for([
  ['with ids', () => true],
  ['with and without ids', (at) => at % 2 === 0],
])('another key passes the import of one key %s', async ([, hasId]) => {
  const { producer, run } = await open();
  const [key, other] = [...'abcdefgh'].filter((each) => partitionForKey(each, 2) === 0);
  for (let at = 0; at < 5_000; at++)
    void codeOf(
      producer.send({
        topic: 't',
        key,
        value: 'x',
        ...(hasId(at) && { deduplicationId: `${at}` }),
      }),
    );
  const sent = producer.send({ topic: 't', key: other, value: 'x', deduplicationId: 'x' });
  expect((await run(sent)).offset).toBeLessThan(100);
  await run(producer.close({ signal: AbortSignal.abort() }));
});

test('all partitions of a deleted topic fail together, and its successor gets keys where they belong', async () => {
  const { client, producer, run, pass, elapsedMs } = await open();
  const [admin, keys] = [client.admin(), [...'abcdefgh']];
  const sendAll = () => keys.map((key) => producer.send({ topic: 't', key, value: 'x' }));
  await run(admin.deleteTopic('t'));
  await pass(100);
  const startMs = elapsedMs();
  const codes = await run(Promise.all(sendAll().map(codeOf)));
  expect(new Set(codes)).toEqual(new Set(['UNKNOWN_TOPIC_OR_PARTITION']));
  expect(elapsedMs() - startMs).toBeLessThan(5_000);
  await run(admin.createTopic({ name: 't', partitionCount: 5 }));
  await pass(500);
  const stored = await run(Promise.all(sendAll()));
  expect(stored.map(({ partition }) => partition)).toEqual(
    keys.map((key) => partitionForKey(key, 5)),
  );
});

test('aborted sends with ids are not stored after the outage, but for one that had left', async () => {
  const { producer, cluster, wire, pass, run } = await open();
  wire.onAppend = () => 'drop before';
  for (const id of numbers(0, 50)) {
    const abort = new AbortController();
    const record = { topic: 't', key: 'k', value: id, deduplicationId: id };
    void codeOf(producer.send(record, { signal: abort.signal }));
    await pass(100);
    abort.abort();
  }
  wire.onAppend = () => 'answer';
  await run(producer.flush());
  const values = [...(await cluster.values('t', 0)), ...(await cluster.values('t', 1))];
  expect(values.filter((value) => value !== 'first')).toEqual(['0']);
});

test('batches that wait out an outage take no more memory than their records', async () => {
  const { send, cluster, pass } = await open();
  await cluster.killNode(2);
  using sealed = vi.spyOn(ProducerBatch.prototype, 'seal');
  for (let count = 0; count < 30; count++, await pass(1_000)) void send(1, new Uint8Array(5_500));
  const sizes = [...sealed.mock.contexts].map((batch) => batch.lendBytes(undefined));
  expect(sizes.length).toBeGreaterThan(2);
  for (const { length, buffer } of sizes) expect(buffer.byteLength).toBe(length);
});

test('the sends with ids of a partition retry together', async () => {
  const { producer, wire, pass, run } = await open();
  let count = 0;
  wire.onAppend = ({ appends }) => {
    count += appends.length;
    return { error: Errors.NOT_ENOUGH_REPLICAS };
  };
  const records = numbers(0, 1_000).map((key) => ({ topic: 't', key, value: key }));
  const sent = producer.sendBatch(records.map((each) => ({ ...each, deduplicationId: 'x' })));
  await pass(10_000);
  expect(count).toBeLessThan(1_100);
  wire.onAppend = () => 'answer';
  expect(await run(sent)).toHaveLength(1_000);
});

test('a partition without a leader does not hold up a healthy one', async () => {
  const { send, cluster, pass, run, elapsedMs } = await open({ bufferBytes: 40_000 });
  await cluster.killNode(2);
  for (let count = 0; count < 100; count++) void send(1, new Uint8Array(1_000));
  await pass(15_000);
  const startMs = elapsedMs();
  const sends = numbers(0, 100).map(() => send(0, new Uint8Array(1_000)));
  expect(new Set(await run(Promise.all(sends)))).toEqual(new Set(['OK']));
  expect(elapsedMs() - startMs).toBeLessThan(1_000);
});

test('nor do the partitions of a broker whose death the client has not noticed yet', async () => {
  const { producer, cluster, pass, run, elapsedMs } = await open({ bufferBytes: 400_000 });
  await cluster.addTopic('wide', 8);
  const send = (partition: number) =>
    codeOf(producer.send({ topic: 'wide', partition, value: new Uint8Array(1_000) }));
  await run(Promise.all([0, 1, 3, 5, 7].map(send)));
  cluster.servers.node(2).machine.pause();
  for (const partition of [1, 3, 5, 7])
    for (let count = 0; count < 500; count++) void send(partition);
  await pass(15_000);
  const startMs = elapsedMs();
  expect(await run(send(0))).toBe('OK');
  expect(elapsedMs() - startMs).toBeLessThan(1_000);
});

test('a send with an id that waits for a dead partition lets the others linger', async () => {
  const { producer, send, cluster, wire, pass } = await open({ alwaysLinger: true, lingerMs: 500 });
  await cluster.killNode(2);
  void send(1, 'stuck');
  const key = [...'abcdef'].find((each) => partitionForKey(each, 2) === 1);
  void codeOf(producer.send({ topic: 't', key, value: 'x', deduplicationId: 'x' }));
  wire.produced.length = 0;
  for (let count = 0; count < 50; count++, await pass(20)) void send(0, 'x');
  expect(wire.produced.length).toBeLessThan(5);
});

test('a flush ends the lingering of records that still waited for their topic', async () => {
  const { client, run, elapsedMs } = await open();
  const producer = client.producer({ alwaysLinger: true, lingerMs: 5_000 });
  const startMs = elapsedMs();
  void producer.send({ topic: 't', value: 'x' });
  await run(producer.flush());
  expect(elapsedMs() - startMs).toBeLessThan(1_000);
});

test('many producers that are used in turn keep their streams', async () => {
  const { client, run, wire } = await open();
  const producers = Array.from({ length: 150 }, () => client.producer());
  for (const producer of [...producers, ...producers, ...producers])
    await run(producer.send({ topic: 't', partition: 0, value: 'x' }));
  expect(wire.openStreams).toBeGreaterThanOrEqual(150);
});

test('freed space goes to the partitions in turn', async () => {
  const { send, wire, run } = await open({ bufferBytes: 4_096, batchBytes: 1_024 });
  wire.onProduce = () => ({ delayMs: 10 });
  const order = [];
  // The records are too large for the reserve.
  const sendAll = (partition: number, count: number) =>
    numbers(0, count).map(() =>
      send(partition, new Uint8Array(1_900)).then(() => order.push(partition)),
    );
  await run(Promise.all([...sendAll(0, 50), ...sendAll(1, 5)]));
  expect(order.lastIndexOf(1)).toBeLessThan(15);
});

test('records without keys that wait for space are spread over the partitions', async () => {
  const { producer, run } = await open({ bufferBytes: 4_096, batchBytes: 1_024 });
  const stored = await run(
    producer.sendBatch(Array(200).fill({ topic: 't', value: 'x'.repeat(300) })),
  );
  expect(stored.filter(({ partition }) => partition === 0).length).toBeGreaterThan(60);
  expect(stored.filter(({ partition }) => partition === 1).length).toBeGreaterThan(60);
});

test('a plain send does not wait for the sends with ids of another key', async () => {
  const { producer, wire, run } = await open();
  wire.onAppend = () => 'ignore';
  const once = (key: string) =>
    codeOf(producer.send({ topic: 't', key, value: key, deduplicationId: 'x' }));
  const waiting = [...'abcdef'].map(once);
  const plain = codeOf(producer.send({ topic: 't', key: 'other', value: 'plain' }));
  expect(await run(Promise.race([plain.then(() => 'plain'), ...waiting]))).toBe('plain');
});

test('a send has its whole time and no more, in an old batch and behind a full buffer', async () => {
  const { send, cluster, pass, run, elapsedMs } = await open({
    deliveryTimeoutMs: 5_000,
    bufferBytes: 2_048,
  });
  await cluster.killNode(2);
  const took = [];
  for (let count = 0; count < 40; count++) {
    const startMs = elapsedMs();
    took.push(send(1, new Uint8Array(count < 20 ? 1 : 900)).then(() => elapsedMs() - startMs));
    await pass(230);
  }
  for (const ms of await run(Promise.all(took))) expect(Math.abs(ms - 5_000)).toBeLessThan(260);
});

test('under a lasting overload, the records that get space are stored', async () => {
  const { send, wire, pass, run } = await open({ deliveryTimeoutMs: 4_000, bufferBytes: 2_048 });
  wire.onProduce = () => ({ delayMs: 100 });
  const sends = [];
  for (let count = 0; count < 600; count++) {
    sends.push(send(0, new Uint8Array(1_500)));
    await pass(20);
  }
  const outcomes = await run(Promise.all(sends));
  expect(outcomes).not.toContain('OUTCOME_UNKNOWN');
  expect(outcomes.filter((code) => code === 'OK').length).toBeGreaterThan(120);
});

test('the application may use its buffer again while a record waits', async () => {
  const { client, cluster, run } = await clientWorld();
  await cluster.addTopic('t');
  const producer = client.producer({ bufferBytes: 4_096 });
  const value = Buffer.alloc(1_500);
  const sends = [...'aabbcc'].map((letter) =>
    producer.send({ topic: 't', value: value.fill(letter) }),
  );
  value.fill('x');
  await run(Promise.all(sends));
  expect((await cluster.values('t')).map((text) => text[0]).join('')).toBe('aabbcc');
});

test('an idle producer ends its streams and its refresh, and goes on with its sequences', async () => {
  const { send, wire, pass, run, cluster } = await open();
  await pass(31_000);
  expect(wire.openStreams).toBe(0);
  wire.calls.length = 0;
  await pass(130_000);
  expect(wire.calls).toEqual([]);
  expect(await run(send(0, 'second'))).toBe('OK');
  expect(wire.calls).toEqual(['DescribeTopics']);
  expect(await cluster.values('t')).toEqual(['first', 'second']);
});

test('a producer in use stops refreshing a topic that it no longer writes to', async () => {
  const { producer, send, cluster, pass, run, wire } = await open();
  await cluster.addTopic('once');
  await run(producer.send({ topic: 'once', value: 'x' }));
  await cluster.removeTopic('once');
  const answers = [];
  wire.aroundCall = async (_, call) => answers[answers.push(Buffer.from(await call())) - 1];
  for (let count = 0; count < 15; count++) await run(send(0, 'x')).then(() => pass(10_000));
  expect(answers.length).toBeGreaterThan(0);
  expect(answers.filter((answer) => answer.includes('once'))).toEqual([]);
});

test('a producer for each request gets a warning, holds few streams and is collected', async () => {
  const world = await open();
  const lines = [];
  const client = await anotherClient(world, { logger: recordingLogger(lines) });
  const refs = [];
  const request = async () => {
    const producer = client.producer();
    refs.push(new WeakRef(producer));
    await world.run(producer.send({ topic: 't', partition: 0, value: 'x' }));
  };
  for (let count = 0; count < 300; count++) await request();
  expect(world.wire.openStreams).toBeLessThan(140);
  expect(lines.filter(({ level }) => level === 'warn')).toMatchObject([
    { message: expect.stringContaining('Make one producer') },
  ]);
  await world.pass(31_000);
  // V8's compiler may hold a few. A leak would hold all that had streams.
  expect(await held(refs)).toBeLessThan(10);
});

test('producers that come back after a rest hold a limited number of streams, too', () => {
  const hosts = new ProducerHosts({ monotonicMs: () => 0 }, recordingLogger([]));
  let awake = 0;
  for (let count = 0; count < 3_000; count++) {
    const host = hosts.add(
      () => awake++,
      () => awake--,
    );
    const rest = () => host.onRest(rest);
    host.onWake();
    rest();
    host.onWake();
    host.onIdle(rest);
  }
  expect(awake).toBe(1_024);
});

test('closing the client also closes a producer that rests', async () => {
  const { client, send, pass, run } = await open();
  await pass(31_000);
  await run(client.close());
  expect(await send(0, 'x')).toBe('CLOSED');
});
