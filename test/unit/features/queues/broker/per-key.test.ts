import { expect, test } from 'vitest';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';
import { securedWorld } from '../../../../support/secured-world.ts';
import { backupWorld } from '../../backup/backup-world.ts';
import { drain } from '../../backup/restore/readers.ts';
import { erasureWorld } from '../../event-stores/broker/erasures/erasure-world.ts';

const DAILY = { jobs: 1, perMs: 86_400_000 };

test('a key that waits for its rate spends none of the queue’s rate', async () => {
  const { work, send, pass } = await queueWorld({
    rate: { jobs: 10 },
    perKey: { rate: { jobs: 1 } },
  });
  await send(upTo(300), { key: 'large' });
  for (const n of upTo(20)) await send(['small'], { key: `small ${n}` });
  const { seen } = work();
  await pass(2_800);
  expect(seen.filter((each) => each === 'small#1')).toHaveLength(20);
  expect(seen.length).toBeLessThanOrEqual(23);
});

test.each([
  ['in one batch', 1, 1, 'none'],
  ['in key order', 1, 1, 'key'],
  ['that are too large for one read', 1, 150_000, 'none'],
  ['in more partitions than are read at a time', 18, 1, 'none'],
])(
  'a new key waits two turns at most behind interleaved jobs %s',
  async (_, partitions, bytes, order) => {
    const { work, send, pass, run, sleep, client } = await queueWorld(
      { perKey: {}, order },
      { partitions },
    );
    const keys = Math.max(10, 2 * partitions);
    const jobs = upTo(8 * keys).map((n) => ({
      topic: 't',
      partition: n % partitions,
      key: `${n % keys}`,
      value: 'x'.repeat(bytes),
    }));
    await run(client.producer({ key: 'string', value: 'json' }).sendBatch(jobs));
    const { seen } = work(() => sleep(1_000), { concurrency: 1 });
    await pass(2_500);
    await send(['new'], { key: 'new', partition: 0 });
    await pass(1_000 * (2 * keys + 2 * partitions));
    expect(seen.includes('new#1')).toBe(true);
  },
);

test('each key gets its rate, and retries count', async () => {
  const spec = { perKey: { rate: { jobs: 5 } }, backoff: { firstMs: 0 } };
  const { work, send, pass } = await queueWorld(spec);
  for (const key of 'abc') await send(upTo(80), { key });
  const starts = { a: 0, b: 0, c: 0 };
  work(({ key }) => ++starts[key] && key === 'a' && fail());
  await pass(9_950);
  expect(starts).toEqual({ a: 50, b: 50, c: 50 });
});

test('a key that empties between sends keeps to its rate', async () => {
  const { work, send, pass } = await queueWorld({ perKey: { rate: { jobs: 1, perMs: 10_000 } } });
  const { seen } = work();
  for (const count of [1, 1, 1, 2]) {
    await send([0], { key: 'a' });
    await pass(3_000);
    expect(seen).toHaveLength(count);
  }
});

test.each(['queue', 'key'])('an idle %s saves up its burst, and no more', async (scope) => {
  const rate = { jobs: 1, perMs: 10_000, burst: 3 };
  const { work, send, pass } = await queueWorld(scope === 'key' ? { perKey: { rate } } : { rate });
  const { seen } = work();
  for (const before of [0, 5]) {
    await send(upTo(5), { key: 'a' });
    for (const [ms, count] of [
      [2_000, 3],
      [10_000, 4],
      [70_000, 5],
    ]) {
      await pass(ms);
      expect(seen).toHaveLength(before + count);
    }
  }
});

test('a job that a closing worker gives back does not use up the rate', async () => {
  const { work, send, pass, run } = await queueWorld({ perKey: { rate: DAILY } });
  await send(upTo(2), { key: 'a' });
  const first = work(hang);
  await pass(500);
  await run(first.queue.close({ signal: AbortSignal.abort() }));
  const { seen } = work();
  await pass(5_000);
  expect(seen).toHaveLength(1);
});

test('a key whose jobs all fail pauses at 100 retries, until they succeed', async () => {
  const spec = { perKey: { concurrency: 1 }, backoff: { firstMs: 60_000 } };
  const { work, send, pass, counts } = await queueWorld(spec);
  await send(upTo(130), { key: 'broken' });
  await send(upTo(5), { key: 'sound' });
  let isBroken = true;
  work(({ key }) => isBroken && key === 'broken' && fail());
  await pass(10_000);
  expect(await counts()).toEqual({ ...IDLE, retrying: 100, waiting: 30 });
  isBroken = false;
  await pass(60_000);
  expect(await counts()).toEqual(IDLE);
});

