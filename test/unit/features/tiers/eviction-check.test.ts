import { expect, test } from 'vitest';
import { NODES, tierCluster } from '../../../simulation/tiers/tier-cluster.ts';
import { numbers, SWEPT_MS, tierWorld } from '../../../support/tier-world.ts';

const DAY_LATER_MS = 25 * 3_600_000;
const KEPT = { 'local.retention.bytes': -1, 'local.retention.ms': '1d' };
const keyed = (n) => ({ key: `key-${n}-` });

/** The bucket and all disks have the offsets before 45. */
async function uploaded(options = {}) {
  const world = await tierWorld({ configs: KEPT, ...options });
  await world.fill(50, keyed);
  const followerId = (world.leaderId() % 3) + 1;
  async function runShort(ms) {
    world.services(followerId).logs.bytesToEvict = async () => 1e6;
    await world.pass(ms);
  }
  return { ...world, followerId, runShort, chunk: world.objectsWith('key-20-')[0] };
}

test('the cache hides no lost root from an eviction', async () => {
  const settings = { 'remote.storage.delete.delay.ms': '1h' };
  const { bucket, jumpWall, pass, replica, admin, run } = await uploaded({ settings });
  for (const name of bucket.names('.root')) bucket.objects.delete(name);
  jumpWall(DAY_LATER_MS);
  await pass(5_000);
  expect(replica().log.localStartOffset).toBe(45);
  expect((await run(admin.verifyTier({ topic: 't', partition: 0 }))).damaged).toEqual([]);
});

test('replicas keep the last copies of a lost chunk, although another has evicted it', async () => {
  const { bucket, chunk, runShort, jumpWall, pass, replica } = await uploaded({ nodes: 3 });
  await runShort(2_000);
  bucket.objects.delete(chunk);
  jumpWall(DAY_LATER_MS);
  await pass(4_000);
  expect([1, 2, 3].map((id) => replica(id).log.localStartOffset).sort()).toEqual([0, 0, 45]);
});

test('a short disk does not forget damage when the bucket goes away', async () => {
  const { bucket, chunk, runShort, pass, replica, followerId } = await uploaded({ nodes: 3 });
  bucket.objects.get(chunk).bytes = new Uint8Array(10);
  await runShort(2_000);
  bucket.fateOf = () => ({ loses: 'request' });
  await pass(4_000);
  expect(replica(followerId).log.localStartOffset).toBe(0);
});

test('a lost chunk costs no other after an eviction that the metadata have forgotten', async () => {
  const { bucket, chunk, run, pass, replica, replay } = await uploaded();
  const { log } = replica();
  await run(log.evict(45, log.revision));
  const lost = bucket.objects.get(chunk);
  bucket.objects.delete(chunk);
  await pass(SWEPT_MS);
  bucket.objects.set(chunk, lost);
  await pass(SWEPT_MS);
  expect(replica().tierPointer()).toMatchObject({ evictedTo: 45, endOffset: 45 });
  expect(await run(replay())).toEqual(numbers(0, 50));
});

test('a chunk that an old attempt has found is checked again', async () => {
  const world = await tierWorld({ nodes: 3, configs: KEPT });
  await world.fill(50, keyed);
  const [first, second] = ['key-1-', 'key-20-'].map((key) => world.objectsWith(key)[0]);
  world.services((world.leaderId() % 3) + 1).logs.bytesToEvict = async () => 1e6;
  await world.pass(2_000);
  const saved = world.bucket.objects.get(second);
  world.bucket.objects.delete(second);
  world.jumpWall(DAY_LATER_MS);
  await world.pass(4_000);
  world.bucket.objects.delete(first);
  await world.pass(SWEPT_MS);
  world.bucket.objects.set(second, saved);
  await world.pass(4_000);
  expect(NODES.map((id) => world.replica(id).log.localStartOffset).sort()).toEqual([0, 0, 45]);
});

test('a short disk keeps the last copy of a chunk that its own sweep has missed', async () => {
  const world = await tierCluster(KEPT, false);
  await world.fill(50, keyed);
  for (const id of [2, 3]) world.services(id).logs.bytesToEvict = async () => 1e6;
  await world.pass(2_000);
  world.bucket.objects.delete(world.objectsWith('key-20-')[0]);
  await world.pass(SWEPT_MS);
  expect(`${world.services().tiers.replicaOf(world.replica()).problems}`).toContain('is missing');
  world.bucket.fateOf = () => ({ loses: 'request' });
  world.services().logs.bytesToEvict = async () => 1e6;
  await world.pass(4_000);
  expect(NODES.map((id) => world.replica(id).log.localStartOffset)).toEqual([0, 45, 45]);
});

test('a lost chunk whose evicted records are deleted is uploaded again', async () => {
  const world = await tierWorld({ configs: { ...KEPT, 'remote.log.copy.disable': true } });
  const alter = (set) => world.run(world.admin.alterConfigs([{ name: 't', set }]));
  await world.fill(50, keyed);
  await alter({ 'remote.log.copy.disable': false, 'local.retention.bytes': 30_000 });
  await world.pass(4_000);
  expect(world.replica().log.localStartOffset).toBe(15);
  expect(world.objectsWith('key-15-')).toEqual(world.objectsWith('key-1-'));
  world.bucket.objects.delete(world.objectsWith('key-15-')[0]);
  await world.run(world.admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 15 }]));
  world.jumpWall(DAY_LATER_MS);
  await world.pass(SWEPT_MS);
  expect([world.replica().log.localStartOffset, world.objectsWith('key-15-').length]).toEqual([
    45, 1,
  ]);
});
