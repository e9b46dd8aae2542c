import { expect, test } from 'vitest';
import { keyed, recovered } from '../../../support/recovered-tiers.ts';
import { numbers, padded, SWEPT_MS, TIERED } from '../../../support/tier-world.ts';

const DAY = 25 * 3_600_000;
const KEPT = { 'local.retention.bytes': -1, 'local.retention.ms': '1d' };
const EVENTS = { 'key.index': 'events', 'allowed.writes': 'all', 'segment.ms': '1s' };

test('an erasure reaches the uploads that a recovery has forgotten', async () => {
  const world = await recovered({ ...EVENTS, ...KEPT }, async ({ fill }) => {
    for (let n = 0; n < 20; n++) await fill(1, keyed);
    await fill(1, () => ({ key: 'ann', value: 'SECRET' }));
  });
  await world.run(world.services().tiers.ownership.adopt(false));
  await world.run(world.client.eventStore('t').erase('ann'));
  await world.pass(4_000);
  world.jumpWall(DAY);
  await world.pass(3 * SWEPT_MS);
  expect(world.objectsWith('SECRET')).toEqual([]);
});

test.each([
  ['nothing', 0],
  ['less', 30],
])('a follower keeps its evicted records when the leader has evicted %s', async (_, count) => {
  const world = await recovered(
    {},
    async ({ fill, disturb, pass }) => {
      await fill(count).then(() => fill(0));
      disturb(/^1 get .*chunk$/, { loses: 'request' });
      await fill(60 - count);
      await pass(SWEPT_MS);
    },
    ({ pass }) => pass(SWEPT_MS),
  );
  const { run, pass, replica } = world;
  expect([1, 2].map((id) => replica(id).log.isEvicted(60))).toEqual([false, true]);
  world.disturb(/ put .*chunk$/, { loses: 'request' });
  await run(world.services().tiers.ownership.adopt(false));
  await pass(SWEPT_MS);
  expect(world.objectsWith(padded(60))).toHaveLength(1);
  await world.lead(2, [1, 2]);
  world.heal();
  await world.expectSwept();
  expect(await run(world.replay())).toEqual(numbers(0, 80));
  const messages = [1, 2].flatMap((id) => world.servers.node(id).log.map(({ message }) => message));
  expect(messages).not.toContain('the bucket has lost an object');
});

test('a follower keeps its evicted records when the whole pointer is forgotten', async () => {
  const world = await recovered(
    {},
    async ({ disturb, producer, run, pass }) => {
      disturb(/^1 get .*chunk$/, { loses: 'request' });
      for (const n of numbers(0, 50))
        await run(producer.send({ topic: 'u', value: padded(`#${n}`) }));
      await pass(10_000);
    },
    async ({ disturb, admin, lead, run, pass }) => {
      // A partition gets no pointer while the bucket is away.
      disturb(/./, { loses: 'request' });
      await pass(2_500);
      const configs = { ...TIERED, 'min.insync.replicas': '1' };
      await run(admin.createTopic({ name: 'u', partitionCount: 1, configs }));
      await lead(1, [1, 2], 'u');
    },
  );
  const follower = world.replica(2, 'u');
  expect([follower.tierPointer(), follower.log.isEvicted(40)]).toEqual([undefined, true]);
  world.disturb(/ put .*chunk$/, { loses: 'request' });
  await world.run(world.services().tiers.ownership.adopt(false));
  await world.pass(SWEPT_MS);
  expect(world.objectsWith(padded('#40'))).toHaveLength(1);
});

test('a follower keeps its evicted records when the leader has missed a deletion', async () => {
  const world = await recovered(
    {},
    async ({ fill, disturb, pass, run, lead, replica, servers }) => {
      disturb(/^1 get .*chunk$/, { loses: 'request' });
      await fill(60);
      await lead(2, [1, 2]);
      // Node 1 still votes, but no longer follows.
      replica(1).log.advanceLogStart = () => new Promise(() => {});
      await run(replica(2).log.advanceLogStart(40));
      await pass(SWEPT_MS);
      // After a crash it would take over the log start of node 2.
      await servers.stop(1);
    },
    ({ pass }) => pass(SWEPT_MS),
  );
  const { run, pass, replica, client } = world;
  expect([1, 2].map((id) => replica(id).log.logStartOffset)).toEqual([0, 40]);
  // The leader asks for this, as the objects of its own evicted records are gone.
  await run(client.admin().deleteRecords([{ topic: 't', partition: 0, beforeOffset: 15 }]));
  world.disturb(/ put .*chunk$/, { loses: 'request' });
  await run(world.services().tiers.ownership.adopt(false));
  await pass(SWEPT_MS);
  expect(world.objectsWith(padded(60))).toHaveLength(1);
  world.heal();
  await pass(SWEPT_MS);
  await world.expectSwept();
});

test('a follower keeps its evicted records when tiers are forgotten to be on again', async () => {
  const on = [{ name: 't', set: { 'remote.storage.enable': true } }];
  const world = await recovered(
    {},
    async ({ fill, disturb, pass, run, admin }) => {
      await run(admin.alterConfigs(on));
      await fill(30).then(() => fill(0));
      disturb(/^1 get .*chunk$/, { loses: 'request' });
      await fill(30);
      await pass(SWEPT_MS);
    },
    async ({ pass, run, admin }) => {
      const set = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true };
      await run(admin.alterConfigs([{ name: 't', set }]));
      await pass(2 * SWEPT_MS);
    },
  );
  const { run, pass, replica, client } = world;
  expect([replica().tierPointer().sweep, replica(2).log.isEvicted(60)]).toEqual([undefined, true]);
  await run(client.admin().alterConfigs(on));
  world.disturb(/ put .*chunk$/, { loses: 'request' });
  await run(world.services().tiers.ownership.adopt(false));
  await pass(SWEPT_MS);
  expect(world.objectsWith(padded(60))).toHaveLength(1);
  world.heal();
  await pass(SWEPT_MS);
  await world.expectSwept();
});

