import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { Survivor } from '../../../src/server/storage/quorum-recovery.ts';
import { NODES, tierCluster } from '../../simulation/tiers/tier-cluster.ts';
import { DATA_DIR, hostOf } from '../../support/server-cluster.ts';
import { numbers, padded, SWEPT_MS, TIERED } from '../../support/tier-world.ts';

const DAY = 25 * 3_600_000;
const KEPT = { 'local.retention.bytes': -1, 'local.retention.ms': '1d' };
const EVENTS = { 'key.index': 'events', 'segment.ms': '1s' };
const keyed = (n) => ({ key: `key-${n}-` });

/** The quorum is recovered from node 3, which was down `meanwhile`. */
async function recovered(configs, meanwhile, before = async (_world) => {}) {
  const world = await tierCluster({ 'min.insync.replicas': '1', ...configs }, false);
  const { servers, run } = world;
  const offline = async (id, work) => {
    const result = await run(Survivor.use(DATA_DIR, servers.node(id).machine.restart(), work));
    servers.crash(id);
    return result;
  };
  await world.lead(1, [1, 2]);
  await world.fill(20, keyed);
  await before(world);
  servers.crash(3);
  await meanwhile(world);
  for (const id of [1, 2]) servers.crash(id);
  const clusterId = await offline(3, (node) => node.recover());
  for (const id of [1, 2]) await offline(id, (node) => node.rejoin(clusterId));
  await world.pass(100);
  await world.start(...NODES);
  await world.pass(SWEPT_MS);
  const parts = { env: servers.clients.env, transport: servers.transport };
  return { ...world, client: await run(openClient({ brokers: [`${hostOf(1)}:9095`] }, parts)) };
}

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
  bucket.fateOf = () => undefined;
  await pass(SWEPT_MS);
  const { log } = services().replicas.partition('u', last.partition);
  expect([log.isEvicted(40), objectsWith(padded('#40')).length]).toEqual([true, 1]);
});
