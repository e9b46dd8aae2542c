import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../src/base/model/errors.ts';
import { openClient } from '../../../src/client/client.ts';
import { SurvivingNode } from '../../../src/server/storage/quorum-recovery.ts';
import { DATA_DIR, hostOf } from '../../support/server-cluster.ts';
import { numbers, padded, SWEPT_MS, TIER_SETTINGS } from '../../support/tier-world.ts';
import { keyedBatch } from '../../unit/core/log/log-world.ts';
import { NODES, PLACE, tierCluster } from '../tiers/tier-cluster.ts';

const FAILS = { loses: 'request' } as const;
const HANGS = { afterMs: Number.POSITIVE_INFINITY };
const ANY_ID = { topicId: new Uint8Array(0), leaderEpoch: -1 };
const STRINGS = { key: 'string', value: 'string' } as const;

test('a deposed leader finishes its upload, and its successor has other segments', async () => {
  const { fill, replica, disturb, lead, pass, pointer, heal, run, replay, bucket, expectSwept } =
    await tierCluster();
  await fill(7);
  replica(2).log.roll();
  await fill(13);
  expect(pointer().endOffset).toBe(15);
  const late = disturb(/^1 put .*root/, { afterMs: 3_500 });
  await fill(20);
  // The successor commits nothing, so only the leader epoch speaks against the late commit.
  disturb(/^2 (put|get) .*(chunk|page|root)/, FAILS);
  await lead(2);
  await pass(1_500);
  expect(bucket.objects.has(late[0].name)).toBe(true);
  expect(pointer().endOffset).toBe(15);
  heal();
  await expectSwept();
  expect(pointer().endOffset).toBe(37);
  for (const id of NODES) {
    await lead(id);
    expect(await run(replay())).toEqual(numbers(0, 40));
  }
});

test('a commit succeeds, but its answer is lost', async () => {
  const { services, fill, pointer, run, replay, expectSwept } = await tierCluster();
  const { controller: api } = services();
  const changeTiers = api.changeTiers.bind(api);
  api.changeTiers = async (request) => {
    await changeTiers(request);
    if (request.pointer) throw new ApiError(Errors.REQUEST_TIMED_OUT);
  };
  await fill(40);
  await fill(40);
  await expectSwept();
  expect(pointer()).toMatchObject({ endOffset: 75, evictedTo: 75 });
  expect(await run(replay())).toEqual(numbers(0, 80));
});

test('a new leader counts bytes in both tiers once, and failed uploads never', async () => {
  const { fill, disturb, lead, heal, pass, replica, run, replay } = await tierCluster({
    'local.retention.bytes': '48000',
    'retention.bytes': '100000',
  });
  await fill(70);
  disturb(/put .*root/, { loses: 'answer' });
  await fill(30);
  await lead(2);
  heal();
  await pass(5_000);
  expect([replica(2).log.logStartOffset, replica(2).log.localStartOffset]).toEqual([0, 45]);
  await fill(30);
  // A chunk that reaches into the local part is not counted, so one more may stay.
  const { logStartOffset } = replica(2).log;
  expect([15, 30]).toContain(logStartOffset);
  expect(await run(replay())).toEqual(numbers(logStartOffset, 130));
});

test('an aborted transaction spans a seed, whose follower loses power and then leads', async () => {
  const { servers, client, call, run, fill, replica, start, until, lead, replay } =
    await tierCluster({ 'key.index': 'lookup' });
  const producer = client.producer({ ...STRINGS, transactionalId: 'x' });
  const id = await call(1, (api) => api.allocateProducerId());
  const timestampMs = servers.clients.clock.wallMs();
  const sendOnce = (node: number) => {
    const records = keyedBatch([['k', 'once']], {
      timestampMs,
      producer: { id, epoch: 0, baseSequence: 0 },
    });
    return call(node, (api) =>
      api.produce([{ ...PLACE, ...ANY_ID, records }], { acks: 'all', timeoutMs: 20_000 }),
    );
  };
  await call(1, (api) => api.findTransactionCoordinator('x'));
  servers.crash(3);
  await sendOnce(1);
  const aborted = producer.transaction(async (tx) => {
    for (let n = 0; n < 20; n++) await tx.send({ topic: 't', key: 'k', value: padded('aborted') });
    throw new Error('abort');
  });
  await expect(run(aborted)).rejects.toThrow('abort');
  await fill(3);
  await until(() => replica().log.localStartOffset === 16);
  const { disk } = servers.node(3).machine;
  let isSeeding = false;
  disk.onSync = (_, path) => {
    isSeeding ||= path.includes('evicted-part');
  };
  void servers.start(3, TIER_SETTINGS);
  await until(() => isSeeding);
  servers.crash(3, 'power');
  await start(3);
  await lead(3);
  expect(replica(3).log.localStartOffset).toBe(16);
  expect(await sendOnce(3)).toMatchObject([{ error: Errors.NONE, baseOffset: 0 }]);
  expect(await run(replay())).toEqual(['once', ...numbers(0, 3)]);
  expect(await run(client.findByKey('t', 'k', STRINGS))).toMatchObject([{ value: 'once' }]);
});

