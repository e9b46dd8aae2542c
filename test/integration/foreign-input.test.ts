import { afterAll, expect, test } from 'vitest';
import { NodeTimers } from '../../src/base/env/node-timers.ts';
import { connectWith } from '../../src/client/connect.ts';
import { startBroker } from '../../src/testing/main.ts';

const broker = await startBroker({ httpApi: true, topics: { late: 1, marked: 1 } });
const client = await broker.connect();
afterAll(async () => {
  await client.close();
  await broker.close();
});

const send = (body: string) =>
  fetch(`${broker.httpApiUrl}/varve.records.v1.RecordService/Send?format=json`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  });

const valuesOf = (topic: string) =>
  Array.fromAsync(
    client.consumer({ topics: [topic], from: 'earliest', until: 'end', value: 'json' }),
    ({ value }) => value,
  );

test('the client, the gateway and the broker refuse Unix seconds', async () => {
  const seconds = Math.floor(Date.now() / 1000) + 60;
  const record = { topic: 'late', value: null };
  for (const at of [seconds, seconds + 0.5, new Date(seconds)])
    await expect(client.producer().schedule({ ...record, at })).rejects.toThrow(
      /`at` is .* Unix seconds/,
    );
  const response = await send(
    JSON.stringify({ topic: 'late', records: [{ value: 1 }, { value: 2, atMs: seconds }] }),
  );
  expect([response.status, await response.text()]).toEqual([
    400,
    expect.stringContaining('Unix seconds'),
  ]);
  // With its clock in 1970, this client checks as little as a released one.
  const clock = { wallMs: () => 0, monotonicMs: () => performance.now() };
  await using unchecked = await connectWith(
    { brokers: [broker.address] },
    new NodeTimers({ keepProcess: true }),
    clock,
  );
  await expect(unchecked.producer().schedule({ ...record, at: seconds })).rejects.toThrow(
    /at_ms is .* Unix seconds/,
  );
  await broker.skip(0);
  expect(await valuesOf('late')).toEqual([]);
});

test('JSON may begin with a byte order mark, in an HTTP body and in a record', async () => {
  expect((await send('\ufeff{"topic":"marked","records":[{"value":{"n":1}}]}')).status).toBe(200);
  await client.producer({ value: 'string' }).send({ topic: 'marked', value: '\ufeff{"n":2}' });
  expect(await valuesOf('marked')).toEqual([{ n: 1 }, { n: 2 }]);
});
