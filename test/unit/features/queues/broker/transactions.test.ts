import { expect, test } from 'vitest';
import { fail, IDLE, queueWorld } from '../../../../support/queue-world.ts';

async function world(spec = {}, settings = {}) {
  const made = await queueWorld(spec, { settings });
  const { client, run, sleep } = made;
  const producer = client.producer({ transactionalId: 'billing', value: 'json' });
  /** Stores records. The result ends their transaction. */
  async function begin(values: unknown[], topic = 't') {
    const [stored, end] = [Promise.withResolvers(), Promise.withResolvers()];
    const done = producer.transaction(async (tx) => {
      stored.resolve(await tx.sendBatch(values.map((value) => ({ topic, value }))));
      if (!(await end.promise)) throw new Error('aborted');
    });
    await run(stored.promise);
    return async (commits: boolean) => {
      end.resolve(commits);
      await run(commits ? done : done.catch(() => {}));
      await run(sleep(100));
    };
  }
  const write = async (values: unknown[], commits = true, topic = 't') =>
    await (await begin(values, topic))(commits);
  return { ...made, begin, write };
}

test('only committed records wait and become jobs', async () => {
  const { write, work, counts, run, sleep, admin } = await world();
  await write(['no', 'never'], false);
  await write(['a']);
  await write(['b']);
  expect(await counts()).toEqual({ ...IDLE, waiting: 2 });
  // The oldest job lies behind an abort.
  const { partitions } = await run(admin.describeQueue('q'));
  expect(partitions.find(({ topic }) => topic === 't').oldestMs).toBeGreaterThan(0);
  const { seen } = work();
  await run(sleep(500));
  expect(seen).toEqual(['a#1', 'b#1']);
  expect(await counts()).toEqual(IDLE);
});

test.each([
  [true, ['open#1', 'plain#1']],
  [false, ['plain#1']],
])('the end of an open transaction wakes the workers (commit: %s)', async (commits, jobs) => {
  const { begin, send, work, counts, run, sleep } = await world();
  const { seen } = work();
  const end = await begin(['open']);
  await send(['plain']);
  await run(sleep(2_300));
  expect([seen, await counts()]).toEqual([[], { ...IDLE, waiting: 1 }]);
  await end(commits);
  expect(seen).toEqual(jobs);
});

test('retention empties a topic that ends with aborted records and markers', async () => {
  const { write, work, run, sleep, admin, warnings } = await world(
    {},
    { 'log.retention.check.interval.ms': '1000' },
  );
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': 5_000 } }]));
  work();
  await write(['a']);
  await write(['no'], false);
  await run(sleep(30_000));
  const [start] = await run(admin.listOffsets([{ topic: 't', partition: 0, at: 'earliest' }]));
  expect([start.offset, warnings()]).toEqual([4, []]);
});

test('retries, dead letters and redrives pass markers, also among the dead letters', async () => {
  const { write, work, counts, run, sleep, admin } = await world({
    attempts: 2,
    backoff: { firstMs: 10 },
  });
  await write(['no'], false, 'q.dead-letters');
  await write(['a']);
  await write(['no'], false);
  await write(['b']);
  let isBroken = true;
  const { seen } = work(() => (isBroken ? fail() : undefined));
  await run(sleep(1_000));
  await write(['no'], false, 'q.dead-letters');
  expect(await counts()).toEqual({ ...IDLE, dead: 2 });
  isBroken = false;
  expect(await run(admin.redrive('q'))).toBe(2);
  await run(sleep(1_000));
  expect(seen.toSorted()).toEqual(['a#1', 'a#1', 'a#2', 'b#1', 'b#1', 'b#2']);
  expect(await counts()).toEqual(IDLE);
});

test('a scheduled record that arrives within an aborted transaction is a job once', async () => {
  const { begin, client, work, run, sleep } = await world();
  const { seen } = work();
  const end = await begin(['no']);
  const producer = client.producer({ value: 'json' });
  await run(producer.schedule({ topic: 't', value: 'later', delayMs: 500 }));
  await run(sleep(2_000));
  await end(false);
  expect(seen).toEqual(['later#1']);
});
