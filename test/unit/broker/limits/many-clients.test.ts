import { expect, test, vi } from 'vitest';
import { clientWorld } from '../../../support/client-world.ts';
import { queueWorld, upTo } from '../../../support/queue-world.ts';

const MIB = 1024 ** 2;

async function nodeWith(kind) {
  const world = await clientWorld({ settings: { 'state.heap.bytes': '40MiB' } });
  await world.run(world.client.admin().createTopic({ name: 't', partitionCount: 10 }));
  const { heap } = world.cluster.servers.node(1).server.broker.services.stateBudget;
  const others = { kind, name: 'others' };
  return { ...world, heap, fill: (mib) => heap.charge(others, mib * MIB) };
}

test('readers count, and a new one waits while they fill the node', async () => {
  const { client, run, pass, heap, fill } = await nodeWith('read-positions');
  const read = () => {
    const consumer = client.consumer({ topics: ['t'], from: 'earliest', value: 'string' });
    const values = [];
    void (async () => {
      for await (const { value } of consumer) values.push(value);
    })();
    return { consumer, values };
  };
  const first = read();
  await pass(1_000);
  expect(heap.heldBytes('read-positions')).toBe(5_000);
  fill(41);
  const second = read();
  await run(client.producer({ value: 'string' }).send({ topic: 't', value: 'v' }));
  await pass(5_000);
  expect([first.values, second.values]).toEqual([['v'], []]);
  fill(0);
  await pass(5_000);
  expect(second.values).toEqual(['v']);
  await run(Promise.all([first.consumer.close(), second.consumer.close()]));
  await pass(1_000);
  expect(heap.heldBytes('read-positions')).toBe(0);
});

test('aborts that fill the node stop new transactions, and no open one', async () => {
  const { client, run, fill } = await nodeWith('aborts');
  const producer = client.producer({
    transactionalId: 'a',
    value: 'string',
    deliveryTimeoutMs: 2_000,
  });
  const record = { topic: 't', partition: 0, value: 'v' };
  await run(
    producer.transaction(async (tx) => {
      await tx.send(record);
      fill(45);
      await tx.send(record);
    }),
  );
  const send = () => run(producer.transaction((tx) => tx.send(record)));
  await expect(send()).rejects.toThrow('no memory for a new transaction');
  fill(0);
  await send();
});

/** The most calls of an asynchronous method that were under way at a time. */
function mostAtATime(object, method) {
  const count = { now: 0, most: 0 };
  const original = object[method];
  vi.spyOn(object, method).mockImplementation(async function (...args) {
    count.most = Math.max(count.most, ++count.now);
    try {
      await new Promise((resolve) => count.timers.after(5, resolve));
      return await original.apply(this, args);
    } finally {
      count.now--;
    }
  });
  return count;
}

test('queues whose workers start together take turns to read, and to write dead letters', async () => {
  const { client, admin, run, pass, send, cluster } = await queueWorld({}, { partitions: 1 });
  await send(upTo(3));
  const { services } = cluster.servers.node(1).server.broker;
  const names = upTo(40).map((n) => `q${n}`);
  for (const name of names) await run(admin.createQueue(name, { topics: ['t'], from: 'earliest' }));
  await pass(6_000);
  const reads = mostAtATime(services.replicas.partition('t', 0), 'read');
  const copies = mostAtATime(services.produce, 'appendOwn');
  for (const count of [reads, copies]) count.timers = services.timers;
  for (const name of names) void client.queue(name).run((job) => job.reject('no'));
  await pass(3_000);
  expect([reads.most, copies.most]).toEqual([16, 8]);
  for (const name of names) expect((await run(admin.describeQueue(name))).dead).toBe(3);
});
