import { expect, test } from 'vitest';
import { groupWorld, numbers, valuesOf } from './group-world.ts';

test('latest places a group once: later partitions and topics begin at their first record', async () => {
  const { cluster, send, join, pass, run } = await groupWorld();
  await send([0]);
  const first = join({ from: 'latest' });
  await pass(100);
  await run(first.close());
  await cluster.growTopic('t', 2);
  await cluster.addTopic('u');
  await send([1]);
  await send([2], () => ({ partition: 1 }));
  await send([3], () => ({ topic: 'u' }));
  const values = valuesOf(join({ from: 'latest', topics: ['t', 'u'] }));
  await pass(1_000);
  expect(values.sort()).toEqual([1, 2, 3]);
});

test('members that begin together at the end all leave out the old records', async () => {
  const { send, join, pass } = await groupWorld(4);
  await send(numbers(0, 4), (partition) => ({ partition }));
  const lists = [1, 2, 3].map(() => valuesOf(join({ from: 'latest' })));
  await pass(1_000);
  await send([9]);
  await pass(1_000);
  expect(lists.flat()).toEqual([9]);
});

test('a group goes on at the oldest record after `deleteRecords`, wherever it has begun', async () => {
  const { cluster, admin, send, join, pass, run, warnings } = await groupWorld();
  await send(numbers(0, 5));
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: { offset: 1 } }]));
  await cluster.deleteRecords('t', 0, 3);
  const values = valuesOf(join({ from: 'latest' }));
  await pass(1_000);
  expect(values).toEqual([3, 4]);
  expect(warnings()).toEqual([]);
});

test.each([
  [/^orders-/, ['orders-eu']],
  [/-eu$/, ['old-orders-eu', 'orders-eu']],
  [/^ORDERS/i, ['orders-eu']],
  [/.*ders-.*/, ['old-orders-eu', 'orders-eu']],
])('%s matches %j', async (topics, expected) => {
  const { cluster, join, pass, warnings } = await groupWorld();
  for (const name of ['orders-eu', 'old-orders-eu']) await cluster.addTopic(name);
  const member = join({ topics, from: 'latest' });
  await pass(1_000);
  expect(member.assignment.map(({ topic }) => topic).sort()).toEqual(expected);
  expect(warnings()).toEqual([]);
});

test('a stopped group from latest reads all of a topic that was made again', async () => {
  const { admin, send, join, pass, run } = await groupWorld();
  const first = join({ from: 'latest' });
  valuesOf(first);
  await pass(1_000);
  await run(first.close());
  await run(admin.deleteTopic('t'));
  await run(admin.createTopic({ name: 't', partitionCount: 1 }));
  await send(numbers(0, 5));
  const values = valuesOf(join({ from: 'latest' }));
  await pass(2_000);
  expect(values).toEqual(numbers(0, 5));
});
