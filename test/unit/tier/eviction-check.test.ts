import { expect, test } from 'vitest';
import { numbers, SWEPT_MS, tierWorld } from '../../support/tier-world.ts';

const DAY_LATER_MS = 25 * 3_600_000;

/** The bucket and all disks have the offsets before 45. */
async function uploaded(options = {}) {
  const configs = { 'local.retention.bytes': -1, 'local.retention.ms': '1d' };
  const world = await tierWorld({ configs, ...options });
  await world.fill(50, (n) => ({ key: `key-${n}-` }));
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
