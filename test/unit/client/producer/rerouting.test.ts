import { expect, test } from 'vitest';
import { partitionForKey } from '../../../../src/client/producer/partitioner.ts';
import { anotherClient, clientWorld } from '../../../support/client-world.ts';

const STRINGS = { key: 'string', value: 'string' };
const KEYS = [...'abcdefghijkl'];

/** A topic `u` that a producer has used, and the admin of another client. */
async function used(partitionCount = 1, options = {}) {
  const world = await clientWorld({ nodes: 3 });
  const { run, client } = world;
  const admin = (await anotherClient(world)).admin();
  await run(admin.createTopic({ name: 'u', partitionCount }));
  const producer = client.producer({ ...STRINGS, ...options });
  await run(producer.send({ topic: 'u', value: 'first' }));
  return {
    ...world,
    admin,
    producer,
    async grow(totalCount: number) {
      await run(admin.createPartitions([{ name: 'u', totalCount }]));
      await world.pass(500);
    },
    async remake(partitionCount: number) {
      await run(admin.deleteTopic('u'));
      await run(admin.createTopic({ name: 'u', partitionCount }));
      await world.pass(500);
    },
    /** The records with a key, as `KEY@PARTITION` with their values in order. */
    async stored() {
      const reading = { topics: ['u'], from: 'earliest', until: 'end', ...STRINGS };
      const records = await run(Array.fromAsync((await anotherClient(world)).consumer(reading)));
      const found = {};
      for (const { key, partition, value } of records.filter(({ key }) => key !== null))
        found[`${key}@${partition}`] = (found[`${key}@${partition}`] ?? '') + value;
      return found;
    },
  };
}

const expected = (count: number, values: string) =>
  Object.fromEntries(KEYS.map((key) => [`${key}@${partitionForKey(key, count)}`, values]));
const recordsOf = (value: string) => KEYS.map((key) => ({ topic: 'u', key, value }));

test.each([
  ['grow', 1, 6],
  ['grow', 3, 4],
  ['remake', 1, 6],
  ['remake', 6, 2],
])('after %s from %i to %i, each key is in its new partition, in order', async (how, from, to) => {
  const world = await used(from);
  await world[how](to);
  const sends = [];
  for (const value of '0123456789') {
    sends.push(...recordsOf(value).map((record) => world.producer.send(record)));
    await world.pass(Number(value) % 3);
  }
  const receipts = await world.run(Promise.all(sends));
  expect(receipts.map(({ partition }) => partition)).toEqual(
    receipts.map((_, at) => partitionForKey(KEYS[at % KEYS.length], to)),
  );
  expect(await world.stored()).toEqual(expected(to, '0123456789'));
});

test('records that wait for space keep their order, too', async () => {
  const { producer, grow, run, stored } = await used(2, { bufferBytes: 1024, batchBytes: 1024 });
  await grow(5);
  await run(Promise.all([...'0123456789'].map((value) => producer.sendBatch(recordsOf(value)))));
  expect(await stored()).toEqual(expected(5, '0123456789'));
});

test('a record stays in the partition that its caller has named', async () => {
  const { producer, grow, run, stored } = await used();
  await grow(6);
  const named = { topic: 'u', key: 'named', value: 'x', partition: 0 };
  expect(partitionForKey(named.key, 6)).not.toBe(0);
  await run(producer.sendBatch([named, ...recordsOf('1')]));
  expect(await stored()).toEqual({ 'named@0': 'x', ...expected(6, '1') });
});

test("the application's partitioner is asked again", async () => {
  const partitioner = (_topic, _key, count) => count - 1;
  const { producer, grow, run } = await used(1, { partitioner });
  await grow(4);
  expect(await run(producer.send(recordsOf('1')[0]))).toMatchObject({ partition: 3 });
});

test('closing waits for the records that are routed again', async () => {
  const { producer, grow, run, stored } = await used();
  await grow(6);
  void producer.sendBatch(recordsOf('1'));
  await run(producer.close());
  expect(await stored()).toEqual(expected(6, '1'));
});

