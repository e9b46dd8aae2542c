import { expect, test } from 'vitest';
import { numbers, padded, SWEPT_MS, tierWorld } from '../../support/tier-world.ts';

test('old records leave all disks, and are replayed at their offsets', async () => {
  const { fill, replay, replica, run, servers } = await tierWorld({ nodes: 3 });
  await fill(100);
  for (const id of [1, 2, 3]) {
    expect(replica(id).log).toMatchObject({
      logStartOffset: 0,
      localStartOffset: 90,
      segmentCount: 1,
    });
    expect(servers.node(id).log.filter(({ level }) => level === 'error')).toEqual([]);
  }
  expect(await run(replay())).toEqual(numbers(0, 100));
});

test('a follower that was away begins at the local start, without the bucket', async () => {
  const { servers, bucket, leaderId, fill, start, pass, replica } = await tierWorld({
    nodes: 3,
    configs: { 'key.index': 'lookup' },
  });
  await fill(5);
  const away = (leaderId() % 3) + 1;
  servers.crash(away);
  await fill(200, (n) => ({ key: `k${n}` }));
  bucket.fateOf = () => ({ loses: 'request' });
  await start(away);
  await pass(3_000);
  const { log, inSync } = replica(leaderId());
  expect(inSync.sets.isr).toContain(away);
  expect(replica(away).log).toMatchObject({
    logStartOffset: 0,
    localStartOffset: 195,
    logEndOffset: 205,
  });
  expect(replica(away).log.leaderEpochs.entries).toEqual(log.leaderEpochs.entries);
  expect(replica(away).log.keyIndex.current.entryCount).toBe(200);
});

test('erased events leave the bucket, and later events of their key stay', async () => {
  const world = await tierWorld({ configs: { 'key.index': 'events', 'segment.ms': '1s' } });
  const { client, run, pass, objectsWith, jumpWall, replay } = world;
  const store = client.eventStore('t', { value: 'string' });
  const append = (key, text) => run(store.append(key, [padded(text)], { expected: 'any' }));
  for (let n = 0; n < 60; n++) {
    await append('other', n);
    if (n % 20 === 0) await append('ann', 'SECRET');
  }
  await run(store.erase('ann'));
  await append('ann', 'later');
  await pass(SWEPT_MS);
  expect(objectsWith('SECRET')).toHaveLength(3);
  jumpWall(12 * 3_600_000);
  await pass(SWEPT_MS);
  expect(objectsWith('SECRET')).toEqual([]);
  expect(world.replica().tierPointer().erasureSinceMs).toBe(0);
  expect(await run(replay())).toEqual([...numbers(0, 60), undefined, 'later']);
});

test('a deleted topic keeps its objects until it is purged', async () => {
  const { fill, admin, run, pass, bucket, replay, services } = await tierWorld();
  await fill(50);
  await run(admin.deleteTopic('t'));
  await pass(SWEPT_MS);
  await run(admin.undeleteTopic('t', { newName: 'u' }));
  expect(await run(replay('u'))).toEqual(numbers(0, 50));
  await run(admin.deleteTopic('u', { purge: true }));
  await pass(3_500);
  expect(bucket.names('.chunk')).not.toEqual([]);
  await pass(SWEPT_MS);
  expect(bucket.names()).toEqual(bucket.names('.claim'));
  expect(services().replicas.image.tiers.purged.size).toBe(0);
});
