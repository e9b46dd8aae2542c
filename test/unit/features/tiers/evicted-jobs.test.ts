import { expect, test } from 'vitest';
import { tierWorld } from '../../../support/tier-world.ts';

const HOUR = 3_600_000;

/** A queue whose jobs 0, 20 and 40 wait for a retry, and have left the disk. */
async function withOldRetries() {
  const world = await tierWorld({ configs: { 'local.retention.bytes': -1 } });
  const { admin, client, producer, run, pass, fill } = world;
  await run(admin.createQueue('q', { topics: ['t'], backoff: { firstMs: HOUR, maxMs: HOUR } }));
  const done = new Set();
  void client.queue('q', { value: 'string' }).run({ onError() {} }, ({ offset, attempt }) => {
    if (attempt === 1 && [0, 20, 40].includes(offset)) throw new Error('later');
    done.add(offset);
  });
  await fill(80, (n) => ({ key: `key-${n}-` }));
  await run(admin.alterConfigs([{ name: 't', set: { 'local.retention.bytes': 0 } }]));
  await pass(5_000);
  expect([done.size, world.replica().log.isEvicted(40)]).toEqual([77, true]);
  const retryAndSend = async () => {
    await run(admin.retryJobs('q', { all: true }));
    await pass(100);
    await run(producer.send({ topic: 't', value: 'new' }));
    await pass(100);
  };
  const obstacles = async () => (await run(admin.describeQueue('q'))).obstacles;
  return { ...world, done, retryAndSend, obstacles };
}

test('a new job does not wait for old ones while the bucket hangs', async () => {
  const { bucket, pass, done, retryAndSend, obstacles } = await withOldRetries();
  bucket.fateOf = () => ({ afterMs: Number.POSITIVE_INFINITY });
  await retryAndSend();
  expect([20, 40, 80].map((offset) => done.has(offset))).toEqual([false, false, true]);
  await pass(5_000);
  expect(await obstacles()).toEqual([expect.stringContaining('old jobs cannot be read')]);
  bucket.fateOf = () => undefined;
  await pass(60_000);
  expect([done.size, await obstacles()]).toEqual([81, []]);
});

test('a lost object holds up only its own job, which is named and can be dropped', async () => {
  const world = await withOldRetries();
  const { admin, bucket, run, pass, done, retryAndSend, obstacles, services, replica } = world;
  const [lost] = world.objectsWith('key-20-');
  bucket.objects.delete(lost);
  await retryAndSend();
  await pass(3_000);
  expect([20, 40, 80].map((offset) => done.has(offset))).toEqual([false, true, true]);
  expect(await obstacles()).toEqual([expect.stringMatching(/offset 20: .* is missing/)]);
  const { problems } = services().tiers.replicaOf(replica());
  expect(problems).toContainEqual(expect.stringMatching(/^at a read, .* is missing/));
  await run(admin.dropJobs('q', { ids: ['t/0/20'] }));
  await pass(10_000);
  expect([done.has(20), await obstacles()]).toEqual([false, []]);
});

test('a job that is dropped during its read needs its lost object no more', async () => {
  const world = await withOldRetries();
  const { admin, bucket, run, pass, retryAndSend, obstacles } = world;
  const [lost] = world.objectsWith('key-20-');
  bucket.objects.delete(lost);
  bucket.fateOf = ({ name }) => (name === lost ? { afterMs: 500 } : undefined);
  await retryAndSend();
  expect((await run(admin.dropJobs('q', { ids: ['t/0/20'] }))).count).toBe(1);
  await pass(10_000);
  expect(await obstacles()).toEqual([]);
});
