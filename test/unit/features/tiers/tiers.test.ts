import { expect, test } from 'vitest';
import { outcomesOf } from '../../../../src/client/admin/failed-items.ts';
import { emptyImage, imageRecords, replayAll } from '../../../../src/core/metadata/image.ts';
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
} from '../../../../src/core/metadata/metadata-record-codec.ts';
import { tierRecords } from '../../../../src/core/metadata/tiers.ts';
import { claimName } from '../../../../src/features/tiers/claim-rules.ts';
import { CLAIMS } from '../../../../src/features/tiers/format/object-names.ts';
import { numbers, padded, SWEPT_MS, TIERED, tierWorld } from '../../../support/tier-world.ts';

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
  const world = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all', 'segment.ms': '1s' },
  });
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

test('a topic that exists can be tiered, and turning that off deletes only what has left a disk', async () => {
  const configs = { 'remote.storage.enable': 'false', 'local.retention.bytes': '40000' };
  const { fill, admin, run, pass, bucket, replay } = await tierWorld({ nodes: 3, configs });
  const alter = async (set) =>
    (await run(outcomesOf(admin.alterConfigs([{ name: 't', set }]))))[0].error?.message;
  await fill(100);
  expect(bucket.names()).toEqual([]);
  await alter({ 'remote.storage.enable': true });
  await pass(3_000);
  expect((await run(admin.describeTiers())).partitions).toMatchObject([
    { evictedTo: 60, uploadedTo: 90, backlogBytes: 0 },
  ]);
  const off = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true };
  expect(await alter({ 'remote.storage.enable': false })).toMatch(
    'add remote.log.delete.on.disable',
  );
  expect(await alter({ ...off, 'deletion.protection': true })).toMatch('deletion.protection');
  expect(await alter({ ...off, 'cleanup.policy': 'compact' })).toMatch('still has records');
  expect(await alter(off)).toBeUndefined();
  await pass(2 * SWEPT_MS);
  expect(await run(replay())).toEqual(numbers(60, 100));
  expect(bucket.names()).toEqual(bucket.names('.claim'));
  // The bucket may be given up now.
  const requests = [];
  bucket.fateOf = (request) => void requests.push(request);
  await pass(SWEPT_MS);
  expect(requests).toEqual([]);
  await alter({ 'remote.storage.enable': true });
  await fill(100);
  expect(await run(replay())).toEqual(numbers(60, 200));
});

test.for([
  ['u', { 'cleanup.policy': 'compact,delete' }, 'compaction does not reach'],
  ['u', { 'key.index': 'table', 'allowed.writes': 'all' }, 'compaction does not reach'],
  [
    'u',
    { 'key.index': 'events', 'allowed.writes': 'all', 'remote.log.copy.disable': true },
    'markers',
  ],
  ['u', { 'errors.deadletterqueue.group.enable': true }, 'dead letters'],
  ['__u', {}, 'internal topic'],
])('topic %s with %o cannot be tiered', async ([name, configs, reason]) => {
  const { admin, run } = await tierWorld();
  await expect(
    run(admin.createTopic({ name, configs: { ...TIERED, ...configs } })),
  ).rejects.toThrow(reason);
});

test('a tiered topic takes no dead letters, and a store that has evicted stays tiered', async () => {
  const { admin, run, fill } = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all' },
  });
  await run(admin.createTopic({ name: 'jobs' }));
  await expect(run(admin.createQueue('q', { topics: ['jobs'], deadLetters: 't' }))).rejects.toThrow(
    'without tiered storage',
  );
  await fill(20, () => ({ key: 'k' }));
  const set = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true };
  expect(
    (await run(outcomesOf(admin.alterConfigs([{ name: 't', set }]))))[0].error.message,
  ).toMatch('a part of a history');
});

test('a start without the checkpoints does not take the evicted records for deleted', async () => {
  const { fill, servers, run, start, pass, replay } = await tierWorld();
  await fill(50);
  await servers.stop(1);
  const { machine } = servers.node(1);
  machine.restart();
  await run(machine.env.files.removeFile('/data/durable-marks'));
  await start(1);
  await pass(SWEPT_MS);
  expect(await run(replay())).toEqual(numbers(0, 50));
});

test('the metadata of tiers survive a snapshot', async () => {
  const { fill, admin, run, pass, services } = await tierWorld();
  await run(admin.createTopic({ name: 'u', configs: TIERED }));
  await fill(20);
  await run(admin.deleteTopic('u', { purge: true }));
  await pass(100);
  const { image } = services().replicas;
  const records = [...imageRecords(image)].map(encodeMetadataRecord).map(decodeMetadataRecord);
  const copied = [...tierRecords(replayAll(emptyImage, records, image.position - 1).tiers)];
  expect(copied.map(({ type }) => type)).toEqual(['bucket-claim', 'tier-purge', 'tier-pointer']);
  expect(copied).toEqual([...tierRecords(image.tiers)]);
});

test('an empty mount point gets no records, however soon it follows the first upload', async () => {
  const settings = { 'remote.storage.delete.delay.ms': '6h' };
  const { admin, fill, bucket, run, replica } = await tierWorld({ settings });
  await run(admin.createTopic({ name: 'u', partitionCount: 1, configs: TIERED }));
  await fill(40);
  bucket.objects.clear();
  for (let round = 0; round < 3; round++) await fill(40, () => ({ topic: 'u' }));
  expect([replica().log.isEvicted(0), replica(1, 'u').log.isEvicted(0)]).toEqual([true, false]);
  expect(bucket.objects.keys().some((name) => name.endsWith('.claim'))).toBe(false);
});

test('lists of claims skip the delete markers of old ones, and still see every rival', async () => {
  const { bucket, pass, services } = await tierWorld();
  const markers: string[] = [];
  let mostPassed = 0;
  bucket.onChanged = ({ operation, name }) => void (operation === 'remove' && markers.push(name));
  bucket.onListed = (folder, after) => {
    const passed = markers.filter((name) => name.startsWith(folder) && name > folder + after);
    mostPassed = Math.max(mostPassed, passed.length);
  };
  await pass(40_000);
  expect(markers.length).toBeGreaterThan(40);
  expect(mostPassed).toBeLessThan(12);
  expect(bucket.names('.claim').length).toBeLessThan(6);
  const rival = (generation: number) =>
    bucket.objects.set(CLAIMS + claimName({ generation, token: 'x'.repeat(22) }), {
      bytes: new Uint8Array(),
      modifiedMs: 0,
    });
  for (const generation of [1_000_000, 2]) {
    rival(generation);
    await pass(3_000);
    expect(services().tiers.problem).toMatch('a copy of this cluster has claimed');
    bucket.objects.clear();
  }
});

test('the status names an archived chunk until it is back', async () => {
  const { bucket, fill, pass, run, admin } = await tierWorld();
  await fill(50);
  const [name] = bucket.names('.chunk');
  for (const isArchived of [true, false]) {
    bucket.objects.get(name).isArchived = isArchived;
    await pass(SWEPT_MS);
    expect((await run(admin.describeTiers())).problems).toEqual(
      isArchived ? [expect.stringContaining(`1 archived object, such as ${name}`)] : [],
    );
  }
});
