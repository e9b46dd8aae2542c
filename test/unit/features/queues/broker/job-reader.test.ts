import { expect, test } from 'vitest';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';

const HOUR = { firstMs: 3_600_000, maxMs: 3_600_000 };

test('a key waits for the retry and the death of its job, and other keys go on', async () => {
  const world = await queueWorld({ order: 'key', attempts: 2, backoff: { firstMs: 2_000 } });
  const { send, work, run, sleep, admin, dead } = world;
  await send(['a1', 'a2', 'a3'], { key: 'a' });
  await send(['b1', 'b2'], { key: 'b' });
  await send(['x', 'y']);
  const { seen } = work(({ value }) => (['a1', 'x'].includes(value) ? fail() : undefined));
  await run(sleep(500));
  expect(seen.toSorted()).toEqual(['a1#1', 'b1#1', 'b2#1', 'x#1', 'y#1']);
  expect(await run(admin.describeQueue('q'))).toMatchObject({
    waiting: 2,
    blocked: 2,
    retrying: 2,
  });
  await run(sleep(3_000));
  expect(seen.filter((each) => each[0] === 'a')).toEqual(['a1#1', 'a1#2', 'a2#1', 'a3#1']);
  expect((await dead()).toSorted()).toEqual([
    '"a1" after 2: Error: boom',
    '"x" after 2: Error: boom',
  ]);
});

test('100,000 records behind one key hold up no other job', async () => {
  const { send, work, run, sleep, admin } = await queueWorld({ order: 'key', backoff: HOUR });
  await send(upTo(100_001), { key: 'hot' });
  await send(['other'], { key: 'other' });
  const { seen } = work(({ key }) => (key === 'hot' ? fail() : undefined));
  await run(sleep(1_000));
  expect(seen).toEqual(['0#1', 'other#1']);
  expect(await run(admin.describeQueue('q'))).toMatchObject({ blocked: 100_000, obstacles: [] });
});

test('the records of a key go on in order when the queue no longer asks for it', async () => {
  const { send, work, run, sleep, admin } = await queueWorld({ order: 'key' });
  await send([1, 2], { key: 'a' });
  const { seen } = work(({ value, attempt }) =>
    value === 1 && attempt === 1 ? fail() : undefined,
  );
  await run(sleep(100));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await send([3], { key: 'a' });
  await run(sleep(2_000));
  expect(seen).toEqual(['1#1', '1#2', '2#1', '3#1']);
});

test('deleted records behind a key are passed at once', async () => {
  const { send, work, run, sleep, admin, counts } = await queueWorld({ order: 'key' });
  await send(upTo(3_000), { key: 'a' });
  const { seen } = work(({ value }) => (value === 0 ? fail() : undefined));
  await run(sleep(100));
  await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 2_998 }]));
  await run(sleep(1_100));
  expect([seen, await counts()]).toEqual([['0#1', '2998#1', '2999#1'], IDLE]);
});

test('a filter takes its records only, and redriven jobs pass it', async () => {
  const filter = { key: 'eu.*', headers: { kind: ['a', 'b'] } };
  const { send, work, run, sleep, admin, counts } = await queueWorld({ filter });
  await send(upTo(5_000), { key: 'us.1', headers: { kind: 'a' } });
  await send(['yes'], { key: 'eu.1', headers: { kind: 'b' } });
  await send(['no'], { key: 'eu.1', headers: { kind: 'c' } });
  const { seen } = work((job) => job.reject('no'));
  await run(sleep(500));
  expect([seen, await counts()]).toEqual([['yes#1'], { ...IDLE, dead: 1 }]);
  const { partitions, oldestMs } = await run(admin.describeQueue('q'));
  expect([partitions.at(-1).startOffset, oldestMs]).toEqual([5_002, null]);
  await run(admin.createQueue('q', { topics: ['t'], filter: { key: 'nothing' } }));
  await run(admin.redrive('q'));
  await run(sleep(500));
  expect(seen).toEqual(['yes#1', 'yes#1']);
});

test.each([
  [
    { filter: { key: /^eu/ } },
    'filter.key must be a text or a list of at least one text, in which *',
  ],
  [{ filter: { key: [] } }, 'filter.key must be a text'],
  [{ filter: { headers: { n: 1 } } }, 'filter.headers.n must be a text'],
  [{ filter: { headers: new Map([['a', 'b']]) } }, 'filter.headers must be an object'],
  [{ filter: () => true }, 'filter must be an object'],
  [{ filter: { header: {} } }, 'header'],
  [{ filter: { key: upTo(101).map(String) } }, 'has 101 patterns and values; at most 100'],
  [{ filter: { key: 'é'.repeat(501) } }, 'at most 1000 bytes'],
  [{ filter: { key: '*'.repeat(201) } }, 'at most 200 stars'],
  [{ order: true }, "order must be one of 'key', 'none'"],
  [{ from: 'now' }, "from must be one of 'earliest', 'latest'"],
])('%o is refused', async (spec, message) => {
  const { run, admin } = await queueWorld();
  await expect(run(admin.createQueue('q', { topics: ['t'], ...spec }))).rejects.toThrow(message);
});

test('`from` places a queue once, and only in its new topics', async () => {
  const { send, run, admin, cluster, client } = await queueWorld();
  await cluster.addTopic('u');
  await send([1, 2]);
  await run(client.producer().send({ topic: 'u', value: null }));
  const create = () => run(admin.createQueue('q', { topics: ['t', 'u'], from: 'latest' }));
  await create();
  await run(client.producer().send({ topic: 'u', value: null }));
  await create();
  const { partitions } = await run(admin.describeQueue('q'));
  expect(partitions.map(({ waiting }) => waiting)).toEqual([0, 2, 1]);
});

test('a reset forgets attempts and takes jobs from their workers', async () => {
  const { send, work, run, sleep, admin, counts } = await queueWorld({ backoff: HOUR });
  await send([0, 1, 2]);
  const signals = [];
  const { seen } = work(({ value }, { signal }) => {
    if (value === 1) fail();
    return value === 2 && signals.push(signal) && hang();
  });
  await run(sleep(100));
  await run(admin.resetQueue('q', { to: { offset: 1 } }));
  await run(sleep(100));
  expect(seen).toEqual(['0#1', '1#1', '2#1', '1#1', '2#1']);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  await run(admin.resetQueue('q', { to: 'latest' }));
  await send([3]);
  await run(sleep(100));
  expect([seen.slice(5), await counts()]).toEqual([['3#1'], IDLE]);
});