test('a new leader counts the running jobs of a key, and finds its blocked ones', async () => {
  const { work, send, pass, cluster, counts } = await queueWorld(
    { perKey: { concurrency: 3 } },
    { nodes: 2 },
  );
  await cluster.move('t', 0, 1);
  await send(upTo(20), { key: 'a' });
  const slow = Promise.withResolvers<void>();
  const { seen } = work(() => slow.promise, { concurrency: 10 });
  await pass(1_000);
  await cluster.move('t', 0, 2);
  await pass(10_000);
  expect(seen).toHaveLength(3);
  slow.resolve();
  await pass(2_000);
  expect([seen.length, await counts()]).toEqual([20, IDLE]);
});

test.each(['none', 'key'])(
  'with order %s, keyless jobs have no limits, and survive a new leader',
  async (order) => {
    const perKey = { concurrency: 1, rate: DAILY };
    const { work, send, pass, cluster } = await queueWorld({ order, perKey }, { nodes: 2 });
    await cluster.move('t', 0, 1);
    await send(upTo(30));
    const slow = Promise.withResolvers<void>();
    const { seen } = work(() => slow.promise, { concurrency: 5 });
    await pass(1_000);
    expect(seen).toHaveLength(5);
    await cluster.move('t', 0, 2);
    slow.resolve();
    await pass(10_000);
    expect(new Set(seen).size).toBe(30);
  },
);

test('blocked jobs follow when perKey changes or disappears', async () => {
  const { work, send, pass, run, admin } = await queueWorld({ perKey: { rate: DAILY } });
  await send(upTo(20), { key: 'a' });
  const { seen } = work(hang, { concurrency: 50 });
  for (const [perKey, count] of [
    [{ rate: DAILY }, 1],
    [{ concurrency: 4 }, 4],
    [null, 20],
  ] as const) {
    await run(admin.alterQueue('q', { perKey }));
    await pass(1_000);
    expect(seen).toHaveLength(count);
  }
});

test('a throttled key holds up no lower priority', async () => {
  const { work, send, pass, run, admin, cluster } = await queueWorld({
    perKey: { rate: DAILY },
    priorities: { t: 1 },
  });
  await cluster.addTopic('low');
  await run(admin.alterQueue('q', { addTopics: ['low'] }));
  await send(upTo(5), { key: 'a' });
  await send(['low'], { topic: 'low' });
  const { seen } = work();
  await pass(500);
  expect(seen).toEqual(['0#1', 'low#1']);
});

test('a description names the largest backlogs, and a held job can be dropped', async () => {
  const { work, send, pass, run, admin } = await queueWorld(
    { perKey: { rate: DAILY } },
    { nodes: 2, partitions: 2 },
  );
  for (const n of upTo(12)) await send(upTo(20 - n), { key: `k${n}`, partition: n % 2 });
  work();
  await pass(1_000);
  expect((await run(admin.describeQueue('q'))).backlogs).toEqual(
    upTo(10).map((n) => ({ topic: 't', partition: n % 2, key: `k${n}`, waiting: 19 - n })),
  );
  const { jobs } = await run(admin.listJobs('q', { limit: 1 }));
  expect(jobs).toMatchObject([{ id: 't/0/1', isBlocked: true }]);
  await run(admin.dropJobs('q', { ids: ['t/0/1', 't/0/2'] }));
  await pass(500);
  const { backlogs } = await run(admin.describeQueue('q'));
  expect(backlogs.find(({ key }) => key === 'k0').waiting).toBe(17);
});

test('an erase marker keeps its barrier', async () => {
  const world = await erasureWorld({ perKey: { concurrency: 5 } });
  await world.append('a', 'SECRET');
  const { seen } = world.work(() => world.sleep(2_000));
  await world.pass(500);
  await world.erase('a');
  await world.append('a', 'later', 'later');
  for (const count of [1, 2, 4]) {
    await world.pass(count === 1 ? 500 : 2_000);
    expect(seen).toEqual(['SECRET#1', 'null#1', 'later#1', 'later#1'].slice(0, count));
  }
});

