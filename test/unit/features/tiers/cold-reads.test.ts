import { expect, test, vi } from 'vitest';
import { FetchOnce } from '../../../../src/core/broker/fetch/fetch-once.ts';
import { Archive } from '../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../src/features/backup/create.ts';
import { Transfer } from '../../../../src/features/backup/transfer.ts';
import { numbers, padded, TIERED, tierWorld } from '../../../support/tier-world.ts';
import { MemoryStore } from '../backup/backup-world.ts';

const HANGS = { afterMs: Number.POSITIVE_INFINITY };

test('a search by time finds the first record of that time, in the bucket or on the disk', async () => {
  const { fill, admin, run, replica, bucket } = await tierWorld({
    configs: { 'retention.ms': -1 },
  });
  const timeOf = (n) => ({ 20: 9_000, 50: 8_000, 70: 8_000 })[n] ?? 10 * n + ((n * 37) % 200);
  await fill(100, (n) => ({ timestampMs: timeOf(n) }));
  const find = async (time) => (await run(replica().log.offsetForTime(time, 100)))?.offset;
  for (const [start, largest] of [
    [0, 20],
    [21, 50],
    [71, 97],
  ]) {
    await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: start }]));
    const kept = numbers(start, 100).map(Number);
    for (let time = 0; time < 1_300; time += 13)
      expect(await find(time)).toBe(kept.find((n) => timeOf(n) >= time));
    expect(await find('largest')).toBe(largest);
  }
  bucket.fateOf = () => HANGS;
  expect(await find(10_000)).toBeUndefined();
  await expect(find(0)).rejects.toThrow('the bucket cannot give');
});

test('a reader waits while the bucket hangs, gets its other topics meanwhile, and skips nothing', async () => {
  const { client, admin, producer, bucket, run, pass } = await tierWorld();
  await run(
    admin.createTopic({
      name: 'cold',
      partitionCount: 40,
      configs: { ...TIERED, 'segment.ms': 100 },
    }),
  );
  await run(
    producer.sendBatch(
      numbers(0, 40).map((value) => ({ topic: 'cold', partition: Number(value), value })),
    ),
  );
  await pass(5_000);
  bucket.fateOf = () => HANGS;
  const seen = [];
  const consumer = client.consumer({ topics: ['cold', 't'], from: 'earliest', value: 'string' });
  void Array.fromAsync(consumer, ({ value }) => void seen.push(value));
  await pass(1_000);
  await run(producer.send({ topic: 't', value: 'hot' }));
  await pass(500);
  expect(seen).toEqual(['hot']);
  await pass(600_000);
  bucket.fateOf = () => undefined;
  await pass(30_000);
  expect(seen.slice(1).sort()).toEqual(numbers(0, 40).sort());
});

test('a replay is whole although its partitions do not fit into the cache', async () => {
  const { admin, producer, run, pass, replay } = await tierWorld({
    settings: { 'remote.storage.cache.bytes': '1MiB' },
  });
  const configs = { ...TIERED, 'segment.bytes': '4MiB', 'segment.ms': 1_000 };
  await run(admin.createTopic({ name: 'u', partitionCount: 10, configs }));
  await run(
    producer.sendBatch(
      numbers(0, 12_000).map((n) => ({ topic: 'u', partition: n % 10, value: padded(n) })),
    ),
  );
  await pass(6_000);
  expect(
    (await run(admin.describeTiers())).partitions.filter(({ localBytes }) => localBytes > 0),
  ).toEqual([]);
  expect((await run(replay('u'))).sort()).toEqual(numbers(0, 12_000).sort());
});

test.for([
  ['is missing', () => undefined],
  ['has a wrong leader epoch', (bytes) => bytes.with(15, 9)],
  ['has a damaged index', (bytes) => bytes.with(-80, bytes.at(-80) ^ 1)],
  ['is cut short', (bytes) => bytes.subarray(0, 5_000)],
  ['has the content of another', (_, other) => other],
])('a chunk that %s is named, and readers go on when it is back', async ([, damage]) => {
  const { fill, bucket, admin, run, pass, replica, replay, clientLog } = await tierWorld();
  await fill(50);
  const [name, other] = bucket.names('.chunk');
  const whole = bucket.objects.get(name);
  const bytes = damage(whole.bytes, bucket.objects.get(other).bytes);
  if (bytes === undefined) bucket.objects.delete(name);
  else bucket.objects.set(name, { ...whole, bytes });
  const { damaged } = await run(admin.verifyTier({ topic: 't', partition: 0 }));
  expect(damaged).toMatchObject([{ name }]);
  const read = await run(replica().log.read(damaged[0].fromOffset, 1, 50, 'point'));
  expect(read).toMatchObject({
    error: { name: 'KAFKA_STORAGE_ERROR' },
    detail: expect.stringContaining(name),
  });
  const replayed = replay();
  await pass(5_000);
  expect(
    clientLog.filter(({ level, message }) => level === 'warn' && message.includes(name)),
  ).toHaveLength(1);
  bucket.objects.set(name, whole);
  expect(await run(replayed)).toEqual(numbers(0, 50));
});

