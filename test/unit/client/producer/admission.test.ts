import { expect, test } from 'vitest';
import { anotherClient, clientWorld } from '../../../support/client-world.ts';
import { numbers } from '../../../support/numbered-values.ts';

const big = new Uint8Array(900);

test('records that wait for different topics do not wait for each other', async () => {
  const { cluster, client, run, failure } = await clientWorld();
  await cluster.addTopic('there');
  const producer = client.producer();
  const missing = producer.send({ topic: 'missing', value: 'x' });
  missing.catch(() => {});
  await run(producer.send({ topic: 'there', value: 'x' }));
  expect(await cluster.values('there')).toEqual(['x']);
  expect((await failure(missing)).code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
});

test('records for an unknown topic share one search for it', async () => {
  const { cluster, client, run, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  await run(Promise.all([...Array(20)].map(() => producer.send({ topic: 'orders', value: 'x' }))));
  expect(wire.calls.filter((call) => call === 'DescribeTopics')).toHaveLength(1);
});

test('while one waits for room, the next waits behind it however small it is', async () => {
  const { cluster, client, run, wire } = await clientWorld();
  await cluster.addTopic('orders');
  wire.onProduce = () => ({ delayMs: 5 });
  const producer = client.producer({ bufferBytes: 2000, batchBytes: 1024 });
  await run(producer.send({ topic: 'orders', value: 'first' }));
  const sends = [big, big, big, big, new Uint8Array(1)].map((value) =>
    producer.send({ topic: 'orders', value }),
  );
  expect((await run(Promise.all(sends))).map(({ offset }) => offset)).toEqual([1, 2, 3, 4, 5]);
});

test('a record that is given up while it waits for room is not sent', async () => {
  const { cluster, client, run, failure, wire } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer({ bufferBytes: 2000, batchBytes: 1024 });
  await run(producer.send({ topic: 'orders', value: 'first' }));
  wire.onProduce = () => ({ delayMs: 50 });
  const controller = new AbortController();
  const { signal } = controller;
  const before = [0, 1].map(() => producer.send({ topic: 'orders', value: big }));
  const given = producer.send({ topic: 'orders', value: new Uint8Array(899) }, { signal });
  given.catch(() => {});
  controller.abort(new Error('enough'));
  const after = producer.send({ topic: 'orders', value: big });
  await run(Promise.all([...before, after]));
  expect((await failure(given)).message).toBe('enough');
  const sizes = (await cluster.values('orders')).map((value) => value!.length);
  expect(sizes).toEqual([5, 900, 900, 900]);
});

test('a partition that the topic lacks fails only its record, also one that waited', async () => {
  const { cluster, client, run } = await clientWorld();
  await cluster.addTopic('orders', 2);
  const producer = client.producer();
  const outcomes = await run(
    Promise.allSettled(
      [2, 1].map((partition) => producer.send({ topic: 'orders', partition, value: 'x' })),
    ),
  );
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
});

test('a partition that the topic has only just got takes records at once, in their order', async () => {
  const world = await clientWorld();
  const { cluster, client, run, pass, wire } = world;
  await cluster.addTopic('orders');
  const producer = client.producer();
  await run(producer.send({ topic: 'orders', value: 'x' }));
  const send = (value: string) => producer.send({ topic: 'orders', partition: 1, value });
  const early = numbers(0, 5).map(send);
  await pass(500);
  await cluster.growTopic('orders', 2);
  // The topic is known as it is now before those who wait are let in.
  const late: Promise<unknown>[] = [];
  wire.onCall = (method) => {
    if (method === 'DescribeTopics') late.push(send(String(5 + late.length)));
  };
  await run(Promise.all(early));
  await run(Promise.all(late));
  expect(late.length).toBeGreaterThan(0);
  expect(await cluster.values('orders', 1)).toEqual(numbers(0, 5 + late.length));
});

test('a partition that does not come fails its records after some seconds, and others do not wait', async () => {
  const { cluster, client, run, failure, elapsedMs } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  const missing = producer.send({ topic: 'orders', partition: 1, value: 'x' });
  missing.catch(() => {});
  await run(producer.send({ topic: 'orders', partition: 0, value: 'x' }));
  expect(elapsedMs()).toBeLessThan(1000);
  expect((await failure(missing)).message).toBe('topic orders has partitions 0 to 0, not 1');
  expect(elapsedMs()).toBeGreaterThan(2500);
  expect(elapsedMs()).toBeLessThan(5000);
});

test('a producer picks among the partitions that there are when it first sends to the topic', async () => {
  const world = await clientWorld();
  const { cluster, client, run } = world;
  await cluster.addTopic('orders');
  await run(client.producer().send({ topic: 'orders', key: 'a', value: 'x' }));
  await cluster.growTopic('orders', 8);
  const fresh = (await anotherClient(world)).producer();
  const next = client.producer();
  for (const key of numbers(0, 20)) {
    const [one, other] = await run(
      Promise.all([fresh, next].map((p) => p.send({ topic: 'orders', key, value: 'x' }))),
    );
    expect(other!.partition).toBe(one!.partition);
  }
});

/** A producer that sends what names no partition to the last one, of a topic that has one. */
async function lastPicker() {
  const world = await clientWorld();
  await world.cluster.addTopic('orders');
  const partitioner = (_topic: string, _key: unknown, count: number): number => count - 1;
  const producer = world.client.producer({ partitioner });
  await world.run(producer.send({ topic: 'orders', value: 'first' }));
  /** The topic has one partition more, of which another producer learns first. */
  const grow = async (): Promise<void> => {
    await world.cluster.growTopic('orders', 2);
    await world.run(
      world.client.producer().send({ topic: 'orders', partition: 0, value: 'other' }),
    );
  };
  return { ...world, producer, grow };
}

test('a record for which a new partition is picked does not overtake those that have waited for it', async () => {
  const { cluster, run, pass, producer, grow } = await lastPicker();
  const early = ['0', '1'].map((value) => producer.send({ topic: 'orders', partition: 1, value }));
  // By now they ask only once in a second.
  await pass(1500);
  await grow();
  const late = producer.send({ topic: 'orders', value: '2' });
  await run(Promise.all([...early, late]));
  expect(await cluster.values('orders', 1)).toEqual(['0', '1', '2']);
});

test('who begins to wait later for a topic or a partition is given as much time', async () => {
  const { cluster, client, run, pass, failure } = await clientWorld();
  await cluster.addTopic('orders');
  const producer = client.producer();
  const send = (name: string, partition: number): Promise<unknown> => {
    const sent = producer.send({ topic: name, partition, value: 'x' });
    sent.catch(() => {});
    return sent;
  };
  await run(send('orders', 0));
  const early = [send('missing', 0), send('orders', 1)];
  await pass(2900);
  const late = [send('missing', 0), send('orders', 1)];
  await pass(1000);
  expect((await failure(early[0]!)).code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  expect((await failure(early[1]!)).message).toBe('topic orders has partitions 0 to 0, not 1');
  await cluster.addTopic('missing');
  await cluster.growTopic('orders', 2);
  await run(Promise.all(late));
  // But nobody waits for ever.
  const never = [send('nowhere', 0), send('orders', 2)];
  for (let i = 0; i < 20; i++) {
    await pass(500);
    never.push(send('nowhere', 0), send('orders', 2));
  }
  await pass(7000);
  const outcomes = await run(Promise.allSettled(never));
  expect(outcomes.every(({ status }) => status === 'rejected')).toBe(true);
});

test('who begins to wait later is not failed when the delivery timeout of an earlier one is over', async () => {
  const { cluster, client, run, pass, failure } = await clientWorld();
  const producer = client.producer({ deliveryTimeoutMs: 2000, requestTimeoutMs: 1000 });
  const send = (): Promise<unknown> => {
    const sent = producer.send({ topic: 'orders', value: 'x' });
    sent.catch(() => {});
    return sent;
  };
  const early = send();
  await pass(1500);
  const late = send();
  await pass(1000);
  await failure(early);
  await cluster.addTopic('orders');
  await run(late);
  expect(await cluster.values('orders')).toEqual(['x']);
});
