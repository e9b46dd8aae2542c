import { hash } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { FetchQueue } from '../../../../src/api/gateway/fetch-queue.ts';
import { RecordCache } from '../../../../src/api/gateway/records.ts';
import { gatewayWorld, numbers } from './gateway-world.ts';

async function withBacklog({
  partitions = 1,
  batches,
  each = 100,
  bytes = 100,
  settings = {},
  compression = 'none',
}) {
  const world = await gatewayWorld(partitions, { nodes: 1, settings });
  const producer = world.root.producer({ batchBytes: 2 ** 19, compression });
  const records = numbers(partitions * each).map((at) => ({
    topic: 't',
    // Compresses to about a tenth.
    value: Buffer.concat([hash('md5', at, 'buffer')], bytes),
    partition: at % partitions,
  }));
  for (const _ of numbers(batches)) await world.run(producer.sendBatch(records));
  return world;
}

test.for([{ limit: 100 }, { limit: 500 }, { limit: 500, compression: 'gzip', bytes: 1_000 }])(
  "a quiet topic's record waits for one round of turns: %o",
  async ({ limit, ...backlog }) => {
    const { ask, run, admin } = await withBacklog({ partitions: 4, batches: 100, ...backlog });
    await run(admin.createTopic({ name: 'quiet', partitionCount: 1 }));
    const request = { topics: ['t', 'quiet'], limit };
    let response = await ask('consume', request);
    for (const _ of numbers(25))
      response = await ask('consume', { ...request, cursor: response.cursor });
    await ask('send', { topic: 'quiet', records: [{}] });
    let ahead = 0;
    while (!response.records.some(({ topic }) => topic === 'quiet')) {
      ahead += response.records.length;
      response = await ask('consume', { ...request, cursor: response.cursor });
    }
    expect(ahead).toBeLessThan(10 * limit);
  },
);

test('large records get large fetches', async () => {
  const { drain } = await withBacklog({ batches: 50, each: 4, bytes: 10_000 });
  using fetches = vi.spyOn(FetchQueue.prototype, 'waitFor');
  expect((await drain('consume')).values).toHaveLength(200);
  expect(fetches.mock.calls.length).toBeLessThan(8);
});

test.for([
  { what: 'small batches', members: 8, each: 100, batches: 50, mostEvictions: 0 },
  { what: 'large batches', members: 8, each: 1_500, batches: 2, mostEvictions: 60 },
])(
  'members that take turns on a full node mostly keep their caches: $what',
  async ({ members, mostEvictions, ...backlog }) => {
    const settings = { 'gateway.memory.bytes': '2500000' };
    const { ask } = await withBacklog({ ...backlog, settings });
    using evictions = vi.spyOn(RecordCache.prototype, 'drop');
    const cursors = {};
    for (const round of numbers(10)) {
      for (const group of numbers(members)) {
        const { cursor, records } = await ask('consume', {
          group,
          limit: 10,
          cursor: cursors[group],
        });
        cursors[group] = cursor;
        expect(records[0].offset).toBe(10 * round);
      }
    }
    expect(evictions.mock.calls.length).toBeLessThanOrEqual(mostEvictions);
  },
);

test('without a limit, `Read` fills its response', async () => {
  const { ask } = await withBacklog({ batches: 2, each: 1_500, bytes: 20 });
  expect((await ask('read')).records).toHaveLength(3_000);
});

test('small records do not push a large one past the 4 MiB that gRPC takes', async () => {
  const { root, run, drain } = await gatewayWorld(1, {
    nodes: 1,
    settings: { 'message.max.bytes': '5000000' },
  });
  const producer = root.producer({ batchBytes: 2 ** 19, compression: 'gzip' });
  await run(producer.sendBatch(Array(3_000).fill({ topic: 't', value: Buffer.alloc(200) })));
  await run(producer.send({ topic: 't', value: Buffer.alloc(3_800_000) }));
  expect((await drain('read')).values).toHaveLength(3_001);
});

