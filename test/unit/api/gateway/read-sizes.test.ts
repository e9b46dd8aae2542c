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
