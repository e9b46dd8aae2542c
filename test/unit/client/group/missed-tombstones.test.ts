import { expect, test } from 'vitest';
import { groupWorld, T0 } from './group-world.ts';

const DAY_MS = 86_400_000;

/** A table, and a group that keeps a copy of it. */
async function copiedTable(options = {}) {
  const world = await groupWorld(1, options);
  const { admin, client, run, pass } = world;
  const configs = {
    'delete.retention.ms': '1m',
    'max.compaction.lag.ms': '10m',
    'segment.ms': '1m',
  };
  await run(admin.createTable('users', { configs, replicationFactor: 1 }));
  const table = client.table('users', { value: 'json' });
  const place = { ...T0, topic: 'users' };
  const join = (options = {}) => world.join({ topics: ['users'], key: 'string', ...options });
  const copy = new Map();
  return {
    ...world,
    copy,
    place,
    join,
    put: (key) => run(table.put(key, 1)),
    remove: (key) => run(table.delete(key)),
    async dropTombstones() {
      const droppedTo = async () =>
        (await run(admin.listOffsets([{ ...place, at: 'earliest' }])))[0].tombstonesFrom;
      const before = await droppedTo();
      for (let ms = 0; (await droppedTo()) === before; ms += 700_000) {
        expect(ms).toBeLessThan(DAY_MS);
        await run(table.put('busy', 1));
        await pass(700_000);
      }
    },
    async sync(options = {}) {
      const member = join(options);
      const running = member.run(({ key, value }) => {
        if (value === null) copy.delete(key);
        else copy.set(key, value);
      });
      running.catch(() => {});
      await pass(5_000);
      await run(member.close());
      await running;
    },
  };
}

async function missed() {
  const world = await copiedTable();
  await world.put('ann');
  await world.sync();
  await world.remove('ann');
  await world.dropTombstones();
  return world;
}

test('a group that has missed a deletion fails, until it is reset', async () => {
  const { admin, run, place, copy, sync } = await missed();
  for (const _ of ['first start', 'restart'])
    await expect(sync()).rejects.toMatchObject({
      code: 'OFFSET_OUT_OF_RANGE',
      message: expect.stringContaining('"varve group reset g --topic users --to earliest"'),
    });
  copy.clear();
  await run(admin.resetGroupOffsets('g', [{ ...place, to: 'earliest' }]));
  await sync();
  expect([...copy.keys()]).toEqual(['busy']);
});

test('with `onOutOfRange` it goes on, and warns once', async () => {
  const { copy, sync, warnings } = await missed();
  await sync({ onOutOfRange: 'earliest' });
  await sync();
  expect([...copy.keys()]).toEqual(['ann', 'busy']);
  expect(warnings()).toEqual([expect.stringContaining('deleted before they were read')]);
});

test('a group goes on if it has read the tombstones, or was reset', async () => {
  const { admin, run, place, put, remove, sync, dropTombstones, warnings } = await copiedTable();
  await put('ann');
  await remove('ann');
  await sync();
  await dropTombstones();
  await sync();
  await run(admin.resetGroupOffsets('g', [{ ...place, to: { offset: 1 } }]));
  await sync();
  expect(warnings()).toEqual([]);
});

test('a group that starts from nothing may restart while it catches up', async () => {
  const { admin, run, join, put, remove, copy, sync, dropTombstones } = await copiedTable();
  for (const key of ['bob', 'cy', 'ann']) await put(key);
  await remove('ann');
  await dropTombstones();
  const member = join();
  const { value: first } = await run(member[Symbol.asyncIterator]().next());
  await run(member.commit(first));
  await run(member.close());
  expect((await run(admin.describeGroup('g'))).partitions[0].offset).toBe(1);
  await sync();
  expect([...copy.keys()]).toEqual(['cy', 'busy']);
});

test('a pipeline that has missed a deletion fails', async () => {
  const { client, run, pass, failure, put, remove, dropTombstones } = await copiedTable();
  const start = () => client.pipeline({ group: 'p', topics: ['users'] }, () => {});
  await put('ann');
  const pipeline = start();
  await pass(10_000);
  await run(pipeline.close());
  await remove('ann');
  await dropTombstones();
  expect(await failure(start().done)).toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' });
});

test('a group that has got no record yet fails, too', async () => {
  const { put, remove, sync, dropTombstones } = await copiedTable();
  await put('ann');
  await sync({ from: 'latest' });
  await remove('ann');
  await dropTombstones();
  await expect(sync()).rejects.toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' });
});

test('a replica that copies a compacted log knows which tombstones that has dropped', async () => {
  const { admin, cluster, run, pass, place, put, remove, copy, sync, dropTombstones } =
    await copiedTable({ nodes: 2 });
  const earliest = async () => (await run(admin.listOffsets([{ ...place, at: 'earliest' }])))[0];
  await cluster.move('users', 0, 1);
  await put('ann');
  await remove('ann');
  await sync();
  await dropTombstones();
  const { compactedTo } = await earliest();
  while ((await earliest()).compactedTo < compactedTo + 2) {
    await put('busy');
    await pass(700_000);
  }
  await cluster.move('users', 0, 2);
  expect((await earliest()).tombstonesFrom).toBe(2);
  await sync();
  expect([...copy.keys()]).toEqual(['busy']);
});

test('a table keeps a tombstone for a queue, but no old value', async () => {
  const { admin, client, run, pass, put, remove, dropTombstones } = await copiedTable();
  await run(admin.createQueue('q', { topics: ['users'] }));
  await put('ann');
  await remove('ann');
  for (let round = 0; round < 5; round++) {
    await put('busy');
    await pass(700_000);
  }
  const jobs = [];
  const queue = client.queue('q', { key: 'string', value: 'json' });
  const running = queue.run(({ key, value }) => void jobs.push([key, value]));
  await pass(5_000);
  expect(jobs[0]).toEqual(['ann', null]);
  await dropTombstones();
  await run(Promise.all([queue.close(), running]));
});

test('a group that is stuck at its first record has missed the deletions of later ones', async () => {
  const { put, remove, join, pass, run, dropTombstones, sync } = await copiedTable();
  for (const key of ['bad', 'ann']) await put(key);
  const member = join();
  const gate = Promise.withResolvers();
  member.run(({ key }) => (key === 'bad' ? gate.promise : undefined)).catch(() => {});
  await pass(5_000);
  gate.reject(new Error('bug'));
  await pass(100);
  await run(member.close());
  await remove('ann');
  await dropTombstones();
  await expect(sync()).rejects.toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' });
});
