import { expect, test } from 'vitest';
import { groupWorld, numbers, T0 } from '../group/group-world.ts';

const PREFETCH_BYTES = 40_000;
const VALUE = 'x'.repeat(930);
/** Of a batch with one such value. */
const BATCH_BYTES = 1_000;

async function reading(partitionCount, { nodes = 1, ...options } = {}) {
  const world = await groupWorld(partitionCount, { nodes });
  let fetchedBytes = 0;
  world.wire.onFetched = ({ records }) => {
    fetchedBytes += records[0]?.length ?? 0;
    return {};
  };
  const consumer = world.client.consumer({
    topics: ['t'],
    from: 'earliest',
    prefetchBytes: PREFETCH_BYTES,
    ...options,
  });
  const iterator = consumer[Symbol.asyncIterator]();
  return {
    ...world,
    consumer,
    fetchedBytes: () => fetchedBytes,
    async fill(partitions, batches) {
      for (const _ of numbers(0, batches))
        await world.send(partitions, (partition) => ({ partition, value: VALUE }));
    },
    async read(count) {
      const records = [];
      while (records.length < count) records.push((await world.run(iterator.next())).value);
      return records;
    },
  };
}

const offsetsIn = (records, wanted) =>
  records.filter(({ partition }) => partition === wanted).map(({ offset }) => offset);

test('what is fetched ahead does not grow with the number of partitions', async () => {
  const { fill, read, pass, fetchedBytes } = await reading(100, { prefetchBytes: 10_000 });
  await fill(numbers(0, 100), 2);
  await read(1);
  await pass(1_000);
  expect(fetchedBytes()).toBeLessThanOrEqual(4 * 10_000 + 2 * BATCH_BYTES);
  expect(offsetsIn(await read(199), 99)).toEqual([0, 1]);
});

test('backlogs that begin one after the other leave room for a quiet partition', async () => {
  const { fill, read, pass } = await reading(9);
  const records = [];
  for (const partition of numbers(0, 8)) {
    await fill([partition], 80);
    for (const _ of numbers(0, 6)) {
      records.push(...(await read(partition + 1)));
      await pass(5);
    }
  }
  await fill([8], 1);
  await pass(100);
  records.push(...(await read(10)));
  expect(offsetsIn(records, 8)).toEqual([0]);
  records.push(...(await read(641 - records.length)));
  for (const partition of numbers(0, 8))
    expect(offsetsIn(records, partition)).toEqual(numbers(0, 80));
});

test.each([
  ['a seek', ({ consumer, run }) => run(consumer.seek({ ...T0, offset: 7 })), 7],
  ['a new leader', ({ cluster }) => cluster.move('t', 0, 2), 30],
  ['a broken stream', ({ wire }) => wire.dropStreams(1), 30],
])('%s while responses are in flight loses and repeats nothing', async (_, event, from) => {
  const world = await reading(1, { nodes: 2 });
  await world.fill([0], 150);
  world.wire.fetchLatencyMs = 500;
  await world.read(30);
  await world.pass(100);
  await event(world);
  expect(offsetsIn(await world.read(150 - from), 0)).toEqual(numbers(from, 150));
});

test('a partition that retention has passed while it was full goes on, with a warning', async () => {
  const { fill, read, pass, cluster, warnings } = await reading(1, { onOutOfRange: 'earliest' });
  await fill([0], 150);
  const offsets = offsetsIn(await read(1), 0);
  await pass(1_000);
  await cluster.deleteRecords('t', 0, 149);
  while (offsets.at(-1) < 149) offsets.push(...offsetsIn(await read(1), 0));
  expect(offsets).toEqual([...numbers(0, offsets.length - 1), 149]);
  expect(warnings()).toEqual([expect.stringContaining('deleted before they were read')]);
});

test('all partitions together fetch about prefetchBytes ahead, and no batch twice', async () => {
  const { fill, read, pass, fetchedBytes } = await reading(4, { nodes: 2 });
  await fill([0, 1, 2, 3], 50);
  for (const count of [50, 100, 150, 200]) {
    await read(50);
    await pass(1_000);
    expect(fetchedBytes() - count * BATCH_BYTES).toBeLessThanOrEqual(1.25 * PREFETCH_BYTES);
  }
  expect(fetchedBytes()).toBe(200 * BATCH_BYTES);
});

test('the only backlog among many partitions gets the whole buffer, which a distant broker needs', async () => {
  const { fill, read, wire, elapsedMs } = await reading(40);
  await fill([0], 200);
  wire.fetchLatencyMs = 1_000;
  const beganMs = elapsedMs();
  await read(200);
  const roundTrips = Math.floor((elapsedMs() - beganMs) / 1_000);
  expect(roundTrips).toBeLessThanOrEqual(2 + (200 * BATCH_BYTES) / PREFETCH_BYTES);
});

test('a partition that filled the buffer alone gives way to later backlogs, and fetches that again', async () => {
  const { fill, send, read, pass, fetchedBytes } = await reading(9);
  await fill([0], 20);
  const records = await read(1);
  for (const _ of numbers(0, 10)) {
    await fill([0], 6);
    records.push(...(await read(2)));
  }
  await send(numbers(1, 9), (partition) => ({ partition, value: 'x'.repeat(10_000) }));
  await pass(1_000);
  await send([0], () => ({ value: 'last' }));
  while (`${Buffer.from(records.at(-1).value)}` !== 'last') records.push(...(await read(1)));
  expect(offsetsIn(records, 0)).toEqual(numbers(0, 81));
  expect(fetchedBytes()).toBeGreaterThan(170 * BATCH_BYTES);
});

test('a reader that only looks fetches little, and one that reads on gets the whole window', async () => {
  const { fill, read, pass, fetchedBytes } = await reading(4, { prefetchBytes: 1_000_000 });
  await fill(numbers(0, 4), 100);
  await read(1);
  await pass(1_000);
  expect(fetchedBytes()).toBeLessThan(100 * BATCH_BYTES);
  await read(100);
  await pass(1_000);
  expect(fetchedBytes()).toBe(400 * BATCH_BYTES);
});
