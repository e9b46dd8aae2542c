import { afterAll, describe, expect, test } from 'vitest';
import { startBroker } from '../../../src/testing/main.ts';

const broker = await startBroker();
const client = await broker.connect();
const admin = client.admin();
afterAll(async () => {
  await client.close();
  await broker.close();
});

const late = { serialize: async (bytes) => Buffer.from(await bytes), deserialize: (all) => all };
const plain = (topic) => admin.createTopic({ name: topic, partitionCount: 1 });
const store = (topic) => admin.createEventStore(topic);

const writes = {
  send: [plain, (topic, value, record) => client.producer({ value }).send({ topic, ...record })],
  schedule: [
    plain,
    (topic, value, record) =>
      client.producer({ value }).schedule({ topic, ...record, id: 'a', everyMs: 1_000 }),
  ],
  append: [
    store,
    (topic, value, { key, headers, value: event }) =>
      client
        .eventStore(topic, { key: 'bytes', value })
        .append(key, [event], { expected: 'any', headers }),
  ],
  eventHeaders: [
    store,
    (topic, value, { key, headers, value: event }) =>
      client
        .eventStore(topic, { key: 'bytes', value })
        .append(key, [event], { expected: 'any', eventHeaders: () => headers }),
  ],
  handle: [
    store,
    (topic, value, { key, headers }) =>
      client
        .eventStore(topic, { key: 'bytes', value })
        .entity({ initial: 0, apply: () => 0 })
        .handle(key, () => [Buffer.from('old')], { headers }),
  ],
  put: [
    (topic) => admin.createTable(topic),
    (topic, value, { key, headers, value: row }) =>
      client.table(topic, { key: 'bytes', value }).put(key, row, { headers }),
  ],
};

async function firstOf(topic) {
  for await (const record of client.consumer({ topics: [topic], from: 'earliest' })) return record;
}

describe.each([
  ['raw', 'bytes'],
  ['asynchronous', late],
])('with %s values', (kind, serialization) => {
  test.each(Object.keys(writes))('a buffer may be reused once `%s` has returned', async (name) => {
    const [create, write] = writes[name];
    const topic = `${kind}-${name}`;
    await create(topic);
    const bytes = Buffer.from('old');
    const written = write(topic, serialization, {
      key: bytes,
      value: bytes,
      headers: { h: bytes },
    });
    bytes.write('new');
    await written;
    const { key, value, headers } = await firstOf(topic);
    const header = headers.find(({ key }) => key === 'h');
    expect([key, value, header.value].map(String)).toEqual(['old', 'old', 'old']);
  });
});

test('key and value may share a serializer that reuses its buffer', async () => {
  await plain('scratch');
  const scratch = Buffer.alloc(100);
  const text = { serialize: (all) => scratch.subarray(0, scratch.write(all)), deserialize: String };
  const producer = client.producer({ key: text, value: text });
  await producer.send({ topic: 'scratch', key: 'ann', value: 'paid 100' });
  const { key, value } = await firstOf('scratch');
  expect([key, value].map(String)).toEqual(['ann', 'paid 100']);
});

test('a serializer gets a subclass of Uint8Array with its fields', async () => {
  await plain('tagged');
  class Tagged extends Uint8Array {
    tag = '';
  }
  const value = { serialize: ({ tag }) => Buffer.from(tag), deserialize: String };
  const tagged = Object.assign(new Tagged(2), { tag: 'kept' });
  await client.producer({ value }).send({ topic: 'tagged', value: tagged });
  expect(String((await firstOf('tagged')).value)).toBe('kept');
});
