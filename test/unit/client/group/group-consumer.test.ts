import { afterAll, beforeAll, expect, test } from 'vitest';
import { startBroker } from '../../../../src/testing/main.ts';

const PARTITIONS = 4;

let broker;
let client;
let producer;
let topics = 0;
beforeAll(async () => {
  broker = await startBroker({ settings: { 'offsets.topic.num.partitions': '2' } });
  client = await broker.connect();
  producer = client.producer({ key: 'string', value: 'string' });
});
afterAll(async () => {
  await client.close();
  await broker.close();
});

/** A topic and a group of their own. */
async function withTopic() {
  const topic = `t${topics++}`;
  await client.admin().createTopic({ name: topic, partitionCount: PARTITIONS });
  const send = (...values) =>
    Promise.all(
      values.map((value) => producer.send({ topic, key: `${value}`, value: `${value}` })),
    );
  const join = (more = {}) =>
    client.consumer({ group: `g ${topic}`, topics: [topic], value: 'string', ...more });
  return { topic, send, join };
}

const numbers = (from, to) => Array.from({ length: to - from }, (_, at) => from + at);
const sorted = (values) => values.map(Number).sort((a, b) => a - b);

const until = async (condition) => {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 2));
};

/** Reads so many records, and leaves the group. */
async function read(consumer, count) {
  const seen = [];
  for await (const { value } of consumer) {
    seen.push(value);
    if (seen.length === count) consumer.stop();
  }
  await consumer.close();
  return sorted(seen);
}

test('who comes next goes on where the group has stopped', async () => {
  const { send, join } = await withTopic();
  await send(...numbers(0, 20));
  expect(await read(join(), 20)).toEqual(numbers(0, 20));
  await send(...numbers(20, 30));
  expect(await read(join(), 10)).toEqual(numbers(20, 30));
});

test('stop ends the loop after the record in hand, also amid a batch', async () => {
  const { topic, join } = await withTopic();
  const records = numbers(0, 5).map((value) => ({ topic, key: 'k', value: `${value}` }));
  await Promise.all(records.map((record) => producer.send(record)));
  expect(await read(join(), 2)).toEqual([0, 1]);
  expect(await read(join(), 3)).toEqual([2, 3, 4]);
});

test('members share the partitions, and each record goes to one of them', async () => {
  const { send, join } = await withTopic();
  const seen = [];
  const work = async (consumer) => {
    for await (const { value } of consumer) seen.push(value);
  };
  const [first, second] = [join(), join()];
  const loops = [work(first), work(second)];
  await until(() => first.assignment.length === 2 && second.assignment.length === 2);
  await send(...numbers(0, 100));
  await until(() => seen.length === 100);
  await first.close();
  await until(() => second.assignment.length === PARTITIONS);
  await send(...numbers(100, 150));
  await until(() => seen.length === 150);
  await second.close();
  await Promise.all(loops);
  expect(sorted(seen)).toEqual(numbers(0, 150));
});

test('a record in whose work the loop was left comes again', async () => {
  const { send, join } = await withTopic();
  await send(1);
  const consumer = join();
  const work = async () => {
    for await (const { value } of consumer) throw new Error(`no ${value}`);
  };
  await expect(work()).rejects.toThrow('no 1');
  await expect(work()).rejects.toThrow('no 1');
  await consumer.close();
  expect(await read(join(), 1)).toEqual([1]);
});

test('partitions go on to another member when the work on their records is done', async () => {
  const { send, join } = await withTopic();
  await send(...numbers(0, 40));
  const seen = [];
  const { promise: go, resolve } = Promise.withResolvers();
  const first = join();
  const slow = (async () => {
    for await (const { value } of first) {
      await go;
      seen.push(value);
    }
  })();
  await until(() => first.assignment.length === PARTITIONS);
  const second = join();
  const fast = (async () => {
    for await (const { value } of second) seen.push(value);
  })();
  await until(() => second.assignment.length > 0);
  resolve();
  await until(() => seen.length === 40);
  await first.close();
  await second.close();
  await Promise.all([slow, fast]);
  expect(sorted(seen)).toEqual(numbers(0, 40));
});