test('a transaction goes on', async () => {
  const { client, admin, env, run, stored } = await used();
  const producer = client.producer({ ...STRINGS, transactionalId: 'tx' });
  await run(
    producer.transaction(async (tx) => {
      await tx.send({ topic: 'u', value: 'first' });
      await admin.createPartitions([{ name: 'u', totalCount: 6 }]);
      await new Promise((resolve) => env.timers.after(500, resolve));
      void tx.sendBatch(recordsOf('1'));
      void tx.sendBatch(recordsOf('2'));
    }),
  );
  expect(await stored()).toEqual(expected(6, '12'));
});

test('a batch whose response was lost is not stored a second time elsewhere', async () => {
  const { producer, grow, run, stored, wire, pass } = await used();
  wire.onProduce = () => 'drop after';
  const sent = producer.sendBatch(recordsOf('1'));
  await pass(100);
  await grow(6);
  wire.onProduce = () => 'answer';
  await run(sent);
  expect(await stored()).toEqual(expected(1, '1'));
});

test('batches that were lost on their way follow their keys', async () => {
  const { producer, grow, run, stored, wire, pass } = await used();
  wire.onProduce = () => 'drop before';
  const sent = [producer.sendBatch(recordsOf('1'))];
  await pass(100);
  sent.push(producer.send({ topic: 'u', value: 'no key' }), producer.sendBatch(recordsOf('2')));
  await grow(6);
  wire.onProduce = () => 'answer';
  await run(Promise.all(sent));
  expect(await stored()).toEqual(expected(6, '12'));
});

test('a batch whose response was lost is not stored a second time in a topic made again', async () => {
  const { producer, remake, run, wire, pass, failure, stored } = await used(2);
  let old: Uint8Array | undefined;
  let lags = false;
  wire.aroundCall = async (method, send) => {
    const response = await send();
    if (method !== 'DescribeTopics') return response;
    old ??= response.slice();
    return lags ? old : response;
  };
  wire.onProduce = () => 'drop after';
  const first = producer.send({ topic: 'u', value: 'x' });
  await pass(100);
  wire.onProduce = () => 'answer';
  await run(first);
  await remake(1);
  await run(producer.sendBatch(recordsOf('1')));
  lags = true;
  let requests = 0;
  wire.onProduce = () => (requests++ === 0 ? 'drop after' : 'answer');
  const failed = producer.sendBatch(recordsOf('2'));
  failed.catch(() => {});
  await pass(500);
  lags = false;
  expect(await failure(failed)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  expect(await stored()).toEqual(expected(1, '12'));
});

test('records that were sent while the topic was gone go to its new partitions', async () => {
  const { producer, admin, run, pass, stored } = await used();
  await run(admin.deleteTopic('u'));
  const sent = producer.sendBatch(recordsOf('1'));
  await pass(500);
  await run(admin.createTopic({ name: 'u', partitionCount: 6 }));
  await run(sent);
  expect(await stored()).toEqual(expected(6, '1'));
});

test('brokers that lag do not keep the new number from a producer', async () => {
  const { producer, admin, grow, run, wire, elapsedMs } = await used();
  let [nodeId, old] = [0, new Uint8Array()];
  wire.onCall = (_, id) => {
    nodeId = id;
  };
  wire.aroundCall = async (_, send) => {
    old = await send();
    return old.slice();
  };
  const [{ leaderId }] = (await run(admin.describeTopic('u'))).partitions;
  wire.aroundCall = async (method, send) =>
    method === 'DescribeTopics' && nodeId !== leaderId ? old.slice() : send();
  await grow(6);
  const sinceMs = elapsedMs();
  await run(producer.sendBatch(recordsOf('1')));
  expect(elapsedMs() - sinceMs).toBeLessThan(2_000);
});

test('records that are routed again do not linger in a flush', async () => {
  const { client, grow, run, elapsedMs } = await used();
  const producer = client.producer({ ...STRINGS, lingerMs: 5_000, alwaysLinger: true });
  await run(producer.send({ topic: 'u', value: 'first' }));
  await grow(6);
  const sinceMs = elapsedMs();
  void producer.sendBatch(recordsOf('1'), { signal: new AbortController().signal });
  await run(producer.flush());
  expect(elapsedMs() - sinceMs).toBeLessThan(1_000);
});