test('turning tiers off after a recovery leaves no unreadable records', async () => {
  const world = await recovered({}, ({ fill }) => fill(60).then(() => fill(0)));
  const set = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true };
  await world.run(world.client.admin().alterConfigs([{ name: 't', set }]));
  await world.run(world.services().tiers.ownership.adopt(false));
  await world.pass(SWEPT_MS);
  const { log } = world.replica();
  expect([log.logStartOffset, log.localStartOffset]).toEqual([75, 75]);
});

test('a leader without tiers names the records that only it had evicted', async () => {
  const world = await recovered(KEPT, async ({ fill, services, pass }) => {
    await fill(60);
    services(2).logs.bytesToEvict = async () => 1e6;
    await pass(3_000);
  });
  const { client, services, servers, replica, run, pass } = world;
  const problems = (id) => services(id).tiers.replicaOf(replica(id)).problems;
  const set = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true };
  await run(client.admin().alterConfigs([{ name: 't', set }]));
  await run(services().tiers.ownership.adopt(false));
  await pass(SWEPT_MS);
  expect(problems(1)).toEqual([]);
  servers.crash(1);
  await pass(SWEPT_MS);
  expect(problems(2)).toContainEqual(expect.stringContaining('no manifest has them'));
});

test('a sweep keeps evicted records whose manifest waits for its turn to be mended', async () => {
  const places = Array.from({ length: 10 }, (_, partition) => ({ topic: 'u', partition }));
  const last = places.at(-1);
  const world = await recovered(
    {},
    async ({ producer, run, pass, admin }) => {
      for (const n of numbers(0, 50)) await run(producer.send({ ...last, value: padded(`#${n}`) }));
      await pass(5_000);
      // The log now starts behind the end of the pointer that the recovery brings back.
      await run(admin.deleteRecords([{ ...last, beforeOffset: 20 }]));
      await pass(2_500);
    },
    async ({ run, pass, admin }) => {
      const configs = { ...TIERED, 'min.insync.replicas': '1' };
      await run(admin.createTopic({ name: 'u', partitionCount: places.length, configs }));
      const partitions = places.map((place) => ({ ...place, replicaIds: [1, 2] }));
      await run(admin.reassignPartitions({ partitions }));
      await pass(2_500);
      await run(admin.electLeaders(places));
      await pass(2_500);
    },
  );
  const { client, bucket, services, run, pass, objectsWith } = world;
  const producer = client.producer({ value: 'string' });
  for (const place of [...places, ...places])
    await run(producer.send({ ...place, value: 'x'.repeat(9_000) }));
  // The other partitions take all turns for uploads.
  bucket.fateOf = ({ operation, name }) =>
    operation === 'put' && name.endsWith('.chunk') ? { afterMs: SWEPT_MS } : undefined;
  await run(services().tiers.ownership.adopt(false));
  await pass(SWEPT_MS);
  const partition = services().replicas.partition('u', last.partition);
  expect(partition.tierPointer().endOffset).toBeGreaterThan(40);
  bucket.fateOf = () => undefined;
  await pass(SWEPT_MS);
  const { log } = partition;
  expect([log.isEvicted(40), objectsWith(padded('#40')).length]).toEqual([true, 1]);
});

test('a sweep that waits for disabled uploads names the setting, and goes on with them', async () => {
  const world = await recovered({}, ({ fill }) => fill(60));
  const { client, services, replica, run, pass } = world;
  const disable = (value) =>
    run(client.admin().alterConfigs([{ name: 't', set: { 'remote.log.copy.disable': value } }]));
  const problems = () => services().tiers.replicaOf(replica()).problems;
  await disable(true);
  await run(services().tiers.ownership.adopt(false));
  await pass(SWEPT_MS);
  expect(problems()).toEqual([expect.stringContaining('remote.log.copy.disable=false')]);
  await disable(false);
  await pass(2 * SWEPT_MS);
  expect(problems()).toEqual([]);
  await world.expectSwept();
});

test('a sweep that waits for an open transaction says so, and goes on after it', async () => {
  const world = await recovered({}, ({ fill }) => fill(60));
  const { client, services, replica, run, pass } = world;
  const problems = () => services().tiers.replicaOf(replica()).problems;
  const mayEnd = Promise.withResolvers<void>();
  const producer = client.producer({ value: 'string', transactionalId: 'slow' });
  const committed = producer.transaction(async (tx) => {
    await tx.send({ topic: 't', value: 'open' });
    await mayEnd.promise;
  });
  await run(client.admin().deleteRecords([{ topic: 't', partition: 0, beforeOffset: 70 }]));
  await run(services().tiers.ownership.adopt(false));
  await pass(SWEPT_MS);
  expect(world.objectsWith('key-5-')).toHaveLength(1);
  expect(problems()).toEqual([expect.stringContaining('from offset 80 on are not stable')]);
  mayEnd.resolve();
  await run(committed);
  await world.expectSwept();
  expect([problems(), world.objectsWith('key-5-')]).toEqual([[], []]);
});