test('a verification of a slow bucket goes on over many requests', async () => {
  const { fill, bucket, admin, run, replica } = await tierWorld();
  await fill(200);
  bucket.fateOf = () => ({ afterMs: 1_000 });
  expect(await run(admin.verifyTier({ topic: 't', partition: 0 }))).toEqual({
    bytes: replica().tierPointer().bytes,
    damaged: [],
  });
});

test('a search for the time of an uploaded record that is on the disk needs no bucket', async () => {
  const { run, pass, fill, bucket, replica } = await tierWorld({
    configs: { 'retention.ms': -1, 'local.retention.bytes': 40_000 },
  });
  await fill(100, (n) => ({ timestampMs: 1_000 + n }));
  bucket.fateOf = () => HANGS;
  await pass(35_000);
  expect((await run(replica().log.offsetForTime(1_080, 100))).offset).toBe(80);
});

test('reads of old keys hold up no other while the bucket is very slow, and end', async () => {
  const { client, run, pass, fill, bucket } = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all' },
  });
  await fill(310, (n) => ({ key: `${n}` }));
  bucket.fateOf = () => ({ afterMs: 5_000 });
  const store = client.eventStore('t', { value: 'string' });
  const done = [];
  const read = async (key) => done.push((await Array.fromAsync(store.read(key)))[0].value.trim());
  const cold = Promise.all(numbers(0, 300).map(read));
  await pass(500);
  void read('309');
  await pass(2_000);
  expect(done).toEqual(['309']);
  await run(cold);
  expect(done.slice(1).sort()).toEqual(numbers(0, 300).sort());
});

test('a queue counts its jobs while the bucket hangs', async () => {
  const { admin, run, pass, fill, bucket } = await tierWorld();
  await fill(50);
  bucket.fateOf = () => HANGS;
  await run(admin.createQueue('q', { topics: ['t'] }));
  await pass(5_000);
  expect((await run(admin.describeQueue('q'))).waiting).toBe(50);
});

test('a backup takes a quiet topic, which has many small chunks', async () => {
  const { client, producer, servers, bucket, run, pass, replica } = await tierWorld({
    configs: { 'segment.ms': 100 },
  });
  for (const value of numbers(0, 300)) {
    await run(producer.send({ topic: 't', value }));
    await pass(500);
  }
  // As slow as two years of hourly chunks at 35 ms.
  bucket.fateOf = () => ({ afterMs: 2_000 });
  const { env } = servers.clients;
  const warn = () => {};
  const transfer = new Transfer(env);
  const cluster = new Cluster(client, env, undefined, warn);
  await run(createBackup({ archive: new Archive(new MemoryStore()), warn, transfer, cluster }));
  expect(transfer.doneBytes).toBeGreaterThanOrEqual(replica().remoteBytes);
});

test('a Kafka reader that fetches once a minute gets old records beside recent ones', async () => {
  const { admin, producer, servers, fill, run, pass, replica } = await tierWorld();
  await run(admin.createTopic({ name: 'hot', partitionCount: 1 }));
  await fill(50);
  const { timers, clock } = servers.node(1).machine.env;
  const lookup = ({ topic }) => ({ partition: replica(1, topic) });
  const terms = { minBytes: 1, maxBytes: 1e7, maxWaitMs: 500, isolation: 'read_uncommitted' };
  let bytes = 0;
  for (let offset = 0; offset < 5; offset++) {
    await run(producer.send({ topic: 'hot', value: 'x' }));
    const requests = [
      { topic: 't', offset: 0, maxBytes: 1e6 },
      { topic: 'hot', offset, maxBytes: 1e6 },
    ];
    bytes += (await run(new FetchOnce(timers, clock, lookup, requests, terms).answered))[0].bytes;
    await pass(60_000);
  }
  expect(bytes).toBeGreaterThan(0);
});

/** 3 MB in the bucket, and the reads of chunks from then on. The first ten events are ann's. */
async function largeStore() {
  const world = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all', 'segment.bytes': '256KiB' },
  });
  await world.fill(150, (n) => ({ key: n < 10 ? 'ann' : 'other', value: 'x'.repeat(20_000) }));
  const reads = [];
  world.bucket.fateOf = ({ name }) => void (name.endsWith('.chunk') && reads.push(name));
  return { ...world, reads };
}