test('work on many records keeps the order of keys, and stops at the first failure', async () => {
  const { topic, join } = await withTopic();
  const sent = numbers(0, 60).map((value) =>
    producer.send({ topic, key: `${value % 3}`, value: `${value}` }),
  );
  await Promise.all(sent);
  const seen = [];
  let most = 0;
  let running = 0;
  const consumer = join();
  const work = consumer.run({ concurrency: 8 }, async ({ value }) => {
    most = Math.max(most, ++running);
    await new Promise((resolve) => setTimeout(resolve, 1));
    running--;
    if (value === '31') throw new Error('31 is not possible');
    seen.push(Number(value));
  });
  await expect(work).rejects.toThrow('31 is not possible');
  await consumer.close();
  expect(most).toBe(3);
  for (const key of [0, 1, 2]) {
    const ofKey = seen.filter((value) => value % 3 === key);
    expect(ofKey).toEqual(sorted(ofKey));
  }
  const again = [];
  const next = join();
  await next.run({}, ({ value }) => {
    again.push(Number(value));
    if (new Set([...seen, ...again]).size === 60) next.stop();
  });
  await next.close();
  expect(again).toContain(31);
  expect(sorted([...new Set([...seen, ...again])])).toEqual(numbers(0, 60));
});

test('a failure is told, also when the partition has gone to another member', async () => {
  const { topic, join } = await withTopic();
  const records = numbers(0, PARTITIONS).map((partition) => ({ topic, partition, value: '' }));
  await Promise.all(records.map((record) => producer.send(record)));
  const { promise: go, resolve } = Promise.withResolvers();
  let begun = 0;
  const first = join();
  const work = first.run({}, async ({ partition }) => {
    begun++;
    await go;
    if (!kept.includes(partition)) throw new Error('no');
  });
  await until(() => begun === PARTITIONS);
  const second = join();
  let members = [];
  while (members.length < 2) ({ members } = await client.admin().describeGroup(`g ${topic}`));
  // What the first one still has beside what it is to give up.
  const kept = members.flatMap(({ partitions }) => partitions.map(({ partition }) => partition));
  resolve();
  await expect(work).rejects.toThrow('no');
  await first.close();
  await second.close();
});

test('who works too long on what it is to give up is out, and comes back when it is done', async () => {
  const { send, join } = await withTopic();
  await send(...numbers(0, 40));
  const seen = [];
  const { promise: go, resolve } = Promise.withResolvers();
  const first = join({ rebalanceTimeoutMs: 50 });
  const slow = first.run({}, async () => await go);
  await until(() => first.assignment.length === PARTITIONS);
  const second = join();
  const fast = second.run({}, ({ value }) => seen.push(value));
  // What the first one has done does not count any more.
  await until(() => seen.length === 40);
  expect(sorted(seen)).toEqual(numbers(0, 40));
  resolve();
  await until(() => first.assignment.length === 2 && second.assignment.length === 2);
  await first.close();
  await second.close();
  await Promise.all([slow, fast]);
});

test('by hand, only what was committed counts', async () => {
  const { topic, send, join } = await withTopic();
  await Promise.all(
    numbers(0, 5).map((value) => producer.send({ topic, key: 'k', value: `${value}` })),
  );
  const consumer = join({ commit: 'manual' });
  for await (const record of consumer) {
    if (record.value === '2') await consumer.commit(record);
    if (record.value === '4') break;
  }
  await consumer.close();
  expect(await read(join(), 2)).toEqual([3, 4]);
  await send();
});

