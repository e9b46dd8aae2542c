import { expect, test } from 'vitest';
import { numbers, padded, SWEPT_MS, TIERED, tierWorld } from '../../../../support/tier-world.ts';

test('an open transaction holds the uploads back, and aborted records never reach the bucket', async () => {
  const { client, fill, run, pass, replica, objectsWith, replay } = await tierWorld();
  const end = Promise.withResolvers();
  const aborted = client
    .producer({ transactionalId: 'x', value: 'string' })
    .transaction(async (tx) => {
      await tx.send({ topic: 't', value: padded('ABORTED') });
      await end.promise;
    });
  await pass(2_000);
  await fill(50);
  expect(replica().tierPointer().endOffset).toBe(0);
  end.reject(new Error('no'));
  await expect(run(aborted)).rejects.toThrow('no');
  await pass(3_000);
  expect([replica().log.localStartOffset, objectsWith('ABORTED')]).toEqual([45, []]);
  expect(await run(replay())).toEqual(numbers(0, 50));
});

test('retention by time stops at a young record in the bucket, whatever the age of the disk', async () => {
  const world = await tierWorld({ configs: { 'retention.ms': -1, 'segment.ms': '36500d' } });
  const { fill, admin, run, pass, replica, objectsWith } = world;
  await fill(100, (n) => (n === 40 ? {} : { timestampMs: 1, key: `old-${n}-` }));
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': '1h' } }], { force: true }));
  await pass(SWEPT_MS);
  // The old records have only just arrived.
  expect(replica().log).toMatchObject({
    logStartOffset: 0,
    localStartOffset: expect.toSatisfy((at) => at > 40),
  });
  replica().log.arrivals = [];
  await pass(SWEPT_MS);
  expect(replica().log.logStartOffset).toSatisfy((start) => start > 20 && start <= 40);
  expect(objectsWith('old-0-')).toEqual([]);
});

test('unfinished jobs leave the disk, but not the bucket', async () => {
  const { admin, client, run, pass, fill, replica } = await tierWorld({
    configs: { 'retention.bytes': 1 },
  });
  await run(admin.createQueue('q', { topics: ['t'] }));
  await fill(50);
  await pass(SWEPT_MS);
  expect(replica().log).toMatchObject({ logStartOffset: 0, localStartOffset: 45 });
  const seen = [];
  void client.queue('q', { value: 'string' }).run(({ value }) => void seen.push(value.trim()));
  await pass(SWEPT_MS);
  expect([seen, replica().tierPointer().startOffset]).toEqual([numbers(0, 50), 45]);
});

test('remote.log.copy.disable keeps new records on the disk, and old ones readable', async () => {
  const { admin, run, fill, replica, replay } = await tierWorld();
  await fill(50);
  await run(admin.alterConfigs([{ name: 't', set: { 'remote.log.copy.disable': true } }]));
  await fill(50);
  expect(replica().tierPointer().endOffset).toBe(45);
  expect(await run(replay())).toEqual(numbers(0, 100));
});

test('uploads keep to their rate, and the leader tells how far they are behind', async () => {
  const settings = { 'remote.log.manager.copy.max.bytes.per.second': '10000' };
  const { fill, pass, bucket, services, replica } = await tierWorld({ settings });
  await fill(200);
  await pass(5_000);
  const { leader } = services().tiers.replicaOf(replica());
  expect(bucket.names('.chunk').length).toBeLessThan(8);
  expect([leader.backlogBytes > 100_000, leader.lagMs > 1_000]).toEqual([true, true]);
  await pass(20_000);
  expect([leader.backlogBytes, leader.lagMs]).toEqual([0, 0]);
});

test.for([
  ['uploaded again from the disk', -1, 0],
  ['named until its records are deleted', 0, 45],
])('a manifest that is lost is %s', async ([, localBytes, start]) => {
  const { admin, run, pass, fill, bucket, replica, replay } = await tierWorld({
    configs: { 'local.retention.bytes': localBytes },
  });
  await fill(50);
  await pass(SWEPT_MS);
  for (const name of bucket.names('.root')) bucket.objects.delete(name);
  const chunks = bucket.names('.chunk');
  await pass(60_000);
  if (start > 0) {
    expect(bucket.names('.chunk')).toEqual(chunks);
    expect(`${(await run(admin.describeTiers())).problems}`).toMatch(
      /\.root is missing.*before offset 45/,
    );
    await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: start }]));
  }
  await fill(50);
  expect(replica().tierPointer()).toMatchObject({ startOffset: start, endOffset: 90 });
  expect((await run(admin.verifyTier({ topic: 't', partition: 0 }))).damaged).toEqual([]);
  expect(await run(replay())).toEqual(numbers(start, 100));
});

test('a sweep notices a lost chunk that nobody reads', async () => {
  const { admin, run, pass, fill, bucket } = await tierWorld();
  await fill(50);
  const [name] = bucket.names('.chunk');
  bucket.objects.delete(name);
  await pass(SWEPT_MS);
  expect(`${(await run(admin.describeTiers())).problems}`).toContain(`${name} is missing`);
});

