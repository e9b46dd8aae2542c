import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { refuseWith } from '../../../support/faulty-transport.ts';

async function setUp(nodes = 2, partitions = 4) {
  const world = await clientWorld({ nodes });
  await world.cluster.addTopic('orders', partitions);
  const producer = world.client.producer();
  const send = (partition: number) =>
    world.run(producer.send({ topic: 'orders', partition, value: new Uint8Array(1000) }));
  for (let i = 0; i < 20; i++) for (let p = 0; p < partitions; p++) await send(p);
  world.wire.fetches.length = 0;
  return world;
}

test('partitions of one leader are positioned by one request', async () => {
  const world = await setUp();
  const consumer = world.client.consumer({ topics: ['orders'], from: 'earliest' });
  await world.run(consumer[Symbol.asyncIterator]().next());
  const positioned = world.wire.fetches.filter(({ positions }) => positions.length > 0);
  expect(positioned.map(({ positions }) => positions.length)).toEqual([2, 2]);
});

test('a stream that is refused again and again is opened with growing pauses', async () => {
  const world = await setUp(1, 1);
  world.wire.onFetched = refuseWith(Errors.NOT_LEADER_OR_FOLLOWER);
  const consumer = world.client.consumer({ topics: ['orders'], from: 'earliest' });
  const next = consumer[Symbol.asyncIterator]().next();
  await world.pass(10_000);
  const count = world.wire.fetches.filter(({ positions }) => positions.length > 0).length;
  expect(count).toBeGreaterThan(8);
  expect(count).toBeLessThan(40);
  world.wire.onFetched = () => ({});
  expect((await world.run(next)).value?.offset).toBe(0);
});

test('a partition that has nothing more to give is no longer read from the broker', async () => {
  const world = await setUp(1, 2);
  await world.cluster.deleteRecords('orders', 0, 17);
  const options = { topics: ['orders'], from: 'earliest', until: 'end' } as const;
  const iterator = world.client.consumer(options)[Symbol.asyncIterator]();
  for (let i = 0; i < 10; i++) await world.run(iterator.next());
  await world.pass(10);
  const stopped = world.wire.fetches.flatMap(({ stops }) => stops);
  expect(stopped.map(({ partition }) => partition)).toEqual([0]);
});

test('what a lost stream had been granted is free for the next one', async () => {
  const world = await setUp(1, 1);
  const options = { topics: ['orders'], from: 'earliest', prefetchBytes: 3000 } as const;
  const iterator = world.client.consumer(options)[Symbol.asyncIterator]();
  for (let i = 0; i < 20; i++) {
    world.wire.dropStreams(1);
    expect((await world.run(iterator.next())).value?.offset).toBe(i);
  }
});