test('by hand, a partition stays while the loop works on a record of it', async () => {
  const { topic, join } = await withTopic();
  // A member keeps its first partitions.
  const last = { topic, partition: PARTITIONS - 1 };
  await producer.send({ ...last, value: '' });
  const revoked = [];
  const first = join({ commit: 'manual', onRevoked: (partitions) => revoked.push(...partitions) });
  let second;
  for await (const _ of first) {
    second = join();
    let kept = PARTITIONS;
    while (kept === PARTITIONS) {
      const { members } = await client.admin().describeGroup(`g ${topic}`);
      kept = members.flatMap(({ partitions }) => partitions).length;
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(revoked).toEqual([]);
    break;
  }
  await until(() => second.assignment.length > 0);
  expect(revoked).toContainEqual(last);
  await expect(first.commit({ ...last, offset: 0 })).rejects.toThrow('to another member');
  await first.close();
  await second.close();
});

test('offsets are stored by hand without waiting', async () => {
  const { topic, send, join } = await withTopic();
  await send(1);
  const consumer = join({ commit: 'manual' });
  for await (const record of consumer) {
    const commits = numbers(1, 20_000).map(() => consumer.commit(record));
    await Promise.all(commits);
    consumer.stop();
  }
  await consumer.close();
  const { partitions } = await client.admin().describeGroup(`g ${topic}`);
  expect(Math.max(...partitions.map(({ offset }) => offset))).toBe(1);
});

test('who begins with the next record gets all that come while nobody reads', async () => {
  const { send, join } = await withTopic();
  await send(1);
  const assigned = Promise.withResolvers();
  const first = join({ from: 'latest', onAssigned: assigned.resolve });
  await assigned.promise;
  await until(() => first.assignment.length === PARTITIONS);
  await first.close();
  await send(...numbers(2, 12));
  expect(await read(join({ from: 'latest' }), 10)).toEqual(numbers(2, 12));
});

test('topics are found by an expression, also later ones', async () => {
  const name = `by-name-${topics++}`;
  const consumer = client.consumer({
    group: name,
    topics: new RegExp(`^${name}-.`),
    value: 'string',
  });
  const seen = [];
  const loop = (async () => {
    for await (const { value } of consumer) seen.push(value);
  })();
  for (const which of ['a', 'b']) {
    await client.admin().createTopic({ name: `${name}-${which}`, partitionCount: 1 });
    await producer.send({ topic: `${name}-${which}`, key: 'k', value: which });
    await until(() => seen.includes(which));
  }
  await consumer.close();
  await loop;
  expect(seen).toEqual(['a', 'b']);
});

test('who leaves hears of the partitions that it gives up', async () => {
  const { send, join } = await withTopic();
  await send(1);
  const told = [];
  const names = (partitions) => partitions.map(({ partition }) => partition).join();
  const consumer = join({
    onAssigned: (partitions) => void told.push(`+ ${names(partitions)}`),
    onRevoked: (partitions) => void told.push(`- ${names(partitions)}`),
  });
  await read(consumer, 1);
  expect(told).toEqual(['+ 0,1,2,3', '- 0,1,2,3']);
});

test('what is committed by hand as the member leaves counts', async () => {
  const { send, join } = await withTopic();
  await send(1, 2);
  let last;
  const consumer = join({ commit: 'manual', onRevoked: () => consumer.commit(last) });
  for await (const record of consumer) {
    last = record;
    consumer.stop();
  }
  await consumer.close();
  const other = last.value === '1' ? 2 : 1;
  expect(await read(join(), 1)).toEqual([other]);
});

test('a topic that is not there is told, as nothing would ever come', async () => {
  const consumer = client.consumer({ group: 'g', topics: ['nowhere'] });
  await expect(read(consumer, 1)).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' });
  await consumer.close();
});

test('what cannot be is refused in words', async () => {
  const { join } = await withTopic();
  expect(() => join({ group: '' })).toThrow('option `group` is empty');
  expect(() => join({ topics: [] })).toThrow('option `topics` has to be a list');
  expect(() => join({ topics: /a/y })).toThrow("cannot have the flag 'y'");
  expect(() => join({ commit: 'never' })).toThrow("commit must be one of 'auto', 'manual'");
  const consumer = join({ sessionTimeoutMs: 3_600_000 });
  await expect(read(consumer, 1)).rejects.toThrow('has to be from 1000 to 1800000');
});

test('a member tells how many records wait in its partitions', async () => {
  const { send, join } = await withTopic();
  await send(...numbers(0, 20));
  await using member = join();
  for await (const _ of member) member.stop();
  const lags = await member.lag();
  expect(lags).toHaveLength(PARTITIONS);
  expect(lags.reduce((sum, { lag }) => sum + lag, 0)).toBe(19);
});

test('a member leaves also if its hook fails, and its records come again', async () => {
  const { send, join } = await withTopic();
  await send(...numbers(0, 20));
  const onRevoked = () => Promise.reject(new Error('not flushed'));
  await expect(read(join({ onRevoked, commitIntervalMs: 60_000 }), 20)).rejects.toThrow(
    'not flushed',
  );
  expect(await read(join(), 20)).toEqual(numbers(0, 20));
});

test('a member whose hook fails in a rebalance still hands the partitions over', async () => {
  const { send, join } = await withTopic();
  await send(...numbers(0, 20));
  const onRevoked = () => Promise.reject(new Error('not flushed'));
  const first = join({ onRevoked, commitIntervalMs: 60_000 });
  let processed = 0;
  const work = first.run({}, () => processed++);
  await until(() => processed === 20);
  const second = join();
  await expect(work).rejects.toThrow('not flushed');
  // The first member is not closed, and has committed nothing.
  expect(await read(second, 1)).toHaveLength(1);
  await expect(first.close()).rejects.toThrow('not flushed');
});
