import { expect, test } from 'vitest';
import { clientWorld } from '../../../../support/client-world.ts';

const serialize = (value) => Buffer.from(JSON.stringify(value));
const later = { serialize, deserialize: async (bytes) => JSON.parse(`${bytes}`) };

test.each(['json', later])('a retry and onError get the record as it is stored', async (value) => {
  const { client, cluster, run, pass } = await clientWorld();
  await cluster.addTopic('t');
  const sent = { topic: 't', value: { price: 100 }, headers: { a: 'b' } };
  await run(client.producer({ value }).send(sent));
  const seen = [];
  const change = (record) => {
    seen.push([record.value.price, record.headers.length]);
    record.value.price *= 1.25;
    record.headers.pop();
  };
  const group = client.consumer({ group: 'g', topics: ['t'], value });
  const onError = (_, record) => {
    change(record);
    return 'retry';
  };
  const running = group.run({ onError }, (record) => {
    change(record);
    if (seen.length < 5) throw new Error('flaky');
  });
  await pass(20_000);
  await run(Promise.all([group.close(), running]));
  expect(seen).toEqual(Array(5).fill([100, 1]));
});