test('a seeded leader knows the version of a key whose events are all evicted', async () => {
  const { servers, client, run, until, replica, start, lead, disturb, heal } = await tierCluster({
    'key.index': 'events',
  });
  const store = client.eventStore('t', STRINGS);
  const append = (key, expected) => run(store.append(key, [padded(key)], { expected }));
  servers.crash(3);
  await append('ann', 'none');
  for (let n = 0; n < 20; n++) await append('other', 'any');
  await until(() => replica().log.isEvicted(0));
  disturb(/./, FAILS);
  await start(3);
  await lead(3);
  expect(replica(3).log.isEvicted(0)).toBe(true);
  await expect(append('ann', 'none')).rejects.toMatchObject({ code: 'VERSION_CONFLICT' });
  await append('ann', 0);
  heal();
  expect(await run(Array.fromAsync(store.read('ann')))).toMatchObject([
    { offset: 0 },
    { offset: 21 },
  ]);
});

test('a key is erased during its upload, and the leader dies while it rewrites', async () => {
  const world = await tierCluster({ 'key.index': 'events', 'segment.ms': '1s' });
  const { servers, client, run, until, pointer, disturb, heal, objectsWith, expectSwept } = world;
  const store = client.eventStore('t', STRINGS);
  const append = (key, text) => run(store.append(key, [padded(text)], { expected: 'any' }));
  const uploads = disturb(/put .*chunk/, { afterMs: 3_000 });
  for (let n = 0; n < 150; n++) {
    await append('other', n);
    if (n % 10 === 0) await append('ann', 'SECRET');
  }
  await until(() => uploads.length > 0);
  expect(pointer().endOffset).toBe(0);
  const { version } = await run(store.erase('ann'));
  heal();
  await until(() => pointer().evictedTo > version);
  // The successor has the objects in its cache that the sweep will remove.
  for (const id of [2, 3, 1]) {
    await world.lead(id);
    expect(await run(world.replay())).toContain('SECRET');
  }
  const { bytes } = pointer();
  world.jumpWall(13 * 3_600_000);
  await until(() => pointer().bytes < bytes);
  const rewrites = disturb(/^1 put .*chunk/, { afterMs: 4_000 });
  await until(() => rewrites.length > 0);
  servers.crash(1, 'power');
  await until(() => pointer(2).erasureSinceMs === 0);
  await expectSwept(2);
  expect(objectsWith('SECRET')).toEqual([]);
  expect(await run(world.replay())).toEqual([...numbers(0, 150), undefined]);
});

test.each([
  ['ends below the pointer', 0],
  ['contradicts the pointer', 60],
])('the bucket wins over an unclean leader that %s', async (_, ownRecords) => {
  const { servers, lead, fill, isolate, replica, until, heal, start, run, replay, admin, pass } =
    await tierCluster({ 'min.insync.replicas': '1', 'key.index': 'lookup' });
  await lead(1, [1, 2]);
  await fill(5);
  isolate(1);
  const timestampMs = servers.clients.clock.wallMs();
  for (let n = 0; n < ownRecords; n++)
    replica().append(keyedBatch([['k', 'never safe']], { timestampMs }), 'client');
  await until(() => replica().log.flushedOffset === 5 + ownRecords);
  servers.crash(1);
  heal();
  await fill(45);
  await until(() => replica(2).log.localStartOffset === 45);
  servers.crash(2);
  await start(1);
  await pass(5_000);
  await run(admin.electLeaders([PLACE], { unclean: true }));
  await until(() => replica().isLed);
  expect([replica().log.logStartOffset, replica().log.logEndOffset]).toEqual([0, 45]);
  await fill(20);
  await start(2);
  for (const id of [1, 2]) {
    await lead(id, [1, 2]);
    expect(await run(replay())).toEqual([...numbers(0, 45), ...numbers(50, 70)]);
  }
});