test('wrong limits are refused by name, and null removes them', async () => {
  const { failure, admin, run } = await queueWorld({ perKey: {} });
  for (const [perKey, message] of [
    [3, 'perKey must be an object'],
    [{ jobs: 1 }, '`perKey`'],
    [{ rate: 5 }, 'perKey.rate must be an object'],
    [{ concurrency: 0 }, 'the concurrency per key of queue "q" must be from 1'],
    [{ rate: { jobs: 1, burst: 0 } }, 'the burst of the rate per key'],
  ])
    expect((await failure(admin.alterQueue('q', { perKey }))).message).toContain(message);
  expect(await run(admin.createQueue('q', { topics: ['t'], perKey: null }))).not.toHaveProperty(
    'perKey',
  );
});

test('a restore brings back the limits and the blocked jobs', async () => {
  const original = await backupWorld();
  const perKey = { concurrency: 2, rate: { ...DAILY, burst: 2 } };
  await original.cluster.addTopic('t');
  await original.run(original.admin.createQueue('q', { topics: ['t'], perKey }));
  await original.send(
    't',
    upTo(5).map((n) => `k=${n}`),
  );
  const worker = original.client.queue('q');
  void worker.run(() => {});
  await original.pass(2_000);
  await original.run(worker.close());
  await original.backUp();
  const world = await original.another();
  await world.restore({});
  expect(await world.run(world.admin.listQueues())).toMatchObject([{ perKey }]);
  await world.run(world.admin.alterQueue('q', { perKey: {} }));
  expect(await drain(world, 'q')).toEqual(['2#1', '3#1', '4#1']);
});

test('a restored job keeps its failures, but not its error', async () => {
  const original = await backupWorld();
  await original.cluster.addTopic('t');
  const backoff = { firstMs: 3_600_000, maxMs: 3_600_000 };
  await original.run(original.admin.createQueue('q', { topics: ['t'], backoff }));
  await original.send('t', ['k=1']);
  const worker = original.client.queue('q');
  void worker.run(() => Promise.reject(new Error('secret')));
  await original.pass(2_000);
  await original.run(worker.close());
  const listed = async ({ run, admin }) =>
    (await run(admin.listJobs('q', { state: 'retrying' }))).jobs;
  expect(JSON.stringify(await listed(original))).toContain('secret');
  await original.backUp();
  const world = await original.another();
  await world.restore({});
  const restored = await listed(world);
  expect(restored).toMatchObject([{ failures: 1 }]);
  expect(JSON.stringify(restored)).not.toContain('secret');
});

test('only those who may work on a queue see its keys', async () => {
  const { run, pass, user } = await securedWorld();
  const team = await user('team', { operation: 'All', topic: 'a.*', group: 'a.*' });
  const viewer = await user('viewer', { operation: 'Describe', topic: 'a.*', group: 'a.*' });
  await run(team.admin().createTopic({ name: 'a.t' }));
  await run(team.admin().createQueue('a.q', { topics: ['a.t'], perKey: { rate: DAILY } }));
  const job = { topic: 'a.t', key: Uint8Array.of(255, 1), value: null };
  await run(team.producer().sendBatch([job, job, job]));
  void team.queue('a.q').run(() => {});
  await pass(2_000);
  expect((await run(team.admin().describeQueue('a.q'))).backlogs).toMatchObject([
    { key: '0xff01' },
  ]);
  expect(await run(viewer.admin().describeQueue('a.q'))).not.toHaveProperty('backlogs');
});

test('beside a busy key, the jobs of another wait for no timer', async () => {
  const spec = { perKey: { concurrency: 3 } };
  const { work, send, pass, sleep } = await queueWorld(spec, { nodes: 3 });
  await send(upTo(3_000), { key: 'large' });
  const { seen } = work(({ key }) => key === 'large' && sleep(100), { concurrency: 10 });
  await pass(1_000);
  for (const n of upTo(20)) {
    await send([`small ${n}`], { key: 'small' });
    await pass(15);
    expect(seen).toContain(`small ${n}#1`);
  }
});

test('more keys than a partition can hold are an obstacle, and still run', async () => {
  const { work, pass, run, admin, client, sleep } = await queueWorld({ perKey: {} });
  const jobs = upTo(101_000).map((n) => ({ topic: 't', key: `${n}`, value: 0 }));
  await run(client.producer({ key: 'string', value: 'json' }).sendBatch(jobs));
  const { seen } = work(() => sleep(4_000), { concurrency: 1 });
  await pass(10_000);
  const { obstacles } = await run(admin.describeQueue('q'));
  expect([seen.length, obstacles]).toEqual([3, [expect.stringContaining('100000 unfinished')]]);
});
