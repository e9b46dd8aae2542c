import { afterAll, beforeAll, expect, test } from 'vitest';
import { startBroker } from '../../../../src/testing/main.ts';
import { groupWorld } from '../group/group-world.ts';

let broker;
let client;
let producer;
let topics = 0;
beforeAll(async () => {
  broker = await startBroker();
  client = await broker.connect();
  producer = client.producer({ value: 'string' });
});
afterAll(async () => {
  await client.close();
  await broker.close();
});

async function topicWith(count, partitionCount = 2) {
  const topic = `t${topics++}`;
  await client.admin().createTopic({ name: topic, partitionCount });
  const send = (from, to) =>
    Promise.all(
      Array.from({ length: to - from }, (_, at) =>
        producer.send({ topic, partition: (from + at) % partitionCount, value: `${from + at}` }),
      ),
    );
  await send(0, count);
  return { topic, send };
}

const sorted = (values) => values.map(Number).sort((a, b) => a - b);
const numbers = (from, to) => Array.from({ length: to - from }, (_, at) => from + at);

test('it says when all is processed that was there, and goes on live in the same loop', async () => {
  const { topic, send } = await topicWith(20);
  const replay = client.replay(topic, { value: 'string' });
  const seen = [];
  let whenCaughtUp;
  replay.caughtUp.then(async () => {
    whenCaughtUp = [...seen];
    await send(20, 30);
  });
  for await (const { value } of replay) {
    // Only asking for the next record says that this one is processed.
    if (seen.length < 20) expect(replay.isLive).toBe(false);
    seen.push(value);
    if (seen.length === 30) break;
  }
  await replay.close();
  expect(sorted(whenCaughtUp)).toEqual(numbers(0, 20));
  expect(sorted(seen)).toEqual(numbers(0, 30));
});

test('an empty topic is caught up with at once', async () => {
  const { topic } = await topicWith(0);
  const replay = client.replay(topic);
  const records = replay[Symbol.asyncIterator]();
  const next = records.next();
  await replay.caughtUp;
  await replay.close();
  expect((await next).done).toBe(true);
});

test('from a checkpoint it goes on with exactly the next records', async () => {
  const { topic, send } = await topicWith(10);
  const first = client.replay(topic, { value: 'string' });
  expect(() => first.checkpoint()).toThrow('has not begun');
  const seen = [];
  let checkpoint;
  for await (const { value } of first) {
    seen.push(value);
    if (seen.length === 7) {
      checkpoint = JSON.parse(JSON.stringify(first.checkpoint()));
      break;
    }
  }
  await first.close();
  await send(10, 12);
  const second = client.replay(topic, { value: 'string', from: checkpoint });
  for await (const { value } of second) {
    seen.push(value);
    if (seen.length === 12) break;
  }
  await second.close();
  expect(sorted(seen)).toEqual(numbers(0, 12));
});

test('a checkpoint of another topic of the same name is refused', async () => {
  const { topic } = await topicWith(1, 1);
  const from = { topic, topicId: 'x'.repeat(22), offsets: [1] };
  const replay = client.replay(topic, { from });
  await expect(replay[Symbol.asyncIterator]().next()).rejects.toThrow('deleted and made anew');
  await replay.close();
});

test('a checkpoint has in it also the partitions that the topic got since', async () => {
  const { topic } = await topicWith(1, 1);
  const first = client.replay(topic, { value: 'string' });
  let checkpoint;
  for await (const { partition } of first) {
    if (partition === 1) {
      checkpoint = first.checkpoint();
      break;
    }
    await client.admin().createPartitions([{ name: topic, totalCount: 2 }]);
    await producer.send({ topic, partition: 1, value: 'a' });
  }
  await first.close();
  expect(checkpoint.offsets).toEqual([1, 1]);
});

test('caughtUp rejects when the loop fails, and a seek lets the next loop catch up', async () => {
  const { client, send, failure, run, pass } = await groupWorld();
  await send([1, 'oops', 3]);
  const replay = client.replay('t', { value: 'json' });
  const error = await failure(Array.fromAsync(replay));
  await expect(replay.caughtUp).rejects.toBe(error);
  await run(replay.seek({ ...error.record, offset: 2 }));
  void Array.fromAsync(replay);
  await pass(100);
  expect((await replay.caughtUp).offsets).toEqual([3]);
});

test('caughtUp rejects when the client is closed', async () => {
  const { client, run } = await groupWorld();
  const replay = client.replay('t');
  await run(client.close());
  await expect(replay.caughtUp).rejects.toMatchObject({ code: 'CLOSED' });
});
