import kafkajs from 'kafkajs';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';

const broker = await startBroker({
  kafka: '127.0.0.1:0',
  topics: { old: 2, shared: 1, aborted: 2 },
  settings: { 'offsets.topic.num.partitions': '1' },
});
const client = await broker.connect();
const producer = client.producer({ value: 'string' });
const kafka = new kafkajs.Kafka({ brokers: [broker.kafkaAddress], logLevel: 0 });
const briefly = { timeoutMs: 300 };
afterAll(async () => {
  await client.close();
  await broker.close();
});

/** Its handler waits until `release` is called. */
async function consume(
  groupId: string,
  topic: string,
  { fromBeginning = false, readUncommitted = false } = {},
) {
  const consumer = kafka.consumer({ groupId, readUncommitted, maxWaitTimeInMs: 50 });
  const { promise, resolve: release } = Promise.withResolvers<void>();
  const values: string[] = [];
  onTestFinished(() => {
    release();
    return consumer.disconnect();
  });
  await consumer.subscribe({ topic, fromBeginning });
  await consumer.run({
    eachMessage: ({ message }) => promise.then(() => void values.push(`${message.value}`)),
  });
  return { values, release };
}

test('a kafkajs consumer that starts at the end owes only later records', async () => {
  await producer.sendBatch([0, 1].map((partition) => ({ topic: 'old', partition, value: 'old' })));
  const { values, release } = await consume('end', 'old');
  await broker.caughtUp('end');
  await producer.send({ topic: 'old', partition: 0, value: 'new' });
  await expect(broker.caughtUp('end', briefly)).rejects.toThrow('nothing of old-0');
  release();
  await broker.caughtUp('end');
  expect(values).toEqual(['new']);
});

test('the start of another group with the same client id does not count', async () => {
  await producer.send({ topic: 'shared', value: 'old' });
  await consume('other', 'shared');
  await broker.caughtUp('other');
  const { values, release } = await consume('all', 'shared', { fromBeginning: true });
  await expect(broker.caughtUp('all', briefly)).rejects.toThrow('nothing of shared-0');
  release();
  await broker.caughtUp('all');
  expect(values).toEqual(['old']);
});

test('aborted records are owed only by a consumer that reads them', async () => {
  const topic = 'aborted';
  const committed = await consume('committed', topic, { fromBeginning: true });
  committed.release();
  await using own = client.consumer({ group: 'own', topics: [topic], commitIntervalMs: 10 });
  void own.run(() => {});
  const aborting = client.producer({ transactionalId: 't', value: 'string' });
  const abort = () =>
    expect(
      aborting.transaction(async (tx) => {
        for (const partition of [0, 1]) await tx.send({ topic, partition, value: 'no' });
        throw new Error('abort');
      }),
    ).rejects.toThrow('abort');
  // The second transaction begins only when the markers of the first are written.
  await abort();
  await abort();
  await broker.caughtUp('committed');
  await broker.caughtUp('own');
  const dirty = await consume('dirty', topic, { fromBeginning: true, readUncommitted: true });
  await expect(broker.caughtUp('dirty', briefly)).rejects.toThrow('nothing of aborted-0');
  dirty.release();
  await broker.caughtUp('dirty');
  expect(committed.values).toEqual([]);
});
