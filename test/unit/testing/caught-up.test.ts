import { afterAll, expect, test } from 'vitest';
import { startBroker } from '../../../src/testing/main.ts';

const broker = await startBroker({
  topics: { orders: 3, other: 1 },
  settings: { 'offsets.topic.num.partitions': '1' },
});
const client = await broker.connect();
const producer = client.producer({ value: 'string' });
await producer.sendBatch([0, 0, 1].map((partition) => ({ topic: 'orders', partition, value: '' })));
await producer.send({ topic: 'other', value: '' });
afterAll(async () => {
  await client.close();
  await broker.close();
});

test('the wait may begin before the group exists, and ends after its last record', async () => {
  let handled = 0;
  const handledAtEnd = broker.caughtUp('late').then(() => handled);
  const worker = client.consumer({ group: 'late', topics: ['orders'], commitIntervalMs: 10 });
  const running = worker.run({ concurrency: 1 }, async () => {
    await new Promise((resolve) => setTimeout(resolve, 30));
    handled++;
  });
  expect(await handledAtEnd).toBe(3);
  await worker.close();
  await running;
});

test('a group that is behind is named with its partitions, also those that it does not list', async () => {
  const reset = (partition: number, offset: number) =>
    client.admin().resetGroupOffsets('slow', [{ topic: 'orders', partition, to: { offset } }]);
  await reset(0, 1);
  await expect(broker.caughtUp('slow', { timeoutMs: 20 })).rejects.toThrow(
    'group slow has not caught up within 20 ms: it has committed offset 1 of orders-0, which ends at 2; nothing of orders-1, which ends at 1',
  );
  await reset(0, 2);
  await reset(1, 1);
  await broker.caughtUp('slow');
  const both = { topics: ['orders', 'other'], timeoutMs: 20 };
  await expect(broker.caughtUp('slow', both)).rejects.toThrow('nothing of other-0');
});

test('a group that never comes, and wrong options, are errors', async () => {
  await expect(broker.caughtUp('nobody', { timeoutMs: 20 })).rejects.toThrow(
    /group nobody has not/,
  );
  await expect(broker.caughtUp('g', { topics: 'orders' as never })).rejects.toThrow(/is a list/);
  await expect(broker.caughtUp('g', { timeout: 1 } as never)).rejects.toThrow(/has no `timeout`/);
});

test('a timeout says what holds up the jobs of a queue', async () => {
  const perKey = { rate: { jobs: 1, perMs: 86_400_000 } };
  const backoff = { firstMs: 600_000 };
  await client.admin().createQueue('limited', { topics: ['orders'], perKey, backoff });
  await using queue = client.queue('limited');
  void queue.run((job) => job.retry());
  while ((await client.admin().describeQueue('limited')).retrying === 0);
  await client.admin().pauseQueue('limited');
  await expect(broker.caughtUp('limited', { timeoutMs: 20 })).rejects.toThrow(
    /is paused; \d wait for a retry.*rate limit runs in real time/,
  );
});

test('a listener that is no address is refused by its name', async () => {
  await expect(startBroker({ kafka: true as never })).rejects.toThrow('`kafka` must be an address');
  await expect(startBroker({ grpc: 0 as never })).rejects.toThrow('`grpc` must be an address');
  await expect(startBroker({ port: 1 } as never)).rejects.toThrow('`startBroker` has no `port`');
});

test('a queue has caught up when no job is unfinished', async () => {
  await client.admin().createQueue('jobs', { topics: ['orders'] });
  await expect(broker.caughtUp('jobs', { timeoutMs: 20 })).rejects.toThrow('3 unfinished jobs');
  let handled = 0;
  await using queue = client.queue('jobs');
  void queue.run(() => handled++);
  await broker.caughtUp('jobs');
  expect(handled).toBe(3);
});
