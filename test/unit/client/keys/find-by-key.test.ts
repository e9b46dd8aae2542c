import { expect, test } from 'vitest';
import { readMessages } from '../../../../src/tools/console/records/messages.ts';
import { anotherClient, clientWorld } from '../../../support/client-world.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { keysWorld } from './keys-world.ts';

/** The key `k` has the values 0 to 119, spread over three partitions, among other keys. */
async function open() {
  const world = await keysWorld(2);
  const { client, run } = world;
  await run(client.admin().createTopic({ name: 'clicks', partitionCount: 3 }));
  const producer = client.producer({ key: 'string', value: 'json' });
  const records = Array.from({ length: 120 }, (_, value) =>
    ['k', 'other'].map((key) => ({
      topic: 'clicks',
      partition: value % 3,
      key,
      value,
      timestampMs: 1_000 + value,
    })),
  );
  await run(Promise.all(records.flat().map((record) => producer.send(record))));
  const index = () =>
    run(client.admin().alterConfigs([{ name: 'clicks', set: { 'key.index': 'lookup' } }]));
  const find = async (options, topic = 'clicks') =>
    (await run(client.findByKey(topic, 'k', { value: 'json', ...options }))).map(
      ({ value }) => value,
    );
  return { ...world, index, find };
}

test('finds the records of a key in all partitions, by time', async () => {
  const { index, find } = await open();
  await expect(find({})).rejects.toThrow('varve topic alter clicks --config key.index=lookup');
  await index();
  expect(await find({ limit: 4 })).toEqual([119, 118, 117, 116]);
  expect(await find({ limit: 4, order: 'oldest' })).toEqual([0, 1, 2, 3]);
  expect(await find({})).toHaveLength(100);
  expect(await find({ partition: 1, after: 0, before: 6 })).toEqual([7, 4]);
  await expect(find({ before: 6 })).rejects.toThrow('they need `partition`');
  await expect(find({ partition: 3 })).rejects.toThrow('from 0 to 2');
  await expect(find({ limt: 3 })).rejects.toThrow('limt');
});

test('finds the events of a key, and its value in a table', async () => {
  const { client, store, run, find } = await open();
  await run(store.append('k', [1, 2], { expected: 'none' }));
  for (const value of [3, 4]) await run(client.table('t', { value: 'json' }).put('k', value));
  expect([await find({}, 'e'), await find({}, 't')]).toEqual([[2, 1], [4]]);
});

test('the console finds by the index what it finds by a scan, and reads no other record', async () => {
  const { client, env, run, index } = await open();
  const search = async (order) => {
    const places = [];
    for (let cursor: unknown, remaining = 1; remaining > 0;) {
      const query = { topic: 'clicks', key: 'k', order, cursor };
      const page = await run(
        readMessages(query, { client, env, signal: new AbortController().signal }),
      );
      places.push(...page.messages.map(({ partition, offset }) => `${partition}@${offset}`));
      ({ cursor, remaining } = page);
    }
    return places;
  };
  const scanned = [await search('newest'), await search('oldest')];
  expect(scanned[0]).toHaveLength(120);
  await index();
  client.consumer = () => expect.unreachable();
  expect([await search('newest'), await search('oldest')]).toEqual(scanned);
});

test('a search ends at its time limit although only the first of its partitions is silent', async () => {
  const { client, cluster, run, pass, failure, elapsedMs } = await clientWorld({ nodes: 2 });
  await cluster.addTopic('clicks', 2);
  await cluster.move('clicks', 0, 2);
  await cluster.move('clicks', 1, 1);
  await run(client.admin().alterConfigs([{ name: 'clicks', set: { 'key.index': 'lookup' } }]));
  await pass(100);
  await run(client.findByKey('clicks', 'k'));
  cluster.servers.wires.cut('clients', hostOf(2));
  const startMs = elapsedMs();
  const { code } = await failure(client.findByKey('clicks', 'k', { timeoutMs: 300 }));
  expect(code).toBe('REQUEST_TIMED_OUT');
  // A simulated timer is up to 1.5 ms late.
  expect(elapsedMs() - startMs).toBeGreaterThanOrEqual(299.5);
  expect(elapsedMs() - startMs).toBeLessThanOrEqual(301.5);
});

test('a search asks for its topic only if that has changed, and then misses nothing', async () => {
  const world = await open();
  const { run, wire, index, find } = world;
  await index();
  const other = await anotherClient(world);
  const send = (partition: number) =>
    run(
      other
        .producer({ key: 'string', value: 'json' })
        .send({ topic: 'clicks', partition, key: 'k', value: 'new' }),
    );
  await find({});
  const calls = [];
  wire.aroundCall = (method, call) => {
    calls.push(method);
    return call();
  };
  expect([await find({ limit: 1 }), calls]).toEqual([[119], []]);
  await run(other.admin().createPartitions([{ name: 'clicks', totalCount: 4 }], { force: true }));
  await send(3);
  expect(await find({ limit: 2 })).toEqual(['new', 119]);
  await run(other.admin().deleteTopic('clicks', { purge: true }));
  const configs = { 'key.index': 'lookup' };
  await run(other.admin().createTopic({ name: 'clicks', partitionCount: 4, configs }));
  const beforeMs = world.elapsedMs();
  expect([await find({}), world.elapsedMs() - beforeMs < 500]).toEqual([[], true]);
});
