import { expect, test } from 'vitest';
import { headerText, partitionForKey } from '../../../src/client/main.ts';
import { groupWorld, numbers, T0 } from './group/group-world.ts';

const all = { from: 'earliest', until: 'end' } as const;

test('a list of partitions is read, and no others', async () => {
  const { client, send, run } = await groupWorld(4);
  await send(numbers(0, 4), (partition) => ({ partition }));
  const consumer = client.consumer({ ...all, topics: [{ topic: 't', partitions: [0, 2] }] });
  const records = await run(Array.fromAsync(consumer));
  expect(records.map(({ partition }) => partition).sort()).toEqual([0, 2]);
  expect(() => client.consumer({ topics: [{ topic: 't', partitions: [] }] })).toThrow(
    'at least one',
  );
});

test('each unknown option is told once', async () => {
  const { client, admin, run, warnings } = await groupWorld();
  const producer = client.producer();
  for (const _ of [1, 2]) {
    await run(producer.send({ ...T0, value: 'x', header: {} }, { timeout: 1 }));
    client.consumer({ topics: [{ topic: 't', offset: 3 }] });
    await run(admin.listTopics({ validateOnly: true }));
    await run(client.projection('t', { initial: 0, apply() {}, from: 'latest' }).close());
  }
  expect(warnings().map((line) => /has no `(\w+)`/.exec(line)[1])).toEqual([
    ...['timeout', 'header', 'offset', 'validateOnly', 'from'],
  ]);
});

test('`close` of queues and projections warns of an unknown option', async () => {
  const { client, run, warnings } = await groupWorld();
  const database = { load() {}, clear() {}, write() {} };
  await run(client.queue('q').close({ force: true }));
  await run(client.projection('t', { initial: 0, apply() {} }).close({ save: false }));
  await run(client.databaseProjection('t', database).close({ timeout: 1 }));
  expect(warnings().join()).toMatch(/no `force`.*no `save`.*no `timeout`/);
});

test('a record that was read may be sent as it is, and its headers read as text', async () => {
  const { client, run, warnings } = await groupWorld(3);
  const producer = client.producer();
  const sent = await run(
    producer.send({ topic: 't', key: 'größe', value: 'x', headers: { kind: 'é' } }),
  );
  expect(sent.partition).toBe(partitionForKey('größe', 3));
  const [record] = await run(Array.fromAsync(client.consumer({ ...all, topics: ['t'] })));
  expect([headerText(record, 'kind'), headerText(record, 'none')]).toEqual(['é', undefined]);
  await run(producer.sendBatch([record, { ...record, timestampMs: -1 }]));
  expect(warnings()).toEqual([]);
});

test.each([
  ['INVALID_RECORD', { 'cleanup.policy': 'compact' }, { key: null }],
  ['INVALID_TIMESTAMP', { 'message.timestamp.before.max.ms': 60_000 }, { timestampMs: 5 }],
])('a record that is refused with %s fails alone', async (code, configs, flaw) => {
  const { client, cluster, admin, run } = await groupWorld();
  await run(admin.createTopic({ name: 'c', configs }));
  const producer = client.producer();
  const bad = [0, 17, 18, 99];
  // The second time the broker knows the producer, and several batches are in flight.
  for (const _ of [1, 2]) {
    const sends = numbers(0, 100).map((at) =>
      producer.send({ topic: 'c', key: 'k', value: `${at}`, ...(bad.includes(at) ? flaw : {}) }),
    );
    const outcomes = await run(Promise.allSettled(sends));
    expect(outcomes.flatMap(({ reason }, at) => (reason ? `${at} ${reason.code}` : []))).toEqual(
      bad.map((at) => `${at} ${code}`),
    );
  }
  const good = numbers(0, 100).filter((at) => !bad.includes(at));
  expect((await cluster.values('c')).map(Number)).toEqual([...good, ...good]);
});