test.for([
  ['a sweep', SWEPT_MS],
  ['the eviction', 0],
])('a lost chunk that %s finds is uploaded again from the disk', async ([, waitMs]) => {
  const configs = { 'local.retention.bytes': -1, 'local.retention.ms': '1d' };
  const world = await tierWorld({
    configs,
    settings: waitMs > 0 ? {} : { 'remote.storage.delete.delay.ms': '1h' },
  });
  const { run, pass, fill, bucket, replica, jumpWall, objectsWith, replay } = world;
  await fill(50, (n) => ({ key: `key-${n}-` }));
  bucket.objects.delete(objectsWith('key-20-')[0]);
  await pass(waitMs);
  expect(objectsWith('key-20-')).toHaveLength(Math.sign(waitMs));
  jumpWall(25 * 3_600_000);
  await pass(5_000);
  expect([replica().log.localStartOffset, objectsWith('key-20-').length]).toEqual([45, 1]);
  expect(await run(replay())).toEqual(numbers(0, 50));
});

test('an erasure goes on past a lost chunk, and reaches that one when it is put back', async () => {
  const { client, run, pass, fill, bucket, objectsWith, jumpWall } = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all', 'segment.ms': '1s' },
  });
  await fill(50, (n) => (n % 40 === 0 ? { key: 'ann', value: `SECRET-${n}` } : { key: 'other' }));
  const [name] = objectsWith('SECRET-0');
  const lost = bucket.objects.get(name);
  await run(client.eventStore('t').erase('ann'));
  for (const change of [() => bucket.objects.delete(name), () => bucket.objects.set(name, lost)]) {
    await pass(4_000);
    change();
    jumpWall(12 * 3_600_000);
    await pass(SWEPT_MS);
    expect(objectsWith('SECRET')).toEqual([]);
  }
});

test('a partition that uploads at each tick is swept', async () => {
  const world = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all', 'segment.ms': '1s' },
    settings: { 'remote.log.manager.task.interval.ms': '1000' },
  });
  await world.fill(20, (n) => (n === 0 ? { key: 'ann', value: 'SECRET' } : { key: 'other' }));
  await world.run(world.client.eventStore('t').erase('ann'));
  await world.pass(10_000);
  world.jumpWall(25 * 3_600_000);
  for (let n = 0; n < 300; n++) {
    await world.run(world.producer.send({ topic: 't', key: 'other', value: 'x'.repeat(9_000) }));
    await world.pass(400);
  }
  expect(world.objectsWith('SECRET')).toEqual([]);
});

test('a lost chunk holds up no erasure, however many markers follow it', async () => {
  const { client, run, pass, fill, bucket, objectsWith, jumpWall } = await tierWorld({
    configs: {
      'key.index': 'events',
      'allowed.writes': 'all',
      'segment.ms': '1s',
      'segment.bytes': '1MiB',
    },
  });
  for (const key of ['LOST', 'ann']) await fill(1, () => ({ key, value: `${key}-SECRET` }));
  await pass(4_000);
  bucket.objects.delete(objectsWith('LOST')[0]);
  const store = client.eventStore('t');
  // These keys do not fit into one pass.
  for (const n of numbers(0, 40)) await run(store.erase(n.padEnd(900_000)));
  await run(store.erase('ann'));
  await pass(4_000);
  expect(objectsWith('SECRET')).toHaveLength(1);
  jumpWall(25 * 3_600_000);
  await pass(SWEPT_MS);
  expect(objectsWith('SECRET')).toEqual([]);
});

test('a store whose erasures are always due holds up those of no other', async () => {
  const configs = {
    'key.index': 'events',
    'allowed.writes': 'all',
    'segment.ms': '1s',
    'max.compaction.lag.ms': '20m',
  };
  const { admin, client, producer, run, pass, fill, bucket, replica, objectsWith, jumpWall } =
    await tierWorld({ configs });
  await run(
    admin.createTopic({ name: 'u', partitionCount: 1, configs: { ...TIERED, ...configs } }),
  );
  await run(producer.send({ topic: 'u', key: 'ann', value: 'SECRET' }));
  await fill(200, () => ({ key: 'other' }));
  for (const key of numbers(0, 100)) {
    await run(client.eventStore('t').erase(key));
    if (key === '10') await run(client.eventStore('u').erase('ann'));
    await pass(2_000);
  }
  // A pass takes longer than the time between two markers.
  const { topicId } = replica();
  bucket.fateOf = ({ name }) => (name.includes(topicId) ? { afterMs: 500 } : undefined);
  jumpWall(400_000);
  await pass(180_000);
  expect(objectsWith('SECRET')).toEqual([]);
});

test('an erasure gets through many markers although the bucket often fails', async () => {
  const { client, run, pass, fill, bucket, objectsWith, jumpWall } = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all', 'segment.ms': '1s' },
  });
  await fill(1, () => ({ key: '0', value: 'SECRET' }));
  for (const key of numbers(0, 60)) {
    await run(client.eventStore('t').erase(key));
    await pass(2_000);
  }
  let requests = 0;
  bucket.fateOf = ({ name }) =>
    name.endsWith('.chunk') && ++requests % 50 === 0 ? { loses: 'request' } : undefined;
  jumpWall(25 * 3_600_000);
  await pass(3 * SWEPT_MS);
  expect(objectsWith('SECRET')).toEqual([]);
});