test.each(['runs', 'has stopped'])(
  'a copy of a cluster that %s neither sweeps nor purges',
  async (original) => {
    const { servers, fill, run, pass, replay, start, startCopies } = await tierCluster();
    await fill(50);
    if (original === 'has stopped') for (const id of NODES) servers.crash(id);
    await startCopies(NODES);
    if (original === 'runs') await fill(50);
    await pass(SWEPT_MS);
    const deps = { env: servers.clients.env, transport: servers.transport };
    const client = await run(openClient({ brokers: [`${hostOf(11)}:9095`] }, deps));
    await run(client.admin().deleteTopic('t', { purge: true }));
    await pass(SWEPT_MS);
    expect(servers.node(11).server.broker.services.tiers.problem).toContain('varve tier adopt');
    if (original === 'has stopped') {
      await start(...NODES);
      await fill(50);
    }
    expect(await run(replay())).toEqual(numbers(0, 100));
  },
);

test('the bucket hangs during a fetch of a cold and a hot partition', async () => {
  const world = await tierCluster({ 'key.index': 'lookup' });
  const { admin, client, producer, run, call, disturb, heal, pass, until, replica } = world;
  await run(admin.createTopic({ name: 'hot', partitionCount: 1 }));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await world.lead(1, NODES, 'hot');
  await run(producer.send({ topic: 'hot', value: 'recent' }));
  await world.fill(50, (n) => ({ key: `k${n}` }));
  const tables = replica().log.keyIndex.current;
  disturb(/./, HANGS);
  const jobs: string[] = [];
  const queue = client.queue('q', STRINGS);
  void queue.run({}, ({ value }) => void jobs.push(value.trim()));
  const found = client.findByKey('t', 'k3', { ...STRINGS, timeoutMs: 120_000 });
  const requests = ['t', 'hot'].map((topic) => ({
    ...PLACE,
    ...ANY_ID,
    topic,
    offset: 0,
    maxBytes: 1e6,
  }));
  const limits = { minBytes: 1, maxBytes: 1e6, maxWaitMs: 500, isolation: 'read_committed' };
  const fetch = () => call(1, (api) => api.fetchOnce(requests, limits).answered);
  // Loads run into their deadline meanwhile.
  for (let round = 0; round < 50; round++) {
    const askedMs = world.servers.scheduler.nowMs;
    const [cold, hot] = await fetch();
    expect(world.servers.scheduler.nowMs - askedMs).toBeLessThan(limits.maxWaitMs);
    expect(cold).toMatchObject({ error: Errors.NONE, batches: [] });
    expect(hot.batches).toHaveLength(1);
    await pass(500);
  }
  heal();
  expect(await run(found)).toMatchObject([{ offset: 3 }]);
  await until(() => jobs.length >= 50);
  expect(jobs).toEqual(numbers(0, 50));
  expect((await fetch())[0].batches).not.toEqual([]);
  expect(replica().log.keyIndex.current).toBe(tables);
});

test('a recovery of the quorum brings back a pointer that lacks evicted records', async () => {
  const world = await tierCluster({ 'min.insync.replicas': '1' }, false);
  const { servers, bucket, lead, fill, run, pass, start, replica, pointer, services } = world;
  const offline = async (id: number, work) => {
    const result = await run(SurvivingNode.use(DATA_DIR, servers.node(id).machine.restart(), work));
    servers.crash(id);
    return result;
  };
  await lead(1, [1, 2]);
  await fill(20);
  servers.crash(3);
  await fill(60);
  await world.expectSwept();
  for (const id of [1, 2]) servers.crash(id);
  const clusterId = await offline(3, (node) => node.recover());
  for (const id of [1, 2]) await offline(id, (node) => node.rejoin(clusterId));
  await pass(100);
  const objects = bucket.names();
  await start(...NODES);
  await pass(SWEPT_MS);
  expect(pointer().endOffset).toBe(15);
  expect(bucket.names()).toEqual(objects);
  const { log } = replica();
  expect(log.localStartOffset).toBe(75);
  expect(log.read(40, 1e6, 80, 'sequential')).toMatchObject({ error: Errors.KAFKA_STORAGE_ERROR });
  expect(await run(services().tiers.ownership.adopt(false))).toBe(true);
  await world.expectSwept();
  const deps = { env: servers.clients.env, transport: servers.transport };
  const client = await run(openClient({ brokers: [`${hostOf(1)}:9095`] }, deps));
  const consumer = client.consumer({ topics: ['t'], from: 'earliest', until: 'end', ...STRINGS });
  const records = await run(Array.fromAsync(consumer));
  expect(records.map(({ value }) => value.trim())).toEqual(numbers(0, 80));
});