test('a read of a key whose events follow each other is no replay', async () => {
  const { client, run, pass, reads } = await largeStore();
  const events = await run(
    Array.fromAsync(client.eventStore('t', { value: 'string' }).read('ann')),
  );
  await pass(2_000);
  expect([events.length, new Set(reads).size]).toEqual([10, 1]);
});

test('a slow reader loads nothing again and again', async () => {
  const { replica, run, pass, reads } = await largeStore();
  for (let at = 0; at < 130; await pass(20_000))
    at = (await run(Promise.resolve(replica().log.read(at, 150_000, 150, 'sequential'))))
      .nextOffset;
  // Each chunk takes two requests, for its index and its batches.
  expect(reads.length).toBeLessThan(2.5 * new Set(reads).size);
});

test('a replay of many partitions loads its bytes about once', async () => {
  const { admin, producer, services, run, pass, replay } = await tierWorld({
    settings: { 'remote.storage.cache.bytes': '16MiB' },
  });
  const configs = { ...TIERED, 'segment.bytes': '8MiB', 'segment.ms': 5_000 };
  await run(admin.createTopic({ name: 'u', partitionCount: 15, configs }));
  const value = 'x'.repeat(100_000);
  for (let n = 0; n < 900; n++) await run(producer.send({ topic: 'u', partition: n % 15, value }));
  await pass(20_000);
  const read = vi.spyOn(services().tiers.bucket, 'read');
  expect(await run(replay('u'))).toHaveLength(900);
  const loaded = read.mock.calls.reduce((sum, [, , range]) => sum + (range?.length ?? 0), 0);
  expect(loaded / 90e6).toBeGreaterThan(1);
  expect(loaded / 90e6).toBeLessThan(1.3);
});

test('a Kafka reader crosses more aborted batches than the cache keeps', async () => {
  const { client, servers, fill, run, pass, replica } = await tierWorld();
  const aborted = client
    .producer({ transactionalId: 'x', value: 'string' })
    .transaction(async (tx) => {
      for (const n of numbers(0, 700)) await tx.send({ topic: 't', value: n });
      throw new Error('on purpose');
    });
  await expect(run(aborted)).rejects.toThrow('on purpose');
  await fill(20);
  const { timers, clock } = servers.node(1).machine.env;
  const lookup = () => ({ partition: replica() });
  const terms = { minBytes: 1, maxBytes: 1e7, maxWaitMs: 500, isolation: 'read_committed' };
  const requests = [{ topic: 't', offset: 0, maxBytes: 1e6 }];
  const sizes = [];
  // The cache empties between two fetches.
  for (; sizes.length < 4; await pass(340_000))
    sizes.push(
      (await run(new FetchOnce(timers, clock, lookup, requests, terms).answered))[0].bytes,
    );
  expect([sizes[0], sizes.at(-1) > 0]).toEqual([0, true]);
});

test('a rate changes at once, and a reader that has gone leaves little before the next', async () => {
  const { admin, replica, replay, servers, run, pass, reads } = await largeStore();
  const setRate = (rate) =>
    run(
      admin.alterBrokerConfigs({ set: { 'remote.log.manager.fetch.max.bytes.per.second': rate } }),
    );
  await setRate(100_000);
  const startMs = servers.scheduler.nowMs;
  for (let at = 0; at < 50;)
    at = (await run(Promise.resolve(replica().log.read(at, 1e6, 150, 'sequential')))).nextOffset;
  expect(servers.scheduler.nowMs - startMs).toBeGreaterThan(7_000);
  reads.length = 0;
  await pass(20_000);
  expect(reads.length).toBeLessThan(2);
  await setRate(1);
  const records = [];
  void replay().then((all) => records.push(...all));
  await pass(5_000);
  expect(records).toEqual([]);
  await setRate(0);
  await pass(2_000);
  expect(records).toHaveLength(150);
});

test('a read of a key is no replay where one has passed long ago', async () => {
  const { client, replica, bucket, fill, run, pass } = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all', 'segment.bytes': '256KiB' },
  });
  await fill(150, (n) => ({ key: n >= 98 && n < 108 ? 'ann' : 'other', value: 'x'.repeat(2e4) }));
  for (let at = 0; at < 130;)
    at = (await run(Promise.resolve(replica().log.read(at, 100_000, 150, 'sequential'))))
      .nextOffset;
  await pass(340_000);
  const reads = new Set();
  bucket.fateOf = ({ name }) => void (name.endsWith('.chunk') && reads.add(name));
  await run(Array.fromAsync(client.eventStore('t', { value: 'string' }).read('ann')));
  await pass(2_000);
  // Her events lie in two chunks. A replay would load a third one ahead.
  expect(reads.size).toBe(2);
});