test.for(['none', 'gzip'])('nor do those of its own batch: %s', async (compression) => {
  const { root, run, drain } = await gatewayWorld(1, {
    nodes: 1,
    settings: { 'message.max.bytes': '5000000' },
  });
  const values = [...Array(3_000).fill(200), 3_800_000, 200].map((bytes) => Buffer.alloc(bytes));
  const producer = root.producer({ batchBytes: 4_900_000, compression });
  await run(producer.sendBatch(values.map((value) => ({ topic: 't', value }))));
  expect((await drain('read')).values).toHaveLength(3_002);
});

test.for([
  { what: 'grows for a quick caller', msOf: () => 0, sizes: [500, 1_000, 2_000, 4_000, 4_000] },
  { what: 'stays for a slow one', msOf: () => 50, sizes: [500, 500, 500] },
  { what: 'falls at once', msOf: (call) => (call === 1 ? 5 : 0), sizes: [500, 1_000, 500, 1_000] },
  { what: 'is not that of a request', msOf: () => 0, limit: 500, sizes: [500, 500, 500] },
])('the default limit of `Consume` $what', async ({ msOf, limit, sizes }) => {
  const { ask, pass } = await withBacklog({ batches: 1, each: 12_000, bytes: 16 });
  let cursor = '';
  for (const [call, size] of sizes.entries()) {
    const response = await ask('consume', { cursor, limit });
    expect([response.records.length, response.warnings]).toEqual([size, []]);
    cursor = response.cursor;
    await pass(size * msOf(call));
  }
});

test('a quick caller that turns slow is warned once, and gets through', async () => {
  const { ask, pass } = await withBacklog({ batches: 1, each: 3_500, bytes: 16 });
  const [finished, warnings] = [new Set<number>(), [] as string[]];
  for (let cursor = '', call = 0; ; call++) {
    const response = await ask('consume', { cursor, leaseMs: 12_000 });
    warnings.push(...response.warnings);
    if (response.records.length === 0) break;
    for (const { offset } of response.records) finished.add(offset);
    await pass(call < 2 ? 0 : 10 * response.records.length);
    cursor = response.cursor;
  }
  expect([finished.size, warnings]).toEqual([
    3_500,
    [expect.stringContaining('lease has run out')],
  ]);
});

test('a large record also begins a response when records of other times lie before it', async () => {
  const { root, run, drain } = await gatewayWorld(1, {
    nodes: 1,
    settings: { 'message.max.bytes': '5000000' },
  });
  const timestampMs = 1_700_000_000_000;
  const record = (bytes, lateMs = 0) => ({
    topic: 't',
    value: Buffer.alloc(bytes),
    timestampMs: timestampMs + lateMs,
  });
  const records = [...Array(3_000).fill(record(200)), record(1, -1), record(3_800_000), record(2)];
  await run(root.producer({ batchBytes: 4_900_000 }).sendBatch(records));
  const { values } = await drain('read', { fromTimestampMs: timestampMs });
  expect(values.map(({ length }) => length).slice(2_999)).toEqual([200, 3_800_000, 2]);
});

test('nor do the earlier events of its key', async () => {
  const { root, admin, run, ask } = await gatewayWorld(1, {
    nodes: 1,
    settings: { 'message.max.bytes': '5000000' },
  });
  await run(admin.createTopic({ name: 's', configs: { 'key.index': 'events' } }));
  for (const bytes of [900_000, 3_500_000])
    await run(root.eventStore('s').append('k', [Buffer.alloc(bytes)], { expected: 'any' }));
  const request = { topic: 's', key: Buffer.from('k') };
  const first = await ask('read', request);
  const second = await ask('read', { ...request, cursor: first.cursor });
  expect([first, second]).toMatchObject([
    { version: 0, records: [{ offset: 0 }] },
    { version: 1, records: [{ offset: 1 }] },
  ]);
});

test('small jobs do not push a large one past those 4 MiB', async () => {
  const { root, admin, run, drain } = await gatewayWorld(1, {
    nodes: 1,
    settings: { 'message.max.bytes': '5000000' },
  });
  await run(admin.createQueue('q', { topics: ['t'] }));
  const sizes = [...Array(8).fill(100_000), 3_800_000, 2];
  const producer = root.producer({ batchBytes: 4_900_000 });
  await run(producer.sendBatch(sizes.map((bytes) => ({ topic: 't', value: Buffer.alloc(bytes) }))));
  const { values } = await drain('take', { limit: 100 });
  expect(values.map(({ length }) => length)).toEqual(sizes);
});
